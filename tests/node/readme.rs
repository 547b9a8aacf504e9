//! Runs the README's commands as they are written, in an empty directory.
//!
//! A script named `cargo` lets `./try` find the binary under test in place of a build. Images that would come from Docker Hub
//! are imported first, with busybox standing in for them. `cargo xtask test install` covers `cargo install` and
//! `cargo xtask package`, and `cargo xtask test first-day` the real build for an ordinary user.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use harness::{eventually, netns};

use crate::up::{LIMIT, tail};

const README: &str = include_str!("../../README.md");
const PINTLE: &str = "./try";
const CARGO: &str = r#"#!/bin/sh
[ "$1" != --version ] || exec echo cargo 1.99.0
mkdir -p target/quick
for program in pintle etcd etcdctl; do ln -sf "$PINTLE" "target/quick/$program"; done
"#;

/// The shell blocks of a section.
fn blocks(heading: &str) -> Vec<&'static str> {
    let (_, section) = README.split_once(&format!("\n## {heading}\n")).unwrap();
    let section = section.split("\n## ").next().unwrap();
    let starts = section.split("```sh\n").skip(1);
    starts
        .map(|rest| rest.split_once("```").unwrap().0)
        .collect()
}

/// Two terminals in one directory: one for a server, one for everything else.
struct Terminals {
    dir: tempfile::TempDir,
    server: Option<Child>,
}

impl Terminals {
    fn new() -> Self {
        netns::machine().unwrap();
        let dir = tempfile::tempdir().unwrap();
        let bin = dir.path().join("bin");
        fs::create_dir(&bin).unwrap();
        fs::write(bin.join("cargo"), CARGO).unwrap();
        fs::set_permissions(bin.join("cargo"), fs::Permissions::from_mode(0o755)).unwrap();
        for file in ["try", "Cargo.toml"] {
            fs::copy(
                Path::new(env!("CARGO_MANIFEST_DIR")).join(file),
                dir.path().join(file),
            )
            .unwrap();
        }
        let kubectl = harness::peers::kubectl().unwrap();
        std::os::unix::fs::symlink(kubectl, bin.join("kubectl")).unwrap();
        let server = None;
        Self { dir, server }
    }

    fn shell(&self, script: &str) -> Command {
        let home = self.dir.path();
        let path = format!("{}/bin:{}", home.display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(home);
        shell
            .env("PATH", path)
            .env("HOME", home)
            .env_remove("CARGO_TARGET_DIR");
        shell.env("PINTLE", harness::binary("pintle").unwrap());
        shell
    }

    fn log(&self) -> String {
        fs::read_to_string(self.dir.path().join("log")).unwrap()
    }

    /// Starts a server and waits until it has printed `ready`.
    fn serve(&mut self, command: &str, ready: &str) {
        let log = File::create(self.dir.path().join("log")).unwrap();
        let mut server = self.shell(&format!("exec {command}"));
        server.stdin(Stdio::null()).stdout(log.try_clone().unwrap());
        self.server = Some(server.stderr(log).spawn().unwrap());
        assert!(
            eventually(LIMIT, || self.log().contains(ready)),
            "{}",
            self.log()
        );
    }

    /// Runs commands, all of which must succeed, and returns their stdout.
    fn run(&self, script: &str) -> String {
        let output = harness::output(&mut self.shell(script), 2 * LIMIT).unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|all| String::from_utf8(all).unwrap());
        let log = self.log();
        assert!(output.status.success(), "{stdout}{stderr}\n{}", tail(&log));
        stdout
    }
}

impl Drop for Terminals {
    fn drop(&mut self) {
        // After a failure there may still be pods, whose cgroups are shared with the host.
        let _ = harness::output(&mut self.shell(&format!("{PINTLE} down")), LIMIT);
        if let Some(server) = &mut self.server {
            let _ = server.kill();
            let _ = server.wait();
        }
    }
}

#[test]
fn the_quick_start_works() {
    if !netns::isolate().unwrap() {
        return;
    }
    let [up, store, commands, down] = ["Run it", "Run a pod"].map(blocks).concat()[..] else {
        panic!("expected four blocks");
    };
    let mut terminals = Terminals::new();
    terminals.serve(up, " is ready after ");
    let printed = terminals.run(store);
    assert!(printed.contains("foo\nbar\n"), "{printed}");
    let words = commands.split_whitespace();
    for image in words.filter_map(|word| word.strip_prefix("--image=")) {
        harness::image::write_web_server(terminals.dir.path(), image, "Welcome").unwrap();
        terminals.run(&format!("{PINTLE} image import image.tar"));
    }
    let printed = terminals.run(commands);
    assert!(printed.contains("Welcome"), "{printed}");
    terminals.run(down);
    // The first snapshot is taken after two minutes.
    let left = terminals.run("[ ! -e pintle-data ] || ls -A pintle-data");
    assert!(matches!(left.as_str(), "" | "snapshots\n"), "{left}");
}

#[test]
fn the_store_runs_alone() {
    if !netns::isolate().unwrap() {
        return;
    }
    let [etcd, commands] = blocks("Run only the store")[..] else {
        panic!("expected two blocks");
    };
    let mut terminals = Terminals::new();
    terminals.serve(etcd, "ready to serve client requests");
    assert_eq!(terminals.run(commands), "OK\nfoo\nbar\n");
}

#[test]
fn the_readme_is_short_and_has_no_untested_block() {
    assert!(README.lines().count() <= 120);
    assert_eq!(blocks("Test it"), ["cargo xtask ci\n"]);
    assert!(include_str!("../../.ci/run").contains("cargo xtask ci\n"));
    let sections = [
        "Run it",
        "Run only the store",
        "Run a pod",
        "Test it",
        "Install it",
    ];
    let tested: usize = sections.map(|heading| blocks(heading).len()).iter().sum();
    assert_eq!(README.matches("```sh").count(), tested);
}

#[test]
fn all_that_is_missing_is_named_before_the_build() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/try");
    for (cargo, command, expected) in [
        (
            "",
            "up",
            &["Rust 1.90 or later: install", "a C compiler", "sudo, since"][..],
        ),
        (
            "cargo 1.63.0",
            "etcd",
            &["in place of cargo 1.63.0", "a C compiler"],
        ),
    ] {
        let bin = tempfile::tempdir().unwrap();
        for program in ["dirname", "readlink", "sed", "uname"] {
            std::os::unix::fs::symlink(
                Path::new("/usr/bin").join(program),
                bin.path().join(program),
            )
            .unwrap();
        }
        for (program, output) in [("id", "1000"), ("cargo", cargo)]
            .iter()
            .filter(|it| !it.1.is_empty())
        {
            let path = bin.path().join(program);
            fs::write(&path, format!("#!/bin/sh\necho {output}\n")).unwrap();
            fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
        }
        let ended = Command::new(script)
            .arg(command)
            .env_clear()
            .env("PATH", bin.path())
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&ended.stderr);
        assert!(expected.iter().all(|it| stderr.contains(it)), "{stderr}");
        assert_eq!(stderr.matches("\n  - ").count(), expected.len(), "{stderr}");
        assert_eq!(ended.status.code(), Some(1));
        assert!(ended.stdout.is_empty(), "cargo was started");
    }
}

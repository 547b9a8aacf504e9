//! `install.sh`, with a tarball whose `pintle` is a shell script.

use super::*;
use crate::{run_quietly, workspace};

/// Defines `pack COMMAND`, which writes the tarball of a program that runs that command.
const PACK: &str = r#"
name=pintle-1.2.3-linux-$(uname -m)
pack() {
  mkdir -p $name
  printf '#!/bin/sh\n%s\n' "$1" >$name/pintle
  chmod +x $name/pintle
  tar -czf $name.tar.gz $name
}
pack 'echo new'
sha256sum *.gz >SHA256SUMS
mkdir 'my bin' tmp
echo old >'my bin/pintle'
"#;

/// The files of a release, beside a directory with an older installation.
struct Release(tempfile::TempDir);

impl Release {
    /// `change` is a script that runs among the files.
    fn new(change: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut shell = Command::new("sh");
        shell.arg("-ec").arg(format!("{PACK}{change}"));
        run_quietly(shell.current_dir(directory.path())).unwrap();
        Self(directory)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn serve(&self) -> String {
        server::start(self.0.path(), |_, _| {}).unwrap()
    }

    /// Runs the `install.sh` of `checkout`, which must leave no other file than the program.
    fn install(&self, checkout: &Path, url: &str, flags: &[&str]) -> anyhow::Result<String> {
        let mut command = script(checkout, url, &self.path("my bin"));
        let outcome = run_quietly(command.args(flags).env("TMPDIR", self.path("tmp")));
        assert_eq!(fs::read_dir(self.path("tmp")).unwrap().count(), 0);
        assert_eq!(fs::read_dir(self.path("my bin")).unwrap().count(), 1);
        outcome
    }

    fn assert_refused(&self, url: &str, flags: &[&str], message: &str) {
        let error = self.install(&workspace(), url, flags).unwrap_err();
        assert!(error.to_string().contains(message), "{error}");
        self.assert_unchanged();
    }

    fn assert_unchanged(&self) {
        let program = fs::read_to_string(self.path("my bin/pintle")).unwrap();
        assert_eq!(program, "old\n");
    }
}

#[test]
fn a_program_is_replaced_only_on_request() {
    let release = Release::new("");
    let url = release.serve();
    release.assert_refused(&url, &[], "pintle exists");
    release.install(&workspace(), &url, &["--replace"]).unwrap();
    let printed = run_quietly(&mut Command::new(release.path("my bin/pintle"))).unwrap();
    assert_eq!(printed, "new\n");
}

#[test]
fn a_tilde_is_not_taken_for_the_name_of_a_directory() {
    let release = Release::new("rm SHA256SUMS");
    release.assert_refused(&release.serve(), &["--dir=~/bin"], "has not expanded");
}

#[test]
fn altered_or_missing_files_install_nothing() {
    for (change, message) in [
        ("pack 'echo other'", "does not match its checksum"),
        ("truncate -s -1 *.gz", "does not match its checksum"),
        ("rm *.gz", "failed to download pintle-1.2.3"),
        ("rm SHA256SUMS", "failed to download SHA256SUMS"),
        ("truncate -s 70 SHA256SUMS", "lists no tarball"),
        ("truncate -s 0 SHA256SUMS", "lists no tarball"),
        ("sha256sum *.gz >>SHA256SUMS", "lists several"),
        (
            "truncate -s 50 *.gz; sha256sum *.gz >SHA256SUMS",
            "failed to unpack",
        ),
        ("pack false; sha256sum *.gz >SHA256SUMS", "does not run"),
    ] {
        let release = Release::new(change);
        release.assert_refused(&release.serve(), &["--replace"], message);
    }
}

#[test]
fn a_connection_that_ends_early_installs_nothing() {
    let release = Release::new("");
    for file in ["SHA256SUMS", "pintle-1.2.3"] {
        let url = server::start(release.0.path(), move |name, content| {
            if name.starts_with(file) {
                content.pop();
            }
        });
        let message = format!("failed to download {file}");
        release.assert_refused(&url.unwrap(), &["--replace"], &message);
    }
}

#[test]
fn a_script_that_is_cut_short_installs_nothing() {
    let release = Release::new("");
    let whole = fs::read_to_string(workspace().join("install.sh")).unwrap();
    let (cut, _) = whole.trim_end().rsplit_once('\n').unwrap();
    fs::write(release.path("install.sh"), cut).unwrap();
    let outcome = release.install(release.0.path(), &release.serve(), &["--replace"]);
    assert!(outcome.is_err());
    release.assert_unchanged();
}

#[test]
fn the_whole_store_is_installed_even_if_nobody_reads_the_output() {
    let release = Release::new(
        "for program in etcd etcdctl etcdutl; do ln $name/pintle $name/$program; done
        tar -czf pintle-etcd-${name#pintle-}.tar.gz $name
        sha256sum *.gz >SHA256SUMS",
    );
    let (_, closed) = std::io::pipe().unwrap();
    let mut command = script(&workspace(), &release.serve(), &release.path("store"));
    command.arg("--store").env("TMPDIR", release.path("tmp"));
    command.stdout(closed).output().unwrap();
    assert!(release.path("store/etcdutl").is_file());
    assert_eq!(fs::read_dir(release.path("store")).unwrap().count(), 3);
    assert_eq!(fs::read_dir(release.path("tmp")).unwrap().count(), 0);
}

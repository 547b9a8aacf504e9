//! `pintle kubectl` on a machine that has no kubectl.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output};
use std::thread;

use sha2::{Digest as _, Sha256};

const PROGRAM: &str = "#!/bin/sh\necho \"kubectl $*\"\n";

/// A mirror that publishes the checksum of [`PROGRAM`], and answers a request for the program with `response`.
fn mirror(response: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/release/", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let head = Vec::from_iter(lines.take_while(|it| !it.is_empty())).concat();
            let answer = match head.contains("/kubectl.sha256 ") {
                true => ok(&format!("{:x}\n", Sha256::digest(PROGRAM))),
                false => response.clone(),
            };
            client.write_all(answer.as_bytes()).unwrap();
        }
    });
    url
}

fn ok(body: &str) -> String {
    format!(
        "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn kubectl(home: &Path, mirror: &str) -> Output {
    let mut command = Command::new(harness::binary("pintle").unwrap());
    command.args(["kubectl", "--context=none", "run", "-h", "--", "--mirror"]);
    run(command, home, mirror)
}

fn run(mut command: Command, home: &Path, mirror: &str) -> Output {
    command
        .env_clear()
        .env("PATH", home)
        .env("HOME", home)
        .env("PINTLE_KUBECTL_MIRROR", mirror);
    harness::output(command.current_dir(home), harness::DEADLINE).unwrap()
}

#[test]
fn it_is_downloaded_once_also_by_commands_at_the_same_time() {
    let (home, url) = (tempfile::tempdir().unwrap(), mirror(ok(PROGRAM)));
    let mut outputs: Vec<Output> = thread::scope(|scope| {
        let runs = [(); 4].map(|()| scope.spawn(|| kubectl(home.path(), &url)));
        runs.map(|it| it.join().unwrap()).into()
    });
    assert!(
        outputs
            .iter()
            .any(|it| it.stderr.starts_with(b"kubectl is not on PATH"))
    );
    outputs.push(kubectl(home.path(), &mirror(String::new())));
    assert!(outputs[4].stderr.is_empty(), "{outputs:?}");
    for output in outputs {
        assert_eq!(
            output.stdout, b"kubectl --context=none run -h -- --mirror\n",
            "{output:?}"
        );
    }
}

#[test]
fn a_download_that_fails_is_cut_short_or_is_altered_installs_nothing() {
    let whole = ok(PROGRAM);
    for response in [
        "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n".to_owned(),
        whole[..whole.len() - 1].to_owned(),
        ok(&PROGRAM.replace("echo", "eval")),
    ] {
        let home = tempfile::tempdir().unwrap();
        let output = kubectl(home.path(), &mirror(response));
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && stderr.contains("https://kubernetes.io/docs/tasks/tools/"),
            "{stderr}"
        );
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 0);
    }
}

fn install(home: &Path, script: &str) {
    fs::write(home.join("kubectl"), script).unwrap();
    fs::set_permissions(home.join("kubectl"), fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn a_script_on_path_that_calls_back_gets_the_download() {
    let (home, pintle) = (
        tempfile::tempdir().unwrap(),
        harness::binary("pintle").unwrap(),
    );
    let script = format!("#!/bin/sh\nexec '{}' kubectl \"$@\"\n", pintle.display());
    install(home.path(), &script);
    let output = kubectl(home.path(), &mirror(ok(PROGRAM)));
    assert!(
        output.stdout.starts_with(b"kubectl --context"),
        "{output:?}"
    );
}

#[test]
fn without_a_cluster_here_it_leaves_the_current_context_alone() {
    let home = tempfile::tempdir().unwrap();
    install(home.path(), PROGRAM);
    // In a network of its own, it finds no other test's cluster.
    let mut command = Command::new("/usr/bin/unshare");
    command.arg("--net").arg(harness::binary("pintle").unwrap());
    command.args(["kubectl", "create", "namespace", "a"]);
    let output = run(command, home.path(), &mirror(String::new()));
    assert!(output.stdout.is_empty(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("found no cluster on this machine"));
}

//! Python: `etcd3`, the most used client, in a virtual environment of its own.

use std::process::Command;

use crate::program::{build, build_dir, prepare, run, sources};

#[test]
fn etcd3() {
    let python = harness::tool("python3", "install Python 3.9 to 3.13 with its venv module")
        .unwrap_or_else(|error| panic!("{error}"));
    let dir = build_dir("python");
    let pip = dir.join("bin/pip");
    prepare(&sources("python"), &["requirements.txt"], &dir, || {
        build(Command::new(python).args(["-m", "venv"]).arg(&dir));
        build(
            Command::new(pip)
                .args(["install", "--quiet", "--disable-pip-version-check", "-r"])
                .arg(dir.join("requirements.txt")),
        );
    });
    let mut program = Command::new(dir.join("bin/python"));
    run(program.arg(sources("python/main.py")), 13);
}

//! The official Python client, in a virtual environment of its own.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::go::succeed;

/// The longest that pip may take when everything has to be downloaded first.
const BUILD_TIMEOUT: Duration = Duration::from_secs(1800);
/// The longest that all scenarios may take.
const RUN_TIMEOUT: Duration = Duration::from_secs(360);

#[test]
fn python_client_scenarios_pass() {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kube/python");
    let dir = harness::target_dir().unwrap().join("kube/python");
    let python = harness::tool(
        "python3",
        "install Python 3.9 or newer with its venv module",
    )
    .unwrap();
    // Reuse an existing environment; pip checks its versions.
    if !(dir.join("bin/python").exists() && dir.join("bin/pip").exists()) {
        succeed(
            Command::new(python).args(["-m", "venv"]).arg(&dir),
            BUILD_TIMEOUT,
        );
    }
    let mut install = Command::new(dir.join("bin/python"));
    install
        .args(["-m", "pip"])
        .args(["install", "--quiet", "--disable-pip-version-check", "-r"])
        .arg(sources.join("requirements.txt"));
    succeed(&mut install, BUILD_TIMEOUT);
    let cluster = Cluster::start();
    let mut run = Command::new(dir.join("bin/python"));
    run.arg(sources.join("main.py"))
        .env("KUBECONFIG", cluster.kubeconfig());
    let printed = succeed(&mut run, RUN_TIMEOUT);
    assert_eq!(
        printed
            .lines()
            .filter(|line| line.starts_with("ok "))
            .count(),
        5,
        "{printed}"
    );
}

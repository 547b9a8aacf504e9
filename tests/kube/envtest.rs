//! An operator on controller-runtime, whose envtest starts our binaries as it would start upstream's.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::go::succeed;

/// The longest a build may take when every dependency must be downloaded first.
const BUILD_TIMEOUT: Duration = Duration::from_secs(1800);
/// The longest that all scenarios may take.
const RUN_TIMEOUT: Duration = Duration::from_secs(360);

#[test]
fn envtest_runs_with_our_binaries() {
    let program = harness::target_dir().unwrap().join("kube/envtest");
    let go = harness::tool("go", "install Go 1.26 or newer").unwrap();
    let mut build = Command::new(go);
    build
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kube/envtest"))
        .args(["build", "-mod=readonly", "-buildvcs=false", "-o"])
        .arg(&program)
        .arg(".");
    succeed(&mut build, BUILD_TIMEOUT);
    let assets = tempfile::tempdir().unwrap();
    for name in ["etcd", "kube-apiserver"] {
        symlink(env!("CARGO_BIN_EXE_pintle"), assets.path().join(name)).unwrap();
    }
    symlink(crate::kubectl::own(), assets.path().join("kubectl")).unwrap();
    let mut run = Command::new(program);
    run.env("KUBEBUILDER_ASSETS", assets.path());
    let printed = succeed(&mut run, RUN_TIMEOUT);
    let passed: Vec<&str> = printed
        .lines()
        .filter(|line| line.starts_with("ok "))
        .collect();
    assert_eq!(
        passed,
        ["ok reconciled", "ok changed", "ok deleted", "ok stop"],
        "{printed}"
    );
}

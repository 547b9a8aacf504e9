//! Programs built on client-go: informers with WatchList, in protobuf both ways; dynamic clients; leader election;
//! pagination, conflicts, apply configurations, eviction and reviews.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use crate::cluster::Cluster;

/// The longest a build may take when every dependency must be downloaded first.
const BUILD_TIMEOUT: Duration = Duration::from_secs(1800);
/// The longest a scenario may take.
const RUN_TIMEOUT: Duration = Duration::from_secs(360);

#[test]
fn client_go_scenarios_pass() {
    let program = program();
    let cluster = Cluster::start();
    for scenario in ["informers", "dynamic", "metadata", "leader", "users"] {
        let mut run = Command::new(program);
        run.arg(scenario).env("KUBECONFIG", cluster.kubeconfig());
        succeed(&mut run, RUN_TIMEOUT);
    }
}

#[test]
fn objects_are_stored_as_kubernetes_stores_them() {
    let program = program();
    let cluster = Cluster::start();
    let etcdctl = harness::binary("etcdctl").unwrap();
    let endpoint = cluster.store.client_url();
    let mut run = Command::new(program);
    run.arg("storage")
        .env("KUBECONFIG", cluster.kubeconfig())
        .env(
            "ETCDCTL",
            format!("{} --endpoints={endpoint}", etcdctl.display()),
        );
    succeed(&mut run, RUN_TIMEOUT);
}

/// The program, built once for all tests.
pub(crate) fn program() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(build)
}

fn build() -> PathBuf {
    let program = harness::target_dir().unwrap().join("kube/go/client");
    let go = harness::tool("go", "install Go 1.26 or newer").unwrap();
    let mut build = Command::new(go);
    build
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kube/go"))
        .args(["build", "-mod=readonly", "-buildvcs=false", "-o"])
        .arg(&program)
        .arg(".");
    succeed(&mut build, BUILD_TIMEOUT);
    program
}

/// Runs a command that must succeed, and returns its output.
pub(crate) fn succeed(command: &mut Command, limit: Duration) -> String {
    let output = harness::output(command, limit).unwrap();
    assert!(
        output.status.success(),
        "{command:?}: {}\n{}{}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}

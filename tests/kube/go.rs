//! Programs built on client-go: informers with WatchList, in protobuf both ways; dynamic clients; leader election;
//! pagination, conflicts, apply configurations, eviction and reviews.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::cluster::Cluster;

/// The longest a client's program may take. It outlasts the program's own timeouts, whose errors say more.
pub(crate) const RUN_TIMEOUT: Duration = Duration::from_secs(360);

/// Builds the program.
pub(crate) fn program() -> PathBuf {
    harness::build::go("tests/kube/go")
}

mod long {
    use super::*;

    #[test]
    fn client_go_scenarios_pass() {
        let program = program();
        let cluster = Cluster::start();
        for scenario in ["informers", "dynamic", "metadata", "leader", "users"] {
            let mut run = Command::new(&program);
            run.arg(scenario).env("KUBECONFIG", cluster.kubeconfig());
            harness::succeed(&mut run, RUN_TIMEOUT);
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
        harness::succeed(&mut run, RUN_TIMEOUT);
    }
}

//! The official Python client, in a virtual environment of its own.

use std::path::Path;
use std::process::Command;

use crate::cluster::Cluster;
use crate::go::RUN_TIMEOUT;

mod long {
    use super::*;

    #[test]
    fn python_client_scenarios_pass() {
        let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/kube/python");
        let python = harness::build::python("tests/kube/python");
        let cluster = Cluster::start();
        let mut run = Command::new(python);
        run.arg(sources.join("main.py"))
            .env("KUBECONFIG", cluster.kubeconfig());
        let printed = harness::succeed(&mut run, RUN_TIMEOUT);
        assert_eq!(
            printed
                .lines()
                .filter(|line| line.starts_with("ok "))
                .count(),
            5,
            "{printed}"
        );
    }
}

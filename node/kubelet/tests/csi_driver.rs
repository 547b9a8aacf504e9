//! The CSI driver of Kubernetes' storage tests, with the real node-driver-registrar, as a DaemonSet under `pintle up`.
//! Run by `cargo xtask test csi`, as root.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs;

use harness::{netns, script};

#[test]
fn pods_write_to_a_volume_of_the_test_driver() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::machine().unwrap();
    // In this mount namespace only: shared mounts as under systemd.
    netns::script("mount --make-rshared /").unwrap();
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    harness::image::write(directory, "localhost/busybox:1").unwrap();
    let helper = include_str!("../../../tests/node/host/host.sh");
    fs::write(directory.join("host"), helper).unwrap();
    let kubectl = harness::peers::kubectl().unwrap();
    let tools = kubectl.parent().unwrap().display();
    let path = format!("{tools}:{}", std::env::var("PATH").unwrap());
    let pintle = harness::binary("pintle").unwrap();
    let driver = harness::binary("csi-test-driver").unwrap();
    let environment = [
        ("PATH", path.as_str()),
        ("HOME", directory.to_str().unwrap()),
        ("KUBECONFIG", "kubeconfig"),
        ("PINTLE", pintle.to_str().unwrap()),
        ("PROGRAMS", driver.parent().unwrap().to_str().unwrap()),
    ];
    let result = script::run(include_str!("csi_driver.txt"), directory, &environment, "");
    let log = fs::read_to_string(directory.join("log")).unwrap_or_default();
    let cleaned = script::run("$ sh host clean", directory, &environment, "");
    if let Err(differences) = result.and(cleaned) {
        panic!("{differences}\nthe log:\n{log}");
    }
}

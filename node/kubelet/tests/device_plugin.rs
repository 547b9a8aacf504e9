//! Kubernetes' sample device plugin as a DaemonSet under `pintle up`. Run by `cargo xtask test device-plugin`, as root.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs;

use harness::{netns, script};

#[test]
fn pods_get_the_devices_of_the_sample_plugin() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::machine().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    harness::image::write(directory, "localhost/busybox:1").unwrap();
    let helper = include_str!("../../../tests/node/host/host.sh");
    fs::write(directory.join("host"), helper).unwrap();
    let kubectl = harness::peers::kubectl().unwrap();
    let tools = kubectl.parent().unwrap().display();
    let path = format!("{tools}:{}", std::env::var("PATH").unwrap());
    let pintle = harness::binary("pintle").unwrap();
    let plugin = harness::binary("sample-device-plugin").unwrap();
    let environment = [
        ("PATH", path.as_str()),
        ("HOME", directory.to_str().unwrap()),
        ("KUBECONFIG", "kubeconfig"),
        ("PINTLE", pintle.to_str().unwrap()),
        ("PLUGIN", plugin.to_str().unwrap()),
    ];
    let result = script::run(
        include_str!("device_plugin.txt"),
        directory,
        &environment,
        "",
    );
    let log = fs::read_to_string(directory.join("log")).unwrap_or_default();
    let clean = "$ sh host clean; rm -f /tmp/Dev-1 /tmp/Dev-2";
    if let Err(differences) = result.and(script::run(clean, directory, &environment, "")) {
        panic!("{differences}\nthe log:\n{log}");
    }
}

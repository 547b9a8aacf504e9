//! `pintle doctor --pod`, whose image of the debug binary is too large for the gate.

use harness::DEADLINE;
use harness::machines::Network;
use serde_json::Value;

#[test]
fn the_test_pod_finds_an_api_server_that_pods_cannot_reach() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut machine = network.machine("one", 0);
    machine.start(&["up", "--bind-address=127.0.0.1"]);
    let mut command = machine.command(&machine.program);
    let done = harness::output(
        command.args(["doctor", "--pod", "-o", "json"]),
        3 * DEADLINE,
    )
    .unwrap();
    let report: Value = serde_json::from_slice(&done.stdout).unwrap();
    let checks = report["checks"].as_array().unwrap();
    for (name, expected) in [("pod", "ok"), ("pod-dns", "ok"), ("pod-api", "failure")] {
        let check = checks.iter().find(|it| it["name"] == name);
        assert!(check.is_some_and(|it| it["status"] == expected), "{report}");
    }
    assert!(!done.status.success());
    assert_eq!(machine.pintle(&["image", "ls"]).trim(), "");
    machine.await_kubectl("get pods -A -o name", "");
}

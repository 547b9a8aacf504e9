//! `pintle server` and `pintle status` beside a single server.

use serde_json::{Value, json};

use crate::rig::{LIMIT, Machine, Network};

#[test]
fn the_only_server_is_listed_and_can_be_neither_removed_nor_recovered() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let error = one.try_pintle(&["server", "list"]).unwrap_err();
    assert!(
        error.contains("not the data directory of a server"),
        "{error}"
    );
    one.start(&["up", "--no-node"]);
    let listed = one.pintle(&["server", "list", "-o", "json"]);
    let listed: Value = serde_json::from_str(&listed).unwrap();
    assert_eq!(listed.as_array().unwrap().len(), 1);
    assert_eq!(listed[0]["role"], "leader");
    let id = listed[0]["id"].as_str().unwrap();
    for (arguments, expected) in [
        (&["server", "remove", id][..], "is this server"),
        (
            &["server", "remove", "other"],
            "there is no server \"other\"",
        ),
        (&["server", "recover"], "stop the server first"),
    ] {
        let error = one.try_pintle(arguments).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    one.stop();
    let error = one.try_pintle(&["server", "recover"]).unwrap_err();
    assert!(error.contains("needs no recovery"), "{error}");
}

#[test]
fn status_reports_a_running_and_a_stopped_server() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let error = one.try_pintle(&["status"]).unwrap_err();
    assert!(error.contains("pass --data-dir"), "{error}");
    one.start(&["up", "--no-node"]);
    assert!(one.pintle(&["status"]).contains("Last backup:    none\n"));
    one.pintle(&["snapshot", "save"]);
    one.apply("{apiVersion: v1, kind: Node, metadata: {name: lost}}");
    let report = |machine: &Machine| {
        let mut command = machine.command(&machine.program);
        let done = harness::output(command.args(["status", "-o", "json"]), LIMIT).unwrap();
        assert_eq!(done.status.code(), Some(1));
        serde_json::from_slice::<Value>(&done.stdout).unwrap()
    };
    let running = report(&one);
    assert_eq!(running["problems"], json!(["node lost is not ready"]));
    assert_eq!(running["servers"][0]["role"], "leader");
    let backup = running["lastBackup"]["path"].as_str().unwrap();
    assert!(one.directory().join(backup).exists(), "{running}");
    assert!(
        running["certificates"][0]["expires"].is_string(),
        "{running}"
    );
    one.stop();
    assert_eq!(
        report(&one)["problems"],
        json!(["pintle is not running on this machine"])
    );
}

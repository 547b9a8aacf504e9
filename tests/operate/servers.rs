//! `pintle server` beside a single server.

use crate::rig::Network;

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
    let listed: serde_json::Value = serde_json::from_str(&listed).unwrap();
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

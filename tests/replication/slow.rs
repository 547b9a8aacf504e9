//! Warnings about slow requests name the key and the client, and never a value or password.

use harness::{Server, wait_for};

use crate::command::etcdctl;

#[test]
fn slow_requests_are_named_without_their_secrets() {
    let flags = [
        "--warning-apply-duration=1ns",
        "--warning-unary-request-duration=1ns",
        "--bcrypt-cost=4",
    ];
    let server = Server::start(harness::binary("etcd").unwrap(), &flags).unwrap();
    let endpoint = server.endpoint();
    for command in [
        ["user", "add", "someone:hush-hush"],
        ["put", "/slow/put", "hush-hush"],
        ["get", "--prefix", "/slow/get"],
        ["del", "--prefix", "/slow/del"],
    ] {
        assert!(etcdctl(&[&["--endpoints", &endpoint], &command[..]].concat()).0);
    }
    for parts in [
        [
            "request stats",
            "127.0.0.1:",
            "/slow/put",
            "\"request size\":22",
        ],
        ["request stats", "127.0.0.1:", "/slow/get", "/slow/geu"],
        ["request stats", "127.0.0.1:", "/slow/del", "/slow/dem"],
        [
            "apply request took too long",
            "key:",
            "/slow/put",
            "value_size:9",
        ],
        [
            "apply request took too long",
            "key:",
            "/slow/del",
            "/slow/dem",
        ],
    ] {
        let has_parts = |line: &str| parts.iter().all(|part| line.contains(part));
        wait_for(
            &parts.join(" "),
            || server.log(),
            |log| log.lines().any(has_parts),
        );
    }
    assert!(!server.log().contains("hush-hush"));
}

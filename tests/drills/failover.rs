//! A node follows the failures of the server that it uses.

use std::time::Instant;

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, Signal, eventually, netns, wait_until};

/// The URL of the server that a node uses.
fn current(node: &Machine) -> String {
    let text = std::fs::read(node.data_dir().join("pki/api-servers")).unwrap();
    let known: serde_json::Value = serde_json::from_slice(&text).unwrap();
    known["urls"][0].as_str().unwrap().to_owned()
}

/// Adds or deletes the routes that separate one server from the others, but not from the node.
fn partition(servers: &[Machine], lost: usize, verb: &str) {
    for other in servers.iter().filter(|it| it.name != servers[lost].name) {
        let (namespace, address) = (&servers[lost].namespace, other.address);
        netns::script(&format!(
            "ip -n {namespace} route {verb} blackhole {address}"
        ))
        .unwrap();
    }
}

#[test]
fn a_node_leaves_a_server_that_is_killed_paused_cut_off_or_without_quorum() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut servers = ["one", "two", "three"].map(|name| network.machine(name, 0));
    let mut node = network.machine("node", 1);
    let address = format!("--bind-address={}", servers[0].address);
    servers[0].start(&["up", "--no-node", &address]);
    let token = servers[0].pintle(&["token", "create", "--role=server"]);
    for server in &mut servers[1..] {
        server.start(&["join", "--no-node", "--token", &token]);
    }
    node.start(&["join", "--token", &servers[0].pintle(&["token", "create"])]);
    node.import_image();
    servers[0].await_kubectl(
        "get serviceaccount default -o name",
        "serviceaccount/default",
    );

    for fault in ["killed", "paused", "cut-off", "without-quorum"] {
        for server in &servers {
            server.await_kubectl("get --raw=/readyz", "ok");
            let known = node.data_dir().join("pki/api-servers");
            let is_known = || {
                std::fs::read_to_string(&known)
                    .unwrap()
                    .contains(&server.url())
            };
            wait_until(is_known);
        }
        let url = current(&node);
        let lost = servers.iter().position(|it| it.url() == url).unwrap();
        match fault {
            "killed" => servers[lost].kill(),
            "paused" => servers[lost].signal(Signal::STOP),
            "cut-off" => servers[lost].cut_off(),
            _ => partition(&servers, lost, "add"),
        }
        let began = Instant::now();
        assert!(eventually(DEADLINE, || current(&node) != url), "{fault}");
        println!("{fault}: the node switched after {:.1?}", began.elapsed());
        // The node sees the pod only if its watch has moved too.
        let healthy = &servers[(lost + 1) % servers.len()];
        healthy.await_kubectl("get --raw=/readyz", "ok");
        let overrides = r#"--overrides={"spec":{"nodeName":"node"}}"#;
        let run = format!("run {fault} --image={IMAGE} {overrides} --command -- sleep 3600");
        wait_until(|| {
            let created = healthy.try_kubectl(&run);
            created
                .err()
                .is_none_or(|error| error.contains("already exists"))
        });
        healthy.await_kubectl(
            &format!("get pod {fault} -o jsonpath={{.status.phase}}"),
            "Running",
        );
        match fault {
            "killed" => servers[lost].respawn(),
            "paused" => servers[lost].signal(Signal::CONT),
            "cut-off" => servers[lost].reconnect(),
            _ => partition(&servers, lost, "delete"),
        }
    }
}

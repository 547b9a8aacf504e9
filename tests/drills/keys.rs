//! The drill of a forced key rotation in docs/operate/certificates.md: the skipped nodes return with a new token.

use std::fs;

use harness::machines::{Machine, Network};
use harness::{wait_for_ok, wait_until};

const KEPT: &str = "get nodes -l kept=yes -o jsonpath={.items[*].metadata.uid}";

fn join(server: &Machine, nodes: [&mut Machine; 2]) {
    let token = server.pintle(&["token", "create"]);
    for node in nodes {
        node.start(&["join", "--token", token.trim()]);
    }
}

#[test]
fn skipped_nodes_keep_their_nodes_and_outlast_lost_files() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut server = network.machine("server", 0);
    server.start(&[
        "up",
        "--no-node",
        &format!("--bind-address={}", server.address),
    ]);
    let [mut early, mut late] = ["early", "late"].map(|name| network.machine(name, 1));
    join(&server, [&mut early, &mut late]);
    wait_for_ok("the Nodes", || {
        server.try_kubectl("label node early late kept=yes --overwrite")
    });
    let uids = server.kubectl(KEPT);

    // One node misses the whole rotation, and the other all but its first phase.
    let rotate = |until| {
        let flags = [
            "keys",
            "rotate",
            "--grace=0s",
            "--force",
            "--timeout=20s",
            until,
        ];
        wait_for_ok(until, || server.try_pintle(&flags))
    };
    early.kill();
    assert!(rotate("--until=trust").contains("node late\n"));
    late.kill();
    rotate("--until=retire");
    fs::write(late.data_dir().join("pki/kubelet.kubeconfig"), "").unwrap();
    join(&server, [&mut early, &mut late]);
    wait_until(|| {
        !server
            .kubectl("get nodes -o yaml")
            .contains("skipped-by-rotation")
    });
    assert_eq!(server.kubectl(KEPT), uids);

    // The server's deleted certificates return under the names that the nodes know.
    server.stop();
    for name in ["ca", "front-proxy-ca", "etcd/ca", "apiserver", "admin"] {
        fs::remove_file(server.data_dir().join(format!("pki/{name}.crt"))).unwrap();
    }
    server.respawn();
    server.wait_until_ready();
    let id = early.node_id();
    early.stop();
    for name in [
        "pintle.id",
        "runtime/images/images.json",
        "pki/kube-proxy.kubeconfig",
    ] {
        fs::write(early.data_dir().join(name), "").unwrap();
    }
    early.respawn();
    early.wait_until_ready();
    assert_eq!(early.node_id(), id);
    for node in [&early, &late] {
        wait_for_ok("a healthy node", || node.try_pintle(&["status"]));
    }
}

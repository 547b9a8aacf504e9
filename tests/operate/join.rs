//! `pintle token` and `pintle join`.

use harness::machines::{Machine, Network};
use harness::{Signal, wait_until};

pub(crate) fn create(server: &Machine, flags: &[&str]) -> String {
    let printed = server.pintle(&[&["token", "create"], flags].concat());
    assert_eq!(printed.lines().count(), 1, "{printed}");
    printed.trim().to_owned()
}

fn id(token: &str) -> &str {
    token.split('-').nth(1).unwrap()
}

pub(crate) fn serve(network: &Network, name: &str, flags: &[&str]) -> Machine {
    let mut server = network.machine(name, 0);
    let address = format!("--bind-address={}", server.address);
    server.start(&[&["up", "--no-node", &address], flags].concat());
    server
}

/// Gives a machine the data directory of another.
pub(crate) fn copy_disk(from: &Machine, to: &Machine) {
    let from = from.data_dir();
    to.shell(&format!("cp -ax '{}' .", from.display()));
}

/// Checks that a join fails with one line that has `cause`, and leaves no data directory.
#[track_caller]
fn refused(machine: &Machine, token: &str, flags: &[&str], cause: &str) {
    let arguments = [&["join", "--data-dir=refused", "--token", token], flags].concat();
    let error = machine.try_pintle(&arguments).unwrap_err();
    assert!(error.contains(cause), "{error}");
    assert_eq!(error.lines().count(), 1, "{error}");
    assert!(!error.contains(&token[15..]), "{error}");
    assert!(!machine.directory().join("refused").exists());
}

/// Revokes a token, and waits until the API server's cache has noticed.
pub(crate) fn revoke(server: &Machine, token: &str) {
    server.pintle(&["token", "revoke", id(token)]);
    let secret = format!(
        "-n kube-system get secrets -o name --field-selector=metadata.name=bootstrap-token-{}",
        id(token)
    );
    server.await_kubectl(&secret, "");
}

#[test]
fn a_node_joins_with_a_valid_token_only() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let cidrs = [
        "--service-cidr=10.200.0.0/16",
        "--cluster-cidr=10.201.0.0/16",
    ];
    let (server, foreign) = (
        serve(&network, "one", &cidrs),
        serve(&network, "other", &[]),
    );
    let (mut node, mut second) = (network.machine("node", 1), network.machine("second", 1));
    let expired = create(&server, &["--ttl=1s"]);
    let (token, revoked) = (create(&server, &[]), create(&server, &[]));
    let once = create(&server, &["--one-time", "--description=rack 4"]);
    let foreign_token = create(&foreign, &[]);

    revoke(&server, &revoked);
    refused(&node, &revoked, &[], "has been revoked");
    refused(&node, &token[..token.len() - 9], &[], "truncated");
    refused(&node, "abcdef.0123456789abcdef", &[], "not a join token");
    refused(
        &node,
        &token,
        &["--server", &foreign.url()],
        "another cluster",
    );
    refused(
        &node,
        &once,
        &["--node-name=kubernetes"],
        "belongs to a server",
    );
    for address in ["10.200.3.4", "10.201.3.4"] {
        let add = format!("ip -n {} address add {address}/32 dev lo", node.namespace);
        harness::netns::script(&add).unwrap();
        let flags = ["--node-ip", address];
        refused(&node, &once, &flags, "for pods or Services");
        harness::netns::script(&add.replace(" add ", " delete ")).unwrap();
    }
    let secret = format!(
        "-n kube-system get secret bootstrap-token-{} --ignore-not-found",
        id(&expired)
    );
    server.await_kubectl(&secret, "");
    refused(&node, &expired, &[], "expired at");

    node.start(&["join", "--token", &once, "--api-port=1"]);
    assert!(node.log().contains("--api-port"), "{}", node.log());
    server.await_kubectl("get nodes -o name", "node/node");
    let record = |name: &str| std::fs::read_to_string(node.data_dir().join("pki").join(name));
    assert_eq!(record("service-cidr").unwrap(), "10.200.0.0/16\n");
    assert_eq!(record("cluster-cidr").unwrap(), "10.201.0.0/16\n");
    refused(&second, &once, &[], "already been used by node");
    refused(&second, &token, &["--node-name=node"], "already exists");
    let listed = server.pintle(&["token", "list"]);
    assert!(listed.contains("used by node   rack 4"), "{listed}");
    assert_eq!(listed.lines().count(), 3, "{listed}");

    node.stop();
    let error = node.try_pintle(&["join", "--token", &foreign_token]);
    assert!(
        error
            .unwrap_err()
            .contains("pintle-data belongs to another cluster")
    );
    node.start(&["join", "--token", &expired]);

    // Release 565fbf1 joined with a kubeconfig, and kept no list of servers.
    let kubeconfig = second.directory().join("copy");
    std::fs::copy(server.data_dir().join("admin.kubeconfig"), &kubeconfig).unwrap();
    let error = second.try_pintle(&["join", "--kubeconfig=copy", "--node-name=node"]);
    assert!(error.unwrap_err().contains("node already exists"));
    second.start(&["join", "--kubeconfig=copy"]);
    second.stop();
    std::fs::remove_file(kubeconfig).unwrap();
    std::fs::remove_file(second.data_dir().join("pki/api-servers")).unwrap();
    second.respawn();
    second.wait_until_ready();
    server.await_kubectl("get node second -o name", "node/second");
}

mod long {
    use super::*;

    #[test]
    fn a_server_joins_once_and_a_node_moves_to_it() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let one = serve(&network, "one", &[]);
        let (mut two, mut node) = (network.machine("two", 1), network.machine("node", 1));
        let token = create(&one, &["--role=server", "--one-time"]);
        let stored = one.kubectl("-n kube-system get secrets -o go-template={{range.items}}{{range.data}}{{.|base64decode}}{{end}}{{end}}");
        assert!(stored.contains(id(&token)) && !stored.contains("PRIVATE KEY"));
        // A failed join does not use up the token.
        refused(
            &two,
            &token,
            &["--no-node", "--service-cidr=10.200.0.0/16"],
            "Service CIDR",
        );
        let flags = ["--no-node", "--disable=ingress"];
        refused(&two, &token, &flags, "omit --disable=ingress");
        one.apply("{apiVersion: v1, kind: Node, metadata: {name: taken}}");
        let flags = ["--no-node", "--node-name=taken"];
        refused(&two, &token, &flags, "a node named taken already exists");
        one.kubectl("delete node taken");

        // A join that is killed before it has reached the store founds no cluster, and the same token finishes it.
        let rule = |verb: &str| {
            let namespace = &two.namespace;
            format!("ip netns exec {namespace} nft '{verb}'")
        };
        let block = rule(
            "add table inet slow { chain out { type filter hook output priority 0; tcp dport 2379 drop; }; }",
        );
        let unblock = rule("delete table inet slow");
        harness::netns::script(&block).unwrap();
        two.spawn(&["join", "--no-node", "--token", &token]);
        let certificate = two.data_dir().join("pki/admin.crt");
        wait_until(|| certificate.exists());
        two.kill();
        harness::netns::script(&unblock).unwrap();
        let error = two.try_pintle(&["up", "--no-node"]).unwrap_err();
        assert!(error.contains("has not finished joining"), "{error}");
        two.respawn();
        two.wait_until_ready();
        refused(&node, &token, &["--no-node"], "already been used by two");
        revoke(&two, &token);
        one.await_kubectl(
            &format!(
                "-n kube-system get secret,role,rolebinding pintle-join-{} --ignore-not-found",
                id(&token)
            ),
            "",
        );

        let copy = network.machine("copy", 1);
        two.signal(Signal::STOP);
        copy_disk(&two, &copy);
        two.signal(Signal::CONT);
        let error = copy.try_pintle(&["join", "--no-node"]).unwrap_err();
        assert!(error.contains("server two is already running"), "{error}");

        // The node has learned of the second server, and restarts without the one that it joined by.
        node.start(&[
            "join",
            "--token",
            &create(&one, &[]),
            "--server",
            &one.url(),
        ]);
        let known = node.data_dir().join("pki/api-servers");
        let read = || std::fs::read_to_string(&known).unwrap();
        wait_until(|| read().contains(&two.url()));
        two.await_kubectl("get nodes -o name", "node/node");
        node.stop();
        let error = node.try_pintle(&["up"]).unwrap_err();
        assert!(error.contains("start it with `pintle join`"), "{error}");
        two.kubectl("delete node node");
        let block = format!(
            "ip -n {} route add blackhole {}",
            node.namespace, one.address
        );
        harness::netns::script(&block).unwrap();
        node.respawn();
        two.await_kubectl("get nodes -o name", "node/node");
    }

    #[test]
    fn machines_join_while_anonymous_requests_are_off() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let flag = "--kube-apiserver-arg=anonymous-auth=false";
        let (server, foreign) = (
            serve(&network, "one", &[flag]),
            serve(&network, "other", &[]),
        );
        let (mut node, mut two) = (network.machine("node", 1), network.machine("two", 1));
        let elsewhere = ["--server", &server.url()];
        refused(&node, &create(&foreign, &[]), &elsewhere, "another cluster");
        drop(foreign);
        node.start(&["join", "--token", &create(&server, &[])]);
        server.await_kubectl("get nodes -o name", "node/node");
        let token = create(&server, &["--role=server"]);
        two.start(&["join", "--no-node", flag, "--token", &token]);
    }
}

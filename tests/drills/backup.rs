//! The drills of docs/operate/backup.md.

use std::fs;

use harness::machines::{IMAGE, Machine, Network};
use harness::wait_until;

const RESTARTS: &str =
    "get pod web -o jsonpath={.status.phase}/{.status.containerStatuses[0].restartCount}";

#[test]
fn a_cluster_is_restored_on_a_machine_with_another_address_and_its_node_comes_back() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut old, mut node) = (network.machine("old", 0), network.machine("node", 0));
    old.start(&["up"]);
    node.start(&["join", "--token", &old.token("node")]);
    node.import_image();
    old.await_kubectl(
        "get serviceaccount default -o name",
        "serviceaccount/default",
    );
    old.kubectl(&format!(
        r#"run web --image={IMAGE} --overrides={{"spec":{{"nodeName":"node"}}}} -- sleep 3600"#
    ));
    old.await_kubectl(RESTARTS, "Running/0");
    let file = network.directory().join("backup.snapshot");
    old.pintle(&["snapshot", "save", file.to_str().unwrap()]);
    old.kill();
    old.cut_off();

    let mut new = network.machine("new", 1);
    new.pintle(&["snapshot", "restore", file.to_str().unwrap()]);
    new.start(&["up"]);
    new.kubectl("delete node old");
    node.stop();
    node.start(&["join", "--token", &new.token("node")]);
    new.await_kubectl("exec web -- echo alive", "alive");
    assert_eq!(new.kubectl(RESTARTS), "Running/0");
    let endpoints = "get endpointslice kubernetes -o jsonpath={.endpoints[*].addresses[0]}";
    new.await_kubectl(endpoints, &new.address.to_string());
    // The node reaches the new server: it confirms the deletion.
    new.kubectl("delete pod web --grace-period=1");
}

#[test]
fn a_server_that_joined_later_restores_to_before_a_deleted_namespace_and_the_other_comes_back() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut one, mut two) = (network.machine("one", 0), network.machine("two", 1));
    let flags = [
        "--no-node",
        "--bind-address=0.0.0.0",
        "--point-in-time-restore",
    ];
    let up = [&["up"][..], &flags].concat();
    let join = |machine: &mut Machine, server: &Machine| {
        machine.start(&[&["join", "--token", &server.token("server")][..], &flags].concat());
    };
    one.start(&up);
    one.kubectl("create namespace shop");
    join(&mut two, &one);
    wait_until(|| two.pintle(&["snapshot", "list"]).contains("takes any time"));
    two.kubectl("-n shop create secret generic stock --from-literal=count=7");
    let before = jiff::Timestamp::now().to_string();
    two.kubectl("delete namespace shop");

    one.stop();
    two.stop();
    let printed = two.pintle(&["snapshot", "restore", "--to", &before]);
    assert!(printed.contains("pintle server reset"), "{printed}");
    two.start(&up);
    one.pintle(&["server", "reset"]);
    join(&mut one, &two);
    one.await_kubectl("-n shop get secret stock -o jsonpath={.data.count}", "Nw==");
    assert_eq!(two.pintle(&["server", "list"]).lines().count(), 3);
}

#[test]
fn a_new_cluster_takes_its_first_snapshot_long_before_the_interval_ends() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut server = network.machine("server", 0);
    server.start(&["up", "--no-node"]);
    harness::wait_until(|| server.pintle(&["snapshot", "list"]).contains("-scheduled-"));
}

#[test]
fn a_restore_revives_no_revoked_token_and_a_deleted_node_only_if_wanted() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut server = network.machine("server", 0);
    let mut node = network.machine("node", 0);
    let up = ["up", "--no-node", "--bind-address=0.0.0.0"];
    server.start(&up);
    let revoked = server.token("node");
    let valid = server.token("node");
    let [revoked_id, valid_id] = [&revoked, &valid].map(|it| it.split('-').nth(1).unwrap());
    node.start(&["join", "--token", &revoked]);
    let record = "configmap/pintle-node-node";
    server.await_kubectl("get nodes -o name", "node/node");
    let uid = server.kubectl("get node node -o jsonpath={.metadata.uid}");
    server.await_kubectl(
        &format!("-n kube-system get {record} -o jsonpath={{.data.uid}}"),
        &uid,
    );
    node.stop();
    server.pintle(&["snapshot", "save", "before"]);
    server.pintle(&["token", "revoke", revoked_id]);
    server.kubectl("delete node node");
    wait_until(|| {
        let copy = fs::read_to_string(server.data_dir().join("pintle.cluster")).unwrap_or_default();
        copy.contains("pintle-node-node") && !copy.contains(revoked_id)
    });
    server.stop();

    let as_node = "--kubeconfig=pintle-data/pki/kubelet.kubeconfig get services";
    server.pintle(&["snapshot", "restore", "before"]);
    server.start(&up);
    let error = node.try_kubectl(as_node).unwrap_err();
    assert!(error.contains("logged in"), "{error}");
    server.stop();

    server.pintle(&["snapshot", "restore", "before", "--keep-removals=false"]);
    server.start(&up);
    node.kubectl(as_node);
    let tokens = server.pintle(&["token", "list"]);
    assert!(
        tokens.contains(valid_id) && !tokens.contains(revoked_id),
        "{tokens}"
    );
}

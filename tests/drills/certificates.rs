//! The drill of docs/operate/certificates.md: certificates expire under a running cluster.

use std::fs;
use std::time::{Duration, SystemTime};

use harness::machines::{IMAGE, Machine, Network};
use harness::wait_until;

const PODS: &str = "get pods -o jsonpath={.items[*].status.containerStatuses[*].containerID}";

/// Runs a pod on a node, and checks its logs and exec.
fn run_pod(server: &Machine, name: &str, node: &str) {
    server.await_kubectl(
        "get serviceaccount default -o name",
        "serviceaccount/default",
    );
    server.apply(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {{nodeName: {node},
          containers: [{{name: main, image: '{IMAGE}', command: [sh, -c, 'echo {name}; exec sleep 3600']}}]}}}}"
    ));
    reach(server, name);
}

fn reach(server: &Machine, pod: &str) {
    server.await_kubectl(&format!("logs {pod}"), pod);
    server.await_kubectl(&format!("exec {pod} -- echo inside"), "inside");
}

/// Waits until all certificates that these machines have at the moment, apart from the CAs', have expired.
fn outlive(machines: &[&Machine]) {
    let dirs = machines.iter().map(|it| it.data_dir().join("pki"));
    let dirs = dirs.flat_map(|pki| [pki.join("etcd"), pki]);
    let entries = dirs.filter_map(|it| fs::read_dir(it).ok()).flatten();
    let ends = entries.filter_map(|entry| {
        let path = entry.unwrap().path();
        let is_leaf = path.extension()? == "crt" && !path.to_str()?.ends_with("ca.crt");
        let read = || pki::CertificateInfo::of(&fs::read_to_string(&path).unwrap());
        is_leaf.then(|| read().unwrap().not_after())
    });
    let last = ends.max().unwrap();
    let has_passed = || {
        SystemTime::now()
            .duration_since(last)
            .is_ok_and(|it| it.as_secs() > 1)
    };
    wait_until(has_passed);
}

#[test]
fn certificates_expire_under_a_running_cluster() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut server, mut node) = (network.machine("server", 0), network.machine("node", 0));
    let mut second = network.machine("second", 0);
    let lifetime = "--certificate-lifetime=45s";
    server.start(&["up", lifetime]);
    let token = server.pintle(&["token", "create", "--role=server"]);
    second.start(&["join", "--no-node", lifetime, "--token", &token]);
    let token = server.pintle(&["token", "create", "--one-time"]);
    node.start(&["join", "--token", &token]);
    for machine in [&server, &node] {
        machine.import_image();
        run_pod(&server, &format!("old-{}", machine.name), &machine.name);
    }
    let containers = server.kubectl(PODS);
    let first = fs::read(server.data_dir().join("admin.kubeconfig")).unwrap();
    fs::write(server.directory().join("first.kubeconfig"), first).unwrap();

    outlive(&[&server, &second, &node]);
    assert!(
        server
            .try_kubectl("--kubeconfig=first.kubeconfig get pods")
            .is_err()
    );
    // The store's members reconnect with renewed certificates.
    second.stop();
    second.respawn();
    second.wait_until_ready();
    server.await_kubectl(PODS, &containers);
    for machine in [&server, &node] {
        reach(&server, &format!("old-{}", machine.name));
        run_pod(&server, &format!("new-{}", machine.name), &machine.name);
    }
    server.pintle(&["server", "list"]);

    // The node is off while its certificates expire, and keeps its Node and its pods.
    let containers = server.kubectl(PODS);
    node.stop();
    outlive(&[&node]);
    let error = node.try_pintle(&["join"]).unwrap_err();
    assert!(error.contains("certificate expired at"), "{error}");
    node.start(&["join", "--token", &server.pintle(&["token", "create"])]);
    reach(&server, "old-node");
    assert_eq!(server.kubectl(PODS), containers);
}

#[test]
fn a_node_outlives_the_ca_certificate_that_it_started_with() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut server = network.machine("server", 0);
    let mut node = network.machine("node", 0);
    server.start(&["up"]);
    node.start(&["join", "--token", &server.pintle(&["token", "create"])]);
    node.import_image();
    run_pod(&server, "old", "node");
    node.stop();

    // The node gets a certificate of the same CA that is about to expire. Its own certificates are new.
    let path = node.data_dir().join("pki/ca.crt");
    let read = || pki::CertificateInfo::of(&fs::read_to_string(&path).unwrap()).unwrap();
    let renewed = read();
    let lifetime = renewed
        .not_after()
        .duration_since(renewed.issued())
        .unwrap();
    let issued = SystemTime::now() + Duration::from_secs(30) - lifetime;
    server.shell("cp -a pintle-data/pki earlier");
    let earlier = pki::ensure(
        &server.directory().join("earlier"),
        &pki::Names::default(),
        issued,
    );
    fs::write(&path, &earlier.unwrap().ca.cert_pem).unwrap();
    let expired = read().not_after() + Duration::from_secs(2);
    node.start(&["join"]);

    wait_until(|| read().not_after() == renewed.not_after());
    wait_until(|| SystemTime::now() > expired);
    // All connections are made again.
    server.stop();
    server.start(&["up"]);
    run_pod(&server, "new", "node");
}

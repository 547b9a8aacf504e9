//! Connections to Services, in network namespaces: a node with two pods on a bridge, and an external client. The
//! objects are written to Pintle's API server; the proxy runs in the test.
//!
//! Needs root, and the binary: `cargo build -p pintle`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

mod network;
mod objects;

use std::collections::BTreeSet;
use std::sync::Arc;

use harness::{DEADLINE, Kubernetes, eventually, netns, wait_until};
use kube::Client;
use proxy::Proxy;
use reconcile::supervise;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use network::{datagram, fetch};
use objects::{endpoints, service};

const OUTSIDE: &str = "outside";

#[test]
fn services_lead_to_their_endpoints() {
    if !netns::isolate().unwrap() {
        return;
    }
    network::make();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = Kubernetes::start().unwrap();
    let client = runtime.block_on(objects::client(&server));
    let stop = CancellationToken::new();
    let proxy = Proxy {
        node: "node".into(),
        pods: vec!["10.244.0.0/16".parse().unwrap()],
        ..Proxy::default()
    };
    let running = supervise(vec![Arc::new(proxy)], client.clone(), stop.clone());
    let running = runtime.spawn(running);
    let objects = Objects {
        runtime: &runtime,
        client,
    };
    cluster_ip(&objects);
    refused(&objects);
    node_port(&objects);
    from_outside(&objects);
    balancer(&objects);
    affinity(&objects);
    datagrams(&objects);
    restored_after_flush();
    stop.cancel();
    runtime.block_on(running).unwrap();
    primary_address(&objects);
    proxy::cleanup().unwrap();
    assert_eq!(netns::script("nft list ruleset").unwrap(), "");
}

/// Writes objects from a test that is not async: its connections block.
struct Objects<'a> {
    runtime: &'a tokio::runtime::Runtime,
    client: Client,
}

impl Objects<'_> {
    fn service(&self, name: &str, spec: &serde_json::Value) {
        self.runtime.block_on(service(&self.client, name, spec));
    }

    fn endpoints(&self, name: &str, pods: &[&str]) {
        self.runtime.block_on(endpoints(&self.client, name, pods));
    }
}

/// Waits until a connection gets this response.
fn assert_response(from: &str, target: &str, wanted: &str) {
    let mut last = String::new();
    let fine = eventually(DEADLINE, || {
        last = fetch(from, target);
        last == wanted
    });
    let rules = || netns::script("nft list ruleset; conntrack -L 2>/dev/null || true").unwrap();
    assert!(
        fine,
        "{from} to {target}: {last:?}, not {wanted:?}\n{}",
        rules()
    );
}

fn cluster_ip(objects: &Objects) {
    objects.service(
        "web",
        &json!({"clusterIP": "10.96.0.20", "ports": [{"port": 80}]}),
    );
    objects.endpoints("web", &["p1"]);
    // The node itself is masqueraded. Pods keep their address, except in hairpin traffic.
    assert_response("", "10.96.0.20:80", "p1 saw 10.244.0.1");
    assert_response("p2", "10.96.0.20:80", "p1 saw 10.244.0.3");
    assert_response("p1", "10.96.0.20:80", "p1 saw 10.244.0.1");
    objects.endpoints("web", &["p2"]);
    assert_response("", "10.96.0.20:80", "p2 saw 10.244.0.1");
    objects.endpoints("web", &["p1", "p2"]);
    let mut seen = BTreeSet::new();
    let both = eventually(DEADLINE, || {
        seen.insert(fetch("", "10.96.0.20:80"));
        seen.len() == 2
    });
    assert!(both, "{seen:?}");
}

fn refused(objects: &Objects) {
    objects.service(
        "empty",
        &json!({"clusterIP": "10.96.0.21", "ports": [{"port": 80}]}),
    );
    for from in ["", "p1"] {
        assert_response(from, "10.96.0.21:80", "connection refused");
        assert_response(from, "10.96.0.20:81", "connection refused");
    }
    let datagram = harness::netns::within("p1", || {
        let socket = std::net::UdpSocket::bind("0.0.0.0:0")?;
        socket.set_read_timeout(Some(std::time::Duration::from_secs(30)))?;
        socket.connect("10.96.0.21:53")?;
        socket.send(b"query")?;
        socket.recv(&mut [0])
    });
    let error = datagram.unwrap().join().unwrap().unwrap().unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::ConnectionRefused);
}

fn node_port(objects: &Objects) {
    let ports = json!([{"port": 80, "nodePort": 30080}]);
    objects.service(
        "open",
        &json!({"type": "NodePort", "clusterIP": "10.96.0.22", "ports": ports}),
    );
    objects.endpoints("open", &["p1"]);
    assert_response(OUTSIDE, "192.0.2.2:30080", "p1 saw 10.244.0.1");
    assert_response("", "192.0.2.2:30080", "p1 saw 10.244.0.1");
    assert_response("p1", "192.0.2.2:30080", "p1 saw 10.244.0.1");
    assert_eq!(fetch("", "127.0.0.1:30080"), "connection refused");
    objects.endpoints("open", &[]);
    assert_response(OUTSIDE, "192.0.2.2:30080", "connection refused");
}

fn from_outside(objects: &Objects) {
    let ports = json!([{"port": 80, "nodePort": 30081}]);
    let spec = json!({
        "type": "NodePort", "externalTrafficPolicy": "Local", "ports": ports,
        "clusterIP": "10.96.0.23", "externalIPs": ["192.0.2.200"],
    });
    objects.service("local", &spec);
    objects.endpoints("local", &["p2"]);
    // The client's address is preserved.
    assert_response(OUTSIDE, "192.0.2.2:30081", "p2 saw 192.0.2.1");
    assert_response(OUTSIDE, "192.0.2.200:80", "p2 saw 192.0.2.1");
    assert_response("p1", "192.0.2.200:80", "p2 saw 10.244.0.2");
}

fn balancer(objects: &Objects) {
    let spec = json!({
        "type": "LoadBalancer", "externalTrafficPolicy": "Local", "clusterIP": "10.96.0.24",
        "ports": [{"port": 80}], "healthCheckNodePort": 30999, "loadBalancerSourceRanges": ["192.0.2.0/25"],
    });
    objects.service("balanced", &spec);
    objects.endpoints("balanced", &["p1"]);
    objects
        .runtime
        .block_on(objects::balance(&objects.client, "balanced", "192.0.2.201"));
    assert_response(OUTSIDE, "192.0.2.201:80", "p1 saw 192.0.2.1");
    netns::script("ip netns exec outside ip address add 192.0.2.130/24 dev eth0").unwrap();
    assert_eq!(
        network::fetch_from(OUTSIDE, "192.0.2.130", "192.0.2.201:80"),
        "timed out"
    );
    let health = || harness::get("192.0.2.2:30999", "/healthz");
    let has_status = |status| health().is_ok_and(|it| it.0 == status);
    wait_until(|| has_status(200));
    let (_, body) = health().unwrap();
    let body: serde_json::Value = serde_json::from_str(&body).unwrap();
    let wanted = json!({
        "service": {"namespace": "default", "name": "balanced"},
        "localEndpoints": 1, "serviceProxyHealthy": true,
    });
    assert_eq!(body, wanted);
    objects.endpoints("balanced", &[]);
    wait_until(|| has_status(503));
}

fn affinity(objects: &Objects) {
    let config = json!({"clientIP": {"timeoutSeconds": 600}});
    let spec = json!({
        "clusterIP": "10.96.0.25", "ports": [{"port": 80}],
        "sessionAffinity": "ClientIP", "sessionAffinityConfig": config,
    });
    objects.service("sticky", &spec);
    objects.endpoints("sticky", &["p1", "p2"]);
    let first = || fetch("", "10.96.0.25:80")[..2].to_owned();
    wait_until(|| first().starts_with('p'));
    let kept = first();
    for _ in 0..20 {
        assert_eq!(first(), kept);
    }
    // When its endpoint is removed the client gets another, and keeps that when the first returns.
    let other = if kept == "p1" { "p2" } else { "p1" };
    objects.endpoints("sticky", &[other]);
    wait_until(|| first() == other);
    objects.endpoints("sticky", &["p1", "p2"]);
    let rules = || netns::script("nft list ruleset").unwrap();
    let both = |rules: &str| rules.matches("endpoint-default/sticky/tcp/80/").count() >= 6;
    assert!(eventually(DEADLINE, || both(&rules())), "{}", rules());
    for _ in 0..20 {
        assert_eq!(first(), other);
    }
}

fn datagrams(objects: &Objects) {
    let ports = json!([{"port": 53, "protocol": "UDP"}]);
    objects.service("names", &json!({"clusterIP": "10.96.0.26", "ports": ports}));
    objects.endpoints("names", &["p1"]);
    // A client that keeps its source port reaches the new endpoint.
    let socket = network::datagrams("p1");
    wait_until(|| datagram(&socket, "10.96.0.26:53") == "p1");
    objects.endpoints("names", &["p2"]);
    wait_until(|| datagram(&socket, "10.96.0.26:53") == "p2");
}

/// The rules are restored after `nft flush ruleset`.
fn restored_after_flush() {
    netns::script("nft flush ruleset").unwrap();
    let back = || fetch("p2", "10.96.0.22:80") == "connection refused";
    wait_until(back);
}

/// With `primary`, node ports are closed until the Node has an address, and then open only there.
fn primary_address(objects: &Objects) {
    netns::script("ip address add 192.0.2.3/24 dev eth0").unwrap();
    assert_response(OUTSIDE, "192.0.2.3:30081", "p2 saw 192.0.2.1");
    let arguments = [
        "kube-proxy",
        "--hostname-override=node",
        "--nodeport-addresses=primary",
    ];
    let (proxy, _) = proxy::run::configure(arguments.map(str::to_owned).to_vec()).unwrap();
    let stop = CancellationToken::new();
    let running = supervise(vec![Arc::new(proxy)], objects.client.clone(), stop.clone());
    let running = objects.runtime.spawn(running);
    assert_response(OUTSIDE, "192.0.2.2:30081", "connection refused");

    let node = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": "node"},
        "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.2"}, {"type": "InternalIP", "address": "fd00::2"}]},
    });
    let created = reconcile::call::create(&objects.client, "/api/v1/nodes", &node);
    objects.runtime.block_on(created).unwrap();
    assert_response(OUTSIDE, "192.0.2.2:30081", "p2 saw 192.0.2.1");
    assert_response(OUTSIDE, "192.0.2.3:30081", "connection refused");
    // The IPv6 table is written last, so no transaction outlasts the stop.
    wait_until(|| netns::script("nft list ruleset").is_ok_and(|rules| rules.contains("fd00::2")));
    stop.cancel();
    objects.runtime.block_on(running).unwrap();
}

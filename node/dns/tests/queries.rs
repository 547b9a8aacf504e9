//! Cluster DNS as a pod sees it, with the API server, kube-proxy and `dig` in a network namespace.
//!
//! Needs root, the Debian package `dnsutils`, and the binary: `cargo build -p pintle`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::sync::Arc;

use dns::Dns;
use harness::{Kubernetes, netns, wait_for_async};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use proxy::Proxy;
use reconcile::{Controller, call, supervise};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

const SERVICES: &str = "/api/v1/namespaces/default/services";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";

/// A pod, and the node whose address is 10.244.0.1. Names outside the cluster are forwarded to a second server
/// at 10.244.9.1, port 5300.
const NETWORK: &str = "
ip netns add pod
ip link add pod type veth peer name eth0 netns pod
ip address add 10.244.0.1/24 dev pod
ip address add 10.244.9.1/32 dev lo
ip link set pod up
ip netns exec pod ip address add 10.244.0.2/24 dev eth0
ip netns exec pod ip link set eth0 up
ip netns exec pod ip route add default via 10.244.0.1
ip route add default via 10.244.0.2
";

#[test]
fn pods_find_services_by_name() {
    if netns::isolate().unwrap() {
        netns::script(NETWORK).unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let server = Kubernetes::start().unwrap();
        runtime.block_on(scenario(&server));
    }
}

async fn scenario(server: &Kubernetes) {
    let file = Kubeconfig::read_from(server.kubeconfig()).unwrap();
    let options = KubeConfigOptions::default();
    let config = Config::from_custom_kubeconfig(file, &options)
        .await
        .unwrap();
    let client = Client::try_from(config).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let resolv_conf = directory.path().join("resolv.conf");
    // The other server has a zone of its own, and sends all else back to ours: a loop.
    std::fs::write(&resolv_conf, "nameserver 10.244.9.1#5300\n").unwrap();
    let back = directory.path().join("back");
    std::fs::write(&back, "nameserver 10.244.0.1#5301\n").unwrap();
    let one = |node: &str, listen: &str, zone: &str, cluster_ip: &str, resolv_conf| Dns {
        listen: listen.parse().unwrap(),
        zone: zone.into(),
        cluster_ip: cluster_ip.parse().unwrap(),
        node: node.into(),
        resolv_conf,
    };
    let stop = CancellationToken::new();
    let loops: Vec<Arc<dyn Controller>> = vec![
        Arc::new(one(
            "node",
            "10.244.0.1:5301",
            "cluster.local",
            "10.96.0.10",
            resolv_conf,
        )),
        Arc::new(Proxy {
            node: "node".into(),
            ..Proxy::default()
        }),
    ];
    let running = tokio::spawn(supervise(loops, client.clone(), stop.clone()));
    objects(&client).await;
    assert_resolves("web.default.svc.cluster.local", "10.96.0.20").await;
    assert_resolves("WEB.default.svc.cluster.local +tcp", "10.96.0.20").await;
    assert_resolves("-x 10.96.0.20", "web.default.svc.cluster.local.").await;
    assert_resolves("kubernetes.default.svc.cluster.local", "10.96.0.1").await;
    assert_resolves(
        "-t SRV _http._tcp.web.default.svc.cluster.local",
        "0 100 80 web.default.svc.cluster.local.",
    )
    .await;
    let scenario = dig("+noall +comments +authority nope.default.svc.cluster.local").await;
    assert!(
        scenario.contains("status: NXDOMAIN") && scenario.contains("SOA"),
        "{scenario}"
    );
    assert!(scenario.contains("flags: qr aa rd ra"), "{scenario}");
    let scenario = dig("+noall +comments -t AAAA web.default.svc.cluster.local").await;
    assert!(
        scenario.contains("status: NOERROR") && scenario.contains("ANSWER: 0"),
        "{scenario}"
    );
    large().await;
    forwarded(
        &client,
        one("other", "10.244.9.1:5300", "example", "192.0.2.53", back),
        &stop,
    )
    .await;
    stop.cancel();
    running.await.unwrap();
    // A server that stops removes its endpoint.
    let path = "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices/kube-dns-node";
    assert!(
        call::get(&client, path)
            .await
            .is_err_and(|error| error.is_not_found())
    );
}

async fn objects(client: &Client) {
    let service = |name: &str, spec: Value| {
        let object = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec});
        async move { call::create(client, SERVICES, &object).await.unwrap() }
    };
    service(
        "web",
        json!({"clusterIP": "10.96.0.20", "ports": [{"name": "http", "port": 80}]}),
    )
    .await;
    service("many", json!({"clusterIP": "None"})).await;
    service(
        "out",
        json!({"type": "ExternalName", "externalName": "x.default.svc.example"}),
    )
    .await;
    let endpoints: Vec<Value> = (1..=200)
        .map(|number| json!({"addresses": [format!("10.244.1.{number}")], "conditions": {"ready": true}}))
        .collect();
    let slice = json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {"name": "many", "labels": {"kubernetes.io/service-name": "many"}},
        "addressType": "IPv4", "endpoints": endpoints, "ports": [],
    });
    call::create(client, SLICES, &slice).await.unwrap();
}

/// A response that is too large for UDP is fetched over TCP.
async fn large() {
    let many = async || dig("+short many.default.svc.cluster.local").await;
    wait_for_async("200 addresses", many, |it| it.lines().count() == 200).await;
    let cut = dig("+noall +comments +ignore many.default.svc.cluster.local").await;
    assert!(cut.contains("flags: qr aa tc"), "{cut}");
}

async fn forwarded(client: &Client, other: Dns, stop: &CancellationToken) {
    let running = supervise(vec![Arc::new(other)], client.clone(), stop.child_token());
    tokio::spawn(running);
    // The same objects have names in the other server's zone.
    assert_resolves("web.default.svc.example", "10.96.0.20").await;
    assert_resolves("out.default.svc.cluster.local", "x.default.svc.example.").await;
    let looped = dig("+noall +comments +tries=1 +timeout=15 example.org").await;
    assert!(looped.contains("status: SERVFAIL"), "{looped}");
}

async fn dig(question: &str) -> String {
    let command = format!("ip netns exec pod dig @10.96.0.10 {question} || true");
    tokio::task::spawn_blocking(move || netns::script(&command).unwrap())
        .await
        .unwrap()
}

/// Waits until a query returns this result.
async fn assert_resolves(question: &str, expected: &str) {
    let ask = async || dig(&format!("+short +tries=1 +timeout=2 {question}")).await;
    wait_for_async(question, ask, |it| it.trim() == expected).await;
}

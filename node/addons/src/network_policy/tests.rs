use std::net::Ipv4Addr;

use serde_json::{Value, json};

use super::ruleset::Allowed;
use super::*;

fn pod(namespace: &str, app: &str, node: &str, ip: &str, port: u16) -> Arc<PodInfo> {
    Arc::new(PodInfo {
        namespace: namespace.to_owned(),
        node: node.to_owned(),
        labels: [("app".to_owned(), app.to_owned())].into(),
        ips: vec![ip.parse().unwrap()],
        ports: vec![("http".to_owned(), nftables::TCP, port)],
        ..PodInfo::default()
    })
}

/// The rules of the node `here` for one policy in the namespace `shop`.
fn resolve(spec: Value) -> Ruleset {
    let policy = json!({"metadata": {"namespace": "shop", "name": "p"}, "spec": spec});
    let policy: NetworkPolicy = serde_json::from_value(policy).unwrap();
    let namespace = |name: &str| {
        (
            name.to_owned(),
            Arc::new([("name".into(), name.into())].into()),
        )
    };
    let cluster = Cluster {
        pods: vec![
            pod("shop", "db", "here", "10.0.0.2", 5432),
            pod("shop", "web", "there", "10.0.1.2", 80),
            pod("other", "web", "here", "10.0.0.3", 8080),
        ],
        namespaces: ["shop", "other", "kube-system"].map(namespace).into(),
        node: "here",
        dns: "10.96.0.10".parse().unwrap(),
    };
    cluster.ruleset(&[(Key::of(&policy.metadata), Arc::new(Policy::of(policy)))])
}

fn egress(rule: Value) -> Allowed {
    let mut ruleset = resolve(json!({"policyTypes": ["Egress"], "egress": [rule]}));
    ruleset.egress.remove(0).allowed.remove(0)
}

fn peers(to: Value) -> String {
    let ip = |number: u128| Ipv4Addr::from_bits(number.try_into().unwrap());
    let ranges = egress(json!({"to": to})).peers.unwrap().into_iter();
    let ranges: Vec<String> = ranges
        .map(|it| format!("{}-{}", ip(it.1), ip(it.2)))
        .collect();
    ranges.join(" ")
}

#[test]
fn only_selected_pods_of_this_node_are_isolated() {
    let ruleset = resolve(json!({"policyTypes": ["Ingress"]}));
    assert_eq!(
        ruleset.ingress[0].isolated,
        ["10.0.0.2".parse().unwrap()].into()
    );
    assert!(ruleset.ingress[0].allowed.is_empty() && ruleset.egress.is_empty());
    let web = json!({"matchLabels": {"app": "web"}});
    assert!(resolve(json!({"podSelector": web, "policyTypes": ["Ingress"]})).is_empty());
}

#[test]
fn selectors_in_one_peer_intersect_and_peers_unite() {
    let (web, other) = (
        json!({"matchLabels": {"app": "web"}}),
        json!({"matchLabels": {"name": "other"}}),
    );
    assert_eq!(peers(json!([{"podSelector": web}])), "10.0.1.2-10.0.1.2");
    assert_eq!(
        peers(json!([{"podSelector": web, "namespaceSelector": other}])),
        "10.0.0.3-10.0.0.3"
    );
    assert_eq!(
        peers(json!([{"podSelector": {}}, {"namespaceSelector": other}])),
        "10.0.0.2-10.0.0.3 10.0.1.2-10.0.1.2"
    );
    assert_eq!(
        peers(json!([{"podSelector": {"matchLabels": {"app": "none"}}}])),
        ""
    );
}

#[test]
fn exceptions_cut_only_their_own_block() {
    let block = json!({"ipBlock": {"cidr": "0.0.0.0/0", "except": ["0.0.0.0/8", "10.0.0.0/8", "10.1.0.0/16", "128.0.0.0/1"]}});
    assert_eq!(
        peers(json!([block])),
        "1.0.0.0-9.255.255.255 11.0.0.0-127.255.255.255"
    );
    let inner = json!({"ipBlock": {"cidr": "10.0.0.0/32"}});
    assert_eq!(
        peers(json!([block, inner])),
        "1.0.0.0-10.0.0.0 11.0.0.0-127.255.255.255"
    );
}

#[test]
fn named_ports_are_those_of_the_destination() {
    let rule = json!({"ports": [{"port": "http"}]});
    let numbers = |allowed: &Allowed| allowed.named.iter().map(|it| it.2).collect::<Vec<_>>();
    let ingress = resolve(json!({"policyTypes": ["Ingress"], "ingress": [rule]})).ingress;
    assert_eq!(numbers(&ingress[0].allowed[0]), [5432]);
    assert_eq!(numbers(&egress(rule)), [5432, 8080, 80]);
    // A name that no pod has must not turn into "all ports".
    let unknown = egress(json!({"ports": [{"port": "http", "protocol": "UDP"}]}));
    assert_eq!((unknown.ports, unknown.named.len()), (Some(Vec::new()), 0));
}

#[test]
fn dns_matches_as_the_coredns_pod_would() {
    let protocols = |rule| egress(rule).dns.iter().map(|it| it.1).collect::<Vec<_>>();
    let coredns = json!([{
        "namespaceSelector": {"matchLabels": {"name": "kube-system"}},
        "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}},
    }]);
    let udp = json!([{"port": 53, "protocol": "UDP"}]);
    assert_eq!(
        protocols(json!({"to": coredns, "ports": udp})),
        [nftables::UDP]
    );
    assert_eq!(
        protocols(json!({"to": coredns})),
        [nftables::UDP, nftables::TCP]
    );
    assert_eq!(
        protocols(json!({"ports": [{"port": "dns-tcp"}]})),
        [nftables::TCP]
    );
    assert!(protocols(json!({"to": [{"podSelector": {}}], "ports": udp})).is_empty());
    assert!(protocols(json!({"ports": [{"port": 80, "endPort": 90}]})).is_empty());
}

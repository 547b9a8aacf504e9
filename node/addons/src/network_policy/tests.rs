use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde_json::{Value, json};

use super::budget::Limit;
use super::group::{GroupSpec, Groups, Message};
use super::model::Policy;
use super::ruleset::Allowed;
use super::*;

const DNS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 96, 0, 10));

fn pod(namespace: &str, app: &str, node: &str, ip: &str, port: u16) -> Arc<PodInfo> {
    Arc::new(PodInfo {
        namespace: namespace.to_owned(),
        name: ip.to_owned(),
        node: node.to_owned(),
        labels: [("app".to_owned(), app.to_owned())].into(),
        ips: vec![ip.parse().unwrap()],
        ports: vec![("http".to_owned(), nftables::TCP, port)],
        ..PodInfo::default()
    })
}

/// The rules of the node `here` for one policy in the namespace `shop`.
fn resolve(spec: Value) -> Ruleset {
    resolve_all(vec![("shop", "p".to_owned(), spec)])
}

/// The same for policies given by namespace, name and spec.
fn resolve_all(policies: Vec<(&str, String, Value)>) -> Ruleset {
    let parse = |(namespace, name, spec)| {
        let policy = json!({"metadata": {"namespace": namespace, "name": name}, "spec": spec});
        let policy: NetworkPolicy = serde_json::from_value(policy).unwrap();
        (Key::of(&policy.metadata), Arc::new(Policy::of(policy)))
    };
    let namespace = |name: &str| {
        (
            name.to_owned(),
            Arc::new([("name".into(), name.into())].into()),
        )
    };
    let mut pods = vec![
        pod("shop", "db", "here", "10.0.0.2", 5432),
        pod("shop", "web", "there", "10.0.1.2", 80),
        pod("other", "web", "here", "10.0.0.3", 8080),
    ];
    if policies.iter().any(|it| it.0 == "crowd") {
        let ip = |it: u32| Ipv4Addr::from_bits(0x0a01_0000 + it).to_string();
        pods.extend((0..2000).map(|it| pod("crowd", "web", "here", &ip(it), 80)));
    }
    let namespaces = BTreeMap::from(["shop", "other", "kube-system"].map(namespace));
    let policies: Vec<_> = policies.into_iter().map(parse).collect();
    let mut index = index::Index::default();
    for (name, labels) in &namespaces {
        index.set_namespace(name, Some(Arc::clone(labels)));
    }
    for (key, policy) in &policies {
        index.set_policy(key, Some(policy.clone()));
    }
    for pod in &pods {
        index.set_pod(&pod.key(), Some(PodInfo::clone(pod)));
    }
    index.subscribe(&"here".into());
    let mut groups = Groups::default();
    for line in &index.take_lines()["here"] {
        groups.apply(serde_json::from_slice(line).unwrap());
    }
    pods.retain(|it| it.node == "here");
    Cluster::new(pods, namespaces, groups, DNS).ruleset(&policies)
}

fn first_group(policy: &Policy) -> String {
    GroupSpec::of_policy(policy).next().unwrap().id("shop")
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

/// Peers that are `count` single addresses, no two of them adjacent.
fn blocks(first: u32, count: u32) -> Vec<Value> {
    let cidr = |it: u32| format!("{}/32", Ipv4Addr::from_bits(0xc612_0000 + 2 * it));
    (first..first + count)
        .map(|it| json!({"ipBlock": {"cidr": cidr(it)}}))
        .collect()
}

fn ingress(rules: impl Iterator<Item = Value>) -> Value {
    json!({"policyTypes": ["Ingress"], "ingress": rules.collect::<Vec<_>>()})
}

#[test]
fn rules_with_the_same_ports_unite_their_peers() {
    let (http, any) = (json!([{"port": 80}]), json!([{"port": 81}]));
    let rules = [
        json!({"from": blocks(0, 1), "ports": http}),
        json!({"from": blocks(1, 1), "ports": any}),
        json!({"ports": any}),
        json!({"from": blocks(2, 1), "ports": any}),
        json!({"from": blocks(3, 1), "ports": http}),
        json!({"from": blocks(4, 1)}),
    ];
    let ruleset = resolve(ingress(rules.into_iter()));
    let summary = |it: &Allowed| {
        (
            it.ports.as_ref().map(|it| it[0].1),
            it.peers.as_ref().map(Vec::len),
        )
    };
    let allowed: Vec<_> = ruleset.ingress[0].allowed.iter().map(summary).collect();
    assert_eq!(
        allowed,
        [(None, Some(1)), (Some(80), Some(2)), (Some(81), None)]
    );
}

#[test]
fn many_rules_need_few_sets() {
    let same_ports = (0..10_000).map(|it| json!({"from": blocks(it, 1)}));
    let own_ports = (1..10_000).map(|it| json!({"from": blocks(it, 1), "ports": [{"port": it}]}));
    for spec in [ingress(same_ports), ingress(own_ports)] {
        let ruleset = resolve(spec);
        assert_eq!(ruleset.refused, []);
        let batch = table::batch(&ruleset, false);
        let sets = batch.objects().filter(|it| it.starts_with("set "));
        assert!((2..=3).contains(&sets.count()));
    }
}

#[test]
fn a_policy_beyond_a_limit_isolates_its_pods_and_spares_other_policies() {
    let with_port = |port: u32, count| json!({"from": blocks(0, count), "ports": [{"port": port}]});
    let values: Vec<String> = (0..6000).map(|it| format!("v{it}")).collect();
    let expressions = json!([{"key": "app", "operator": "In", "values": values}]);
    let selecting = json!({"from": [{"podSelector": {"matchExpressions": expressions}}]});
    for (namespace, spec, limit) in [
        (
            "shop",
            ingress((1..=1001).map(|it| with_port(it, 9))),
            Limit::Sets,
        ),
        (
            "shop",
            ingress((1..=4000).map(|it| with_port(it, 8))),
            Limit::Rules,
        ),
        (
            "crowd",
            ingress([selecting].into_iter()),
            Limit::Comparisons,
        ),
    ] {
        let small = || ingress([with_port(80, 1)].into_iter());
        let ruleset = resolve_all(vec![
            (namespace, "large".to_owned(), spec),
            (namespace, "small".to_owned(), small()),
            ("other", "small".to_owned(), small()),
        ]);
        let refused: Vec<_> = ruleset
            .refused
            .iter()
            .map(|it| (&*it.0.name, it.1))
            .collect();
        assert_eq!(refused, [("large", limit)]);
        assert_eq!((ruleset.ingress.len(), ruleset.egress.len()), (3, 0));
        for resolved in &ruleset.ingress {
            assert!(!resolved.isolated.is_empty());
            assert_eq!(resolved.allowed.is_empty(), resolved.policy.name == "large");
        }
    }
}

#[test]
fn the_policies_of_a_namespace_share_its_limits() {
    let policy = |it| {
        (
            "crowd",
            format!("p{it:03}"),
            ingress([json!({})].into_iter()),
        )
    };
    let ruleset = resolve_all((0..100).map(policy).collect());
    // Each takes a rule for each of 2,000 pods, and one of its own.
    assert_eq!((ruleset.refused.len(), ruleset.ingress.len()), (86, 15));
}

#[test]
fn a_missing_group_and_a_reused_local_address_allow_nothing() {
    let rule = json!({"from": [{"podSelector": {"matchLabels": {"app": "web"}}}]});
    let policy = serde_json::from_value(json!({"spec": ingress([rule].into_iter())}));
    let db = pod("shop", "db", "here", "10.0.0.2", 5432);
    let policies = [(db.key(), Arc::new(Policy::of(policy.unwrap())))];
    let assert_closed = |groups| {
        let ruleset =
            Cluster::new(vec![db.clone()], BTreeMap::new(), groups, DNS).ruleset(&policies);
        assert_eq!(ruleset.ingress[0].isolated, [db.ips[0]].into());
        assert_eq!(ruleset.ingress[0].allowed[0].peers, Some(Vec::new()));
    };
    let mut groups = Groups::default();
    assert_closed(groups.clone());
    let id = first_group(&policies[0].1);
    groups.apply(Message::Set(id, vec![(db.ips[0], 0)]));
    assert_closed(groups);
}

#[test]
fn peers_times_named_ports_are_limited() {
    let ports: Vec<_> = (0..200)
        .map(|it| json!({"port": format!("p{it}")}))
        .collect();
    let ruleset = resolve(
        json!({"policyTypes": ["Egress"], "egress": [{"to": blocks(0, 200), "ports": ports}]}),
    );
    assert_eq!(ruleset.refused[0].1, Limit::Groups);
}

#[test]
fn scattered_peers_are_charged_up_to_a_cap() {
    let rules = (1..=32)
        .map(|port| json!({"from": [{"namespaceSelector": {}}], "ports": [{"port": port}]}));
    let policy = serde_json::from_value(json!({"spec": ingress(rules)}));
    let db = pod("shop", "db", "here", "10.0.0.2", 5432);
    let policies = [(db.key(), Arc::new(Policy::of(policy.unwrap())))];
    let resolve =
        |groups| Cluster::new(vec![db.clone()], BTreeMap::new(), groups, DNS).ruleset(&policies);
    let mut groups = Groups::default();
    let id = first_group(&policies[0].1);
    // These times the rules are more than the limit of address ranges.
    let members = (0..8000).map(|it| (IpAddr::V4(Ipv4Addr::from_bits(2 * it)), 0));
    groups.apply(Message::Set(id, members.collect()));
    let ruleset = resolve(groups);
    assert_eq!(ruleset.refused, []);
    let last = &ruleset.ingress[0].allowed[31];
    assert_eq!(last.peers.as_ref().map(Vec::len), Some(8000));
}

#[test]
fn the_gateway_matches_as_a_pod_of_kube_system() {
    let (system, label) = (
        json!({"matchLabels": {"name": "kube-system"}}),
        |it: &str| json!({"matchLabels": {"k8s-app": it}}),
    );
    for (peer, is_admitted) in [
        (json!({"namespaceSelector": system}), true),
        (
            json!({"namespaceSelector": {}, "podSelector": label("pintle-gateway")}),
            true,
        ),
        (
            json!({"namespaceSelector": system, "podSelector": label("kube-dns")}),
            false,
        ),
        (json!({"podSelector": label("pintle-gateway")}), false),
        (json!({"ipBlock": {"cidr": "10.0.0.0/8"}}), false),
    ] {
        let ruleset = resolve(json!({"policyTypes": ["Ingress"], "ingress": [{"from": [peer]}]}));
        assert_eq!(ruleset.admits_gateway(), is_admitted, "{peer}");
    }
}

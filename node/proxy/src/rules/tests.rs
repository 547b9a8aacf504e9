#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::time::Duration;

use serde_json::{Value as Json, json};

use super::*;

/// A Service with every kind of address, modified by `change`.
fn service(change: &Json) -> Service {
    let mut spec = json!({
        "type": "LoadBalancer",
        "clusterIP": "10.96.0.1",
        "clusterIPs": ["10.96.0.1", "fd00::1"],
        "externalIPs": ["192.0.2.9"],
        "ports": [{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080}],
    });
    for (key, value) in change.as_object().unwrap() {
        spec[key] = value.clone();
    }
    let status = json!({"loadBalancer": {"ingress": [{"ip": "203.0.113.5", "ipMode": "VIP"}]}});
    Service::of(serde_json::from_value(json!({"spec": spec, "status": status})).unwrap())
}

fn endpoints(all: &[(&str, &str)]) -> Slice {
    let all: Vec<Json> = all
        .iter()
        .map(|(address, node)| json!({"addresses": [address], "nodeName": node}))
        .collect();
    let ports = json!([{"name": "http", "port": 8080, "protocol": "TCP"}]);
    let object = json!({"addressType": "IPv4", "metadata": {}, "ports": ports, "endpoints": all});
    Slice::of(serde_json::from_value(object).unwrap())
}

fn rules_with(change: &Json, all: &[(&str, &str)]) -> ServiceRules {
    let settings = Settings {
        topology: NodeTopology {
            node: "here".into(),
            zone: String::new(),
        },
        pods: vec!["10.244.0.0/16".parse().unwrap()],
        ..Settings::default()
    };
    service_rules(
        "default/web",
        &service(change),
        [&endpoints(all)],
        &settings,
        false,
    )
}

/// The verdict in a map for an address or a node port; empty if it has none.
fn leads(rules: &ServiceRules, map: Map, ip: Option<&str>) -> String {
    let key: Value = match ip {
        Some(ip) => (ip.parse::<IpAddr>().unwrap(), 6_u8, 80_u16).into(),
        None => (6_u8, 30080_u16).into(),
    };
    match rules.entries.get(&Entry { map, key }) {
        Some(Some(Data::Verdict(Verdict::Goto(chain)))) => chain.clone(),
        Some(other) => format!("{other:?}"),
        None => String::new(),
    }
}

const CLUSTER: &str = "cluster-default/web/tcp/http";
const LOCAL: &str = "local-default/web/tcp/http";
const EXTERNAL: &str = "external-default/web/tcp/http";
const DROP: &str = "Some(Verdict(Drop))";

#[test]
fn all_addresses_lead_to_the_endpoints() {
    let rules = rules_with(
        &json!({}),
        &[("10.244.0.2", "here"), ("10.244.1.2", "there")],
    );
    assert_eq!(leads(&rules, Map::ServiceIps, Some("10.96.0.1")), CLUSTER);
    for external in ["192.0.2.9", "203.0.113.5"] {
        assert_eq!(leads(&rules, Map::ServiceIps, Some(external)), EXTERNAL);
        assert_eq!(leads(&rules, Map::NoEndpointIps, Some(external)), "");
    }
    assert_eq!(leads(&rules, Map::NodePorts, None), EXTERNAL);
    assert_eq!(
        rules.chains[EXTERNAL],
        [Rule::new().mark(MASQUERADE).goto(CLUSTER)]
    );
    let both = ["10.244.0.2:8080", "10.244.1.2:8080"].map(|one| one.parse().unwrap());
    assert_eq!(rules.chains[CLUSTER], spread(Rule::new(), 6, &both, false));
    let first = Rule::new().is(Field::Protocol, 6_u8).dnat(both[0]);
    assert_eq!(rules.chains[CLUSTER][1..], [first]);
    // Only the local endpoint needs hairpin masquerading.
    let pair = |ip: &str| {
        let ip: IpAddr = ip.parse().unwrap();
        Entry {
            map: Map::Hairpins,
            key: (ip, ip).into(),
        }
    };
    assert!(rules.entries.contains_key(&pair("10.244.0.2")));
    assert!(!rules.entries.contains_key(&pair("10.244.1.2")));
}

#[test]
fn without_endpoints_clients_are_refused() {
    let rules = rules_with(&json!({}), &[]);
    for ip in ["10.96.0.1", "192.0.2.9", "203.0.113.5"] {
        assert_eq!(leads(&rules, Map::NoEndpointIps, Some(ip)), REJECT);
        assert_eq!(leads(&rules, Map::ServiceIps, Some(ip)), "");
    }
    assert_eq!(leads(&rules, Map::NoEndpointPorts, None), REJECT);
    assert!(rules.chains.is_empty());
}

#[test]
fn local_traffic_from_outside_stays_on_the_node() {
    let local = json!({"externalTrafficPolicy": "Local"});
    let rules = rules_with(&local, &[("10.244.0.2", "here"), ("10.244.1.2", "there")]);
    assert_eq!(leads(&rules, Map::ServiceIps, Some("10.96.0.1")), CLUSTER);
    assert_eq!(leads(&rules, Map::NodePorts, None), EXTERNAL);
    let target = "10.244.0.2:8080".parse().unwrap();
    assert_eq!(
        rules.chains[LOCAL],
        spread(Rule::new(), 6, &[target], false)
    );
    let chain = &rules.chains[EXTERNAL];
    assert_eq!(chain.len(), 3);
    assert_eq!(chain[2], Rule::new().goto(LOCAL));
    // Without a local endpoint external traffic is dropped, but not that of pods and the node.
    let rules = rules_with(&local, &[("10.244.1.2", "there")]);
    assert_eq!(rules.chains[EXTERNAL].len(), 2);
    assert!(!rules.chains.contains_key(LOCAL));
    assert_eq!(leads(&rules, Map::NoEndpointPorts, None), DROP);
    assert_eq!(leads(&rules, Map::NoEndpointIps, Some("203.0.113.5")), DROP);
    assert_eq!(leads(&rules, Map::NoEndpointIps, Some("10.96.0.1")), "");
}

#[test]
fn local_traffic_within_the_cluster_stays_on_the_node() {
    let local = json!({"internalTrafficPolicy": "Local"});
    let rules = rules_with(&local, &[("10.244.0.2", "here"), ("10.244.1.2", "there")]);
    assert_eq!(leads(&rules, Map::ServiceIps, Some("10.96.0.1")), LOCAL);
    assert_eq!(leads(&rules, Map::NodePorts, None), EXTERNAL);
    let rules = rules_with(&local, &[("10.244.1.2", "there")]);
    assert_eq!(leads(&rules, Map::ServiceIps, Some("10.96.0.1")), "");
    assert_eq!(leads(&rules, Map::NoEndpointIps, Some("10.96.0.1")), DROP);
}

#[test]
fn source_ranges_restrict_load_balancers() {
    let ranges = json!({"loadBalancerSourceRanges": ["198.51.100.0/24", "fd01::/16"]});
    let rules = rules_with(&ranges, &[("10.244.0.2", "here")]);
    let chain = "firewall-default/web/tcp/http";
    assert_eq!(leads(&rules, Map::FirewallIps, Some("203.0.113.5")), chain);
    assert_eq!(leads(&rules, Map::FirewallIps, Some("192.0.2.9")), "");
    let range = "198.51.100.0/24".parse().unwrap();
    assert_eq!(
        rules.chains[chain],
        [Rule::new().from(&range).return_(), Rule::new().drop()]
    );
}

#[test]
fn source_ranges_cover_the_node_port_unless_the_balancer_is_outside() {
    let fields = json!({"f:status": {"f:loadBalancer": {"f:ingress": {}}}});
    let address = json!([{"ip": "192.0.2.1"}]);
    for (class, manager, ingress, is_covered) in [
        (None, "pintle-load-balancer", &address, true),
        (None, "kubectl", &json!([]), true),
        (None, "cloud", &address, false),
        (None, "cloud", &json!([{"hostname": "lb.example"}]), false),
        (Some("example.com/other"), "kubectl", &json!([]), false),
    ] {
        let object = json!({
            "metadata": {"managedFields": [{"manager": manager, "fieldsV1": fields}]},
            "spec": {"type": "LoadBalancer", "clusterIP": "10.96.0.1", "loadBalancerClass": class, "ports": [{"port": 80, "nodePort": 30080}]},
            "status": {"loadBalancer": {"ingress": ingress}},
        });
        let (mut by_field, mut by_annotation) = (object.clone(), object);
        by_field["spec"]["loadBalancerSourceRanges"] = json!(["198.51.100.0/24"]);
        by_annotation["metadata"]["annotations"] = json!({"service.beta.kubernetes.io/load-balancer-source-ranges": "198.51.100.0/24, fd01::/16"});
        for object in [by_field, by_annotation] {
            let service = Service::of(serde_json::from_value(object.clone()).unwrap());
            let rules = service_rules("default/web", &service, [], &Settings::default(), false);
            let chain = leads(&rules, Map::FirewallPorts, None);
            assert_eq!(chain.starts_with("firewall-"), is_covered, "{object}");
        }
    }
}

#[test]
fn a_port_without_endpoints_is_not_left_to_a_host_port() {
    let mut service = service(&json!({}));
    service.contested = [(6, 80), (6, 30080)].into();
    let rules = service_rules("default/web", &service, [], &Settings::default(), false);
    assert_eq!(leads(&rules, Map::FirewallPorts, None), DROP);
    assert_eq!(leads(&rules, Map::FirewallIps, Some("203.0.113.5")), DROP);
}

#[test]
fn session_affinity_keeps_a_clients_endpoint() {
    let sticky = json!({
        "sessionAffinity": "ClientIP",
        "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 60}},
    });
    let rules = rules_with(&sticky, &[("10.244.0.2", "here"), ("10.244.1.2", "there")]);
    let endpoint = "default/web/tcp/http/10.244.0.2/8080";
    let clients = format!("affinity-60-{endpoint}");
    let chain = &rules.chains[CLUSTER];
    assert_eq!(chain.len(), 4);
    let known = Rule::new().is_in(&[Field::Ip4Source], &*clients);
    assert_eq!(chain[0], known.goto(format!("endpoint-{endpoint}")));
    assert_eq!(chain[3], Rule::new().goto(format!("endpoint-{endpoint}")));
    assert_eq!(rules.chains.len(), 4);
    let set = Set::new(&clients, &[Type::Ip4]).dynamic(Duration::from_secs(60));
    assert_eq!(rules.dynamic_sets[&clients], set);
    assert_eq!(rules.dynamic_sets.len(), 2);
}

#[test]
fn each_ip_family_has_its_own_rules() {
    let settings = Settings::default();
    let service = service(&json!({}));
    let six = endpoints(&[("fd00:1::2", "here"), ("10.244.0.2", "here")]);
    let rules = service_rules("default/web", &service, [&six], &settings, true);
    assert_eq!(leads(&rules, Map::ServiceIps, Some("fd00::1")), CLUSTER);
    assert_eq!(leads(&rules, Map::ServiceIps, Some("10.96.0.1")), "");
    let target = "[fd00:1::2]:8080".parse().unwrap();
    assert_eq!(
        rules.chains[CLUSTER],
        spread(Rule::new(), 6, &[target], true)
    );
    let headless = self::service(&json!({"clusterIP": "None"}));
    assert_eq!(
        service_rules("default/web", &headless, [&six], &settings, true),
        ServiceRules::default()
    );
}

#[test]
fn a_source_range_with_leading_zeros_restricts_too() {
    let spec = json!({"clusterIP": "10.96.0.9", "loadBalancerSourceRanges": [" 010.0.0.0/8"]});
    let service =
        Service::of(serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap());
    assert_eq!(service.source_ranges[0].to_string(), "10.0.0.0/8");
}

//! Random objects under a few names, with the fields that roles read and those that the feed drops.

use rand::Rng as _;
use rand::rngs::StdRng;
use serde_json::{Value, json};

/// The names of the Namespaces.
pub const NAMESPACES: [&str; 2] = ["default", "shop"];
/// The names of the Services in each.
pub const SERVICES: [&str; 2] = ["db", "web"];
/// The names of the Nodes.
pub const NODES: [&str; 4] = ["one", "two", "three", "four"];
const ZONES: [&str; 2] = ["east", "west"];

pub(crate) fn random(rng: &mut StdRng) -> Value {
    let mut object = match rng.random_range(0..10) {
        0 => json!({"kind": "Namespace", "metadata": {"name": pick(rng, &NAMESPACES)}}),
        1..3 => service(rng),
        3..7 => slice(rng),
        _ => node(rng),
    };
    let metadata = &mut object["metadata"];
    metadata["uid"] = pick(rng, &["first", "first", "second"]).into();
    metadata["creationTimestamp"] = time(rng).into();
    metadata["generation"] = rng.random_range(1..9).into();
    object
}

pub(crate) fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    choices[rng.random_range(0..choices.len())]
}

fn service(rng: &mut StdRng) -> Value {
    let host = rng.random_range(20..30);
    let cluster_ips = match rng.random_range(0..4) {
        0 => json!(["None"]),
        1 => json!([format!("10.96.0.{host}")]),
        _ => json!([format!("10.96.0.{host}"), format!("fd00:96::{host}")]),
    };
    let label = pick(
        rng,
        &[
            "app",
            "tier",
            "team",
            "service.kubernetes.io/service-proxy-name",
        ],
    );
    let balancer = json!({
        "manager": pick(rng, &["pintle-load-balancer", "other"]),
        "fieldsV1": {"f:status": {"f:loadBalancer": {"f:ingress": {}}}},
    });
    let ingress =
        json!({"ip": format!("203.0.113.{host}"), "ipMode": pick(rng, &["VIP", "Proxy"])});
    json!({
        "kind": "Service",
        "metadata": {
            "namespace": pick(rng, &NAMESPACES),
            "name": pick(rng, &SERVICES),
            "labels": {label: "x"},
            "managedFields": [{"manager": "kubectl", "fieldsV1": {"f:spec": {}}}, balancer],
        },
        "spec": {
            "type": pick(rng, &["ClusterIP", "NodePort", "LoadBalancer", "LoadBalancer", "ExternalName"]),
            "clusterIP": cluster_ips[0],
            "clusterIPs": cluster_ips,
            "externalName": "db.example",
            "externalIPs": pick(rng, &[None, Some(["198.51.100.7"])]),
            "loadBalancerIP": pick(rng, &[None, Some("203.0.113.20")]),
            "loadBalancerSourceRanges": pick(rng, &[None, Some(["192.0.2.0/24"])]),
            "externalTrafficPolicy": pick(rng, &["Cluster", "Local"]),
            "internalTrafficPolicy": pick(rng, &["Cluster", "Local"]),
            "healthCheckNodePort": 31000 + host,
            "sessionAffinity": pick(rng, &["None", "ClientIP"]),
            "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": host}},
            "selector": {"app": "x"},
            "ports": [
                {"name": "http", "port": 80, "nodePort": 30000 + host},
                {"name": "log", "port": 514, "protocol": "UDP"},
            ],
        },
        "status": {"loadBalancer": {"ingress": [ingress]}},
    })
}

fn slice(rng: &mut StdRng) -> Value {
    let service = pick(rng, &SERVICES);
    let (suffix, family, prefix) = pick(
        rng,
        &[
            ("a", "IPv4", "10.244.0."),
            ("b", "IPv4", "10.244.0."),
            ("c", "IPv6", "fd00:244::"),
        ],
    );
    let endpoints: Vec<Value> = (0..rng.random_range(0..5))
        .map(|_| endpoint(rng, prefix))
        .collect();
    json!({
        "kind": "EndpointSlice",
        "metadata": {
            "namespace": pick(rng, &NAMESPACES),
            "name": format!("{service}-{suffix}"),
            "labels": {"kubernetes.io/service-name": service},
            "annotations": {"endpoints.kubernetes.io/last-change-trigger-time": time(rng)},
            "ownerReferences": [{"apiVersion": "v1", "kind": "Service", "name": service, "uid": "first"}],
        },
        "addressType": family,
        "ports": [
            {"name": "http", "port": pick(rng, &[8080, 8081])},
            {"name": "log", "port": 514, "protocol": "UDP"},
        ],
        "endpoints": endpoints,
    })
}

fn endpoint(rng: &mut StdRng, prefix: &str) -> Value {
    let mut usually = |value: bool| {
        pick(
            rng,
            &[Some(value), Some(value), Some(value), Some(!value), None],
        )
    };
    let conditions =
        json!({"ready": usually(true), "serving": usually(true), "terminating": usually(false)});
    let hints = json!({"forZones": [{"name": pick(rng, &ZONES)}], "forNodes": [{"name": pick(rng, &NODES)}]});
    json!({
        "addresses": [format!("{prefix}{}", rng.random_range(2..9))],
        "conditions": conditions,
        "hostname": pick(rng, &[None, Some("primary")]),
        "nodeName": pick(rng, &NODES),
        "zone": pick(rng, &ZONES),
        "hints": rng.random_bool(0.8).then_some(hints),
        "targetRef": {"kind": "Pod", "name": "pod"},
    })
}

/// Its pod CIDRs, address and key often collide with another's, so that age and role matter.
fn node(rng: &mut StdRng) -> Value {
    let subnet = rng.random_range(0..6);
    let address = format!("192.0.2.{}", rng.random_range(1..20));
    let role = pick(rng, &["worker", "node-role.kubernetes.io/control-plane"]);
    let ready = json!({
        "type": "Ready",
        "status": pick(rng, &["True", "Unknown"]),
        "reason": "Reported",
        "lastHeartbeatTime": time(rng),
    });
    json!({
        "kind": "Node",
        "metadata": {
            "name": pick(rng, &NODES),
            "labels": {"topology.kubernetes.io/zone": pick(rng, &ZONES), role: ""},
            "annotations": {
                "pintle.io/wireguard-public-key": format!("{}{}=", rng.random_range(0..9), "A".repeat(42)),
                "pintle.io/wireguard-port": pick(rng, &["51000", "51001"]),
                "pintle.io/trusted-addresses": pick(rng, &[address.as_str(), "192.0.2.99"]),
                "pintle.io/local-volumes": "{}",
                "example.com/seen": time(rng),
            },
        },
        "spec": {"podCIDRs": [format!("10.244.{subnet}.0/24"), format!("fd00:244:{subnet}::/64")]},
        "status": {
            "addresses": [
                {"type": "InternalIP", "address": address},
                {"type": "ExternalIP", "address": format!("198.51.100.{subnet}")},
            ],
            "conditions": [ready],
            "capacity": {"pods": "110"},
            "images": [{"names": ["image"]}],
        },
    })
}

fn time(rng: &mut StdRng) -> String {
    format!("2026-01-01T00:00:{:02}Z", rng.random_range(0..60))
}

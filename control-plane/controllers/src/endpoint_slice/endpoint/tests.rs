use serde_json::{Value, json};

use super::*;

fn pod(ready: &str, more: &[(&str, Value)]) -> Arc<PodSummary> {
    let mut pod = json!({
        "metadata": {"name": "p", "namespace": "n", "uid": "u"},
        "spec": {"nodeName": "node", "hostname": "h", "subdomain": "s",
                 "containers": [{"name": "c", "ports": [{"name": "web", "containerPort": 8080}]}]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": ready}],
                   "podIPs": [{"ip": "10.0.0.1"}, {"ip": "fd00::1"}]},
    });
    for (pointer, value) in more {
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        pod.pointer_mut(parent).unwrap()[key] = value.clone();
    }
    Arc::new(PodSummary::from_json(&pod))
}

fn service(more: Value) -> Service {
    let mut service = json!({"metadata": {"name": "s", "namespace": "n", "uid": "x", "labels": {"l": "1"}},
        "spec": {"clusterIP": "10.96.0.1", "selector": {"a": "b"}, "ports": [
            {"name": "http", "port": 80, "targetPort": "web"}, {"name": "other", "port": 81}]}});
    service["spec"]
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    serde_json::from_value(service).unwrap()
}

fn node(_: &str) -> Option<Arc<Node>> {
    let node = json!({"metadata": {"name": "node", "labels": {ZONE: "z"}}});
    Some(Arc::new(serde_json::from_value(node).unwrap()))
}

#[test]
fn an_endpoint_has_address_ports_node_zone_and_hostname() {
    let wanted = wanted(&service(json!({})), &[pod("True", &[])], node, "IPv4");
    assert_eq!(wanted.len(), 1);
    assert_eq!(
        serde_json::to_value(&wanted[0].ports).unwrap(),
        json!([{"name": "http", "port": 8080, "protocol": "TCP"}, {"name": "other", "port": 81, "protocol": "TCP"}])
    );
    assert_eq!(
        serde_json::to_value(&wanted[0].endpoints).unwrap(),
        json!([{"addresses": ["10.0.0.1"], "conditions": {"ready": true, "serving": true, "terminating": false},
                "hostname": "h", "nodeName": "node", "zone": "z",
                "targetRef": {"kind": "Pod", "name": "p", "namespace": "n", "uid": "u"}}])
    );
}

#[test]
fn conditions_follow_the_pod_and_the_service() {
    let deleted = ("/metadata/deletionTimestamp", json!("2026-01-01T00:00:00Z"));
    let all = json!({"publishNotReadyAddresses": true});
    for (pod, more, expected) in [
        (pod("False", &[]), json!({}), Some([false, false, false])),
        (pod("False", &[]), all.clone(), Some([true, false, false])),
        (
            pod("True", std::slice::from_ref(&deleted)),
            json!({}),
            Some([false, true, true]),
        ),
        (
            pod("True", &[("/status/phase", json!("Failed"))]),
            all.clone(),
            None,
        ),
        (pod("True", &[("/status/podIPs", json!([]))]), all, None),
    ] {
        let wanted = wanted(&service(more), &[pod], node, "IPv6");
        let actual = wanted
            .first()
            .and_then(|wanted| wanted.endpoints[0].conditions.clone());
        let actual = actual.map(|it| [it.ready, it.serving, it.terminating].map(Option::unwrap));
        assert_eq!(actual, expected);
    }
}

#[test]
fn traffic_distribution_sets_hints() {
    for (distribution, expected) in [
        ("PreferSameZone", json!({"forZones": [{"name": "z"}]})),
        (
            "PreferSameNode",
            json!({"forZones": [{"name": "z"}], "forNodes": [{"name": "node"}]}),
        ),
    ] {
        let service = service(json!({"trafficDistribution": distribution}));
        let wanted = wanted(&service, &[pod("True", &[])], node, "IPv4");
        assert_eq!(
            serde_json::to_value(&wanted[0].endpoints[0].hints).unwrap(),
            expected
        );
    }
}

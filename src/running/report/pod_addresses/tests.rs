use serde_json::json;

use super::*;

fn pod(name: &str, node: &str) -> Value {
    json!({
        "metadata": {"namespace": "shop", "name": name},
        "spec": {"nodeName": node, "hostNetwork": false},
        "status": {"phase": "Running", "podIPs": [{"ip": "10.88.0.2"}], "conditions": [{"type": "Ready", "status": "True"}]},
    })
}

fn beside_a_pod_of_node_a(other: Value) -> Vec<String> {
    let mut users = Users::default();
    users.add(&[pod("web", "a"), other]);
    users.problems(|node| node != "removed")
}

#[test]
fn an_address_is_a_problem_while_two_pods_may_use_it() {
    let problems = beside_a_pod_of_node_a(pod("db", "b"));
    let start = "the pods shop/web on a and shop/db on b have the same address 10.88.0.2";
    assert!(problems[0].starts_with(start), "{problems:?}");
    for (node, pointer, value, count) in [
        ("a", "/status/phase", json!("Running"), 1),
        ("a", "/status/conditions", json!([]), 0),
        ("b", "/status/conditions", json!([]), 1),
        ("b", "/status/phase", json!("Succeeded"), 0),
        ("b", "/spec/hostNetwork", json!(true), 0),
        ("b", "/status/podIPs/0/ip", json!("10.88.0.3"), 0),
        ("removed", "/status/phase", json!("Running"), 0),
    ] {
        let mut other = pod("db", node);
        *other.pointer_mut(pointer).unwrap() = value;
        assert_eq!(
            beside_a_pod_of_node_a(other).len(),
            count,
            "{node} {pointer}"
        );
    }
}

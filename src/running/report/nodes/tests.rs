use serde_json::json;

use super::*;

fn node(name: &str, report: &Value) -> NodeState {
    NodeState::of(&json!({
        "metadata": {"name": name, "annotations": {"pintle.io/local-volumes": report.to_string()}},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    }))
}

fn volume(node: &str, claim: &str, phase: &str) -> Value {
    let annotations =
        json!({"pv.kubernetes.io/provisioned-by": "pintle.io/local", "pintle.io/node": node});
    json!({
        "metadata": {"name": format!("pvc-{claim}"), "annotations": annotations},
        "spec": {"claimRef": {"namespace": "shop", "name": claim}},
        "status": {"phase": phase},
    })
}

#[test]
fn a_ready_node_has_the_problems_of_its_volumes() {
    let mut report = json!({"directory": "/v", "capacity": 1, "volumes": {}});
    assert_eq!(node("a", &report).problems().count(), 0);
    report["problems"] = json!({"pvc-1": "it is missing"});
    assert_eq!(
        Vec::from_iter(node("a", &report).problems()),
        ["node a: volume pvc-1: it is missing"]
    );
}

#[test]
fn a_missing_node_is_a_problem_while_claims_are_bound_to_it() {
    let volumes = vec![
        volume("a", "cache", "Bound"),
        volume("b", "db", "Bound"),
        volume("b", "files", "Bound"),
        volume("b", "photos", "Bound"),
        volume("c", "old", "Released"),
    ];
    let problems = missing(&[node("a", &Value::Null)], volumes, &["shop/photos"]);
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].starts_with("node b is not registered"));
    assert!(problems[0].ends_with("shop/db, shop/files"));
}

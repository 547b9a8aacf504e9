use serde_json::{Value, json};

use super::*;

fn pod(name: &str, node: &str, phase: &str, more: Value) -> Arc<PodSummary> {
    let mut pod = json!({
        "metadata": {"name": name, "creationTimestamp": format!("2026-01-01T00:00:0{}Z", name.len())},
        "spec": {"nodeName": node, "containers": []},
        "status": {"phase": phase},
    });
    for (key, value) in more.as_object().unwrap() {
        pod["metadata"][key] = value.clone();
    }
    Arc::new(PodSummary::from_json(&pod))
}

#[test]
fn orphaned_stuck_and_excess_pods_are_collected() {
    let deleted = json!({"deletionTimestamp": "2026-01-01T00:00:00Z"});
    let all = [
        pod("a", "gone", "Running", json!({})),
        pod("aa", "there", "Running", json!({})),
        pod("b", "there", "Running", deleted.clone()),
        pod("c", "out", "Running", deleted.clone()),
        pod("d", "", "Pending", deleted),
        pod("fff", "there", "Succeeded", json!({})),
        pod("ff", "there", "Succeeded", json!({})),
        pod("f", "there", "Failed", json!({})),
    ];
    let node = |name: &str| {
        let taints = json!([{"key": OUT_OF_SERVICE, "effect": "NoExecute"}]);
        let taints = if name == "out" { taints } else { json!([]) };
        let ready = if name == "out" { "Unknown" } else { "True" };
        let node = json!({"metadata": {}, "spec": {"taints": taints},
                          "status": {"conditions": [{"type": "Ready", "status": ready}]}});
        Some(Arc::new(serde_json::from_value(node).unwrap()))
    };
    let to_delete = collectable(&all, node, &HashSet::from(["gone"]), 1);
    let shown: Vec<_> = to_delete
        .iter()
        .map(|(pod, cause)| (pod.name.clone(), *cause))
        .collect();
    let collectable = |name: &str| (name.to_owned(), Cause::Obsolete);
    let expected = [
        collectable("c"),
        collectable("d"),
        collectable("f"),
        collectable("ff"),
    ];
    assert_eq!(shown[0], ("a".to_owned(), Cause::Orphaned));
    assert_eq!(shown[1..], expected);
}

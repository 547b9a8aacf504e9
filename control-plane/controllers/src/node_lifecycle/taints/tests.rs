use serde_json::{Value, json};

use super::*;

fn node(ready: &str, more: Value) -> Node {
    let mut node = json!({
        "metadata": {"name": "n"},
        "spec": {"taints": []},
        "status": {"conditions": [{"type": "Ready", "status": ready}]},
    });
    node["spec"]
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    serde_json::from_value(node).unwrap()
}

fn shown(taints: Option<Vec<Taint>>) -> Vec<String> {
    let show = |taint: Taint| {
        format!(
            "{}:{}",
            taint.key.replace("node.kubernetes.io/", ""),
            taint.effect
        )
    };
    taints.into_iter().flatten().map(show).collect()
}

#[test]
fn conditions_become_taints_and_other_taints_stay() {
    let now = Timestamp::UNIX_EPOCH;
    assert_eq!(by_conditions(&node("True", json!({})), now), None);
    let own = json!({"taints": [{"key": "own", "effect": "NoSchedule"},
                                {"key": NOT_READY, "effect": "NoSchedule"},
                                {"key": UNREACHABLE, "effect": "NoExecute"}]});
    let ready = by_conditions(&node("True", own.clone()), now);
    assert_eq!(shown(ready), ["own:NoSchedule"]);
    let lost = by_conditions(&node("Unknown", own), now);
    assert_eq!(
        shown(lost),
        [
            "own:NoSchedule",
            "unreachable:NoExecute",
            "unreachable:NoSchedule"
        ]
    );
    let cordoned = by_conditions(&node("True", json!({"unschedulable": true})), now);
    assert_eq!(shown(cordoned), ["unschedulable:NoSchedule"]);
}

#[test]
fn not_ready_and_unreachable_taints_exclude_each_other() {
    let now = Timestamp::UNIX_EPOCH;
    let mut lost = node("Unknown", json!({}));
    assert!(!has_no_execute(&lost));
    let taints = with_no_execute(&lost, now);
    assert_eq!(shown(taints.clone()), ["unreachable:NoExecute"]);
    lost.spec.as_mut().unwrap().taints = taints;
    assert_eq!(with_no_execute(&lost, now), None);
    assert_eq!(without_no_execute(&lost), Some(Vec::new()));
    lost.status.as_mut().unwrap().conditions.as_mut().unwrap()[0].status = "False".to_owned();
    assert_eq!(shown(with_no_execute(&lost, now)), ["not-ready:NoExecute"]);
}

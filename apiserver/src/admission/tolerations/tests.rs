use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, creates_pod};

fn after(tolerations: Value) -> Value {
    let pod = json!({"spec": {"tolerations": tolerations}});
    let plugin = DefaultTolerationSeconds::default();
    let admitted = creates_pod().admit(&plugin, pod, &Cluster::default());
    admitted.unwrap()["spec"]["tolerations"].take()
}

fn ours(key: &str) -> Value {
    json!({
        "key": format!("node.kubernetes.io/{key}"),
        "operator": "Exists",
        "effect": "NoExecute",
        "tolerationSeconds": 300,
    })
}

#[test]
fn adds_five_minute_tolerations_unless_present() {
    assert_eq!(
        after(json!([])),
        json!([ours("not-ready"), ours("unreachable")])
    );
    let own = json!({"key": "node.kubernetes.io/not-ready", "operator": "Exists"});
    assert_eq!(after(json!([own])), json!([own, ours("unreachable")]));
    let all = json!([{"operator": "Exists"}]);
    assert_eq!(after(all.clone()), all);
}

#[test]
fn ignores_tolerations_of_other_effects() {
    let own = json!({"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"});
    let expected = json!([own, ours("not-ready"), ours("unreachable")]);
    assert_eq!(after(json!([own])), expected);
}

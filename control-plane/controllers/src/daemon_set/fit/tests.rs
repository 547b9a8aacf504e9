use serde_json::json;

use super::*;

#[test]
fn daemon_pods_tolerate_node_conditions_but_not_other_taints() {
    let spec = |more: serde_json::Value| -> PodSpec {
        let mut spec = json!({"containers": []});
        spec.as_object_mut()
            .unwrap()
            .extend(more.as_object().unwrap().clone());
        serde_json::from_value(spec).unwrap()
    };
    let node = |taints: serde_json::Value| -> Node {
        let node =
            json!({"metadata": {"name": "n", "labels": {"a": "b"}}, "spec": {"taints": taints}});
        serde_json::from_value(node).unwrap()
    };
    let taint = |key: &str, effect: &str| json!([{"key": key, "effect": effect}]);
    for (more, taints, expected) in [
        (json!({}), json!([]), Fit::Runs),
        (
            json!({}),
            taint("node.kubernetes.io/unreachable", "NoExecute"),
            Fit::Runs,
        ),
        (
            json!({}),
            taint("node.kubernetes.io/unschedulable", "NoSchedule"),
            Fit::Runs,
        ),
        (json!({}), taint(NO_NETWORK, "NoSchedule"), Fit::Stays),
        (
            json!({"hostNetwork": true}),
            taint(NO_NETWORK, "NoSchedule"),
            Fit::Runs,
        ),
        (json!({}), taint("own", "NoSchedule"), Fit::Stays),
        (json!({}), taint("own", "NoExecute"), Fit::Not),
        (json!({"nodeSelector": {"a": "c"}}), json!([]), Fit::Not),
        (json!({"nodeName": "other"}), json!([]), Fit::Not),
    ] {
        assert_eq!(
            fit(&spec(more.clone()), &node(taints.clone())),
            expected,
            "{more} {taints}"
        );
    }
}

use serde_json::json;

use super::*;

#[test]
fn pods_use_claims_while_they_are_on_a_node() {
    let volumes = json!([{"name": "a", "persistentVolumeClaim": {"claimName": "data"}},
                         {"name": "b", "ephemeral": {}}, {"name": "c", "emptyDir": {}}]);
    for (node, phase, expected) in [
        ("", "Pending", vec![]),
        ("n", "Running", vec!["data", "p-b"]),
        ("n", "Succeeded", vec!["data"]),
    ] {
        let pod = json!({"metadata": {"name": "p"}, "status": {"phase": phase},
                         "spec": {"nodeName": node, "containers": [], "volumes": volumes}});
        let pod: Pod = serde_json::from_value(pod).unwrap();
        assert_eq!(claims(&pod), expected, "{node} {phase}");
    }
}

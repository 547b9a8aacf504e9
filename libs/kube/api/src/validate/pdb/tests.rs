use serde_json::json;

use super::*;

#[test]
fn budgets() {
    let object = json!({"spec": {"minAvailable": "101%", "maxUnavailable": -1, "unhealthyPodEvictionPolicy": "x"}});
    let found: Vec<String> = check(&object).iter().map(ToString::to_string).collect();
    assert!(found[0].starts_with("spec: Invalid value: {"));
    assert_eq!(
        found[1..],
        [
            "spec.minAvailable: Invalid value: \"101%\": must not be greater than 100%",
            "spec.maxUnavailable: Invalid value: -1: must be greater than or equal to 0",
            "spec.unhealthyPodEvictionPolicy: Unsupported value: \"x\": supported values: \"AlwaysAllow\", \"IfHealthyBudget\"",
        ]
    );
    assert_eq!(check(&json!({"spec": {"minAvailable": "50%"}})), []);
    assert_eq!(status(&json!({"status": {"expectedPods": -1}})).len(), 1);
}

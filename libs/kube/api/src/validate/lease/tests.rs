use serde_json::json;

use super::*;

#[test]
fn leases() {
    let object = json!({"spec": {"leaseDurationSeconds": 0, "leaseTransitions": -1, "preferredHolder": "a"}});
    let found: Vec<String> = check(&object).iter().map(ToString::to_string).collect();
    assert_eq!(
        found,
        [
            "spec.leaseDurationSeconds: Invalid value: 0: must be greater than 0",
            "spec.leaseTransitions: Invalid value: -1: must be greater than or equal to 0",
            "spec.preferredHolder: Forbidden: may only be specified if `strategy` is defined",
        ]
    );
    let object = json!({"spec": {"strategy": "x", "leaseDurationSeconds": 1}});
    assert_eq!(
        check(&object)[0].to_string(),
        "spec.strategy.strategy: Unsupported value: \"x\": supported values: \"OldestEmulationVersion\""
    );
}

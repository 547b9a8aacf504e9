use serde_json::json;

use super::*;

#[test]
fn indexes() {
    assert_eq!(count_indexes("1,3-5", 6), Ok(4));
    assert_eq!(count_indexes("", 6), Ok(0));
    assert_eq!(
        count_indexes("6", 6).unwrap_err().to_string(),
        "too large index: \"6\""
    );
    assert_eq!(
        count_indexes("2,1", 6).unwrap_err().to_string(),
        "non-increasing order, previous: 2, current: 1"
    );
}

#[test]
fn failures() {
    let spec = json!({"podFailurePolicy": {"rules": [
        {"action": "FailIndex", "onExitCodes": {"operator": "In", "values": [2, 0]}}, {},
    ]}});
    let mut errors = Vec::new();
    failure(&spec, &Path::new("p"), &mut errors);
    let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    assert_eq!(
        errors,
        [
            "p.rules[0].action: Invalid value: \"FailIndex\": requires the backoffLimitPerIndex to be set",
            "p.rules[0].onExitCodes.values[1]: Invalid value: 0: must not be 0 for the In operator",
            "p.rules[0].onExitCodes.values: Invalid value: [2,0]: must be ordered",
            "p.rules[1].action: Required value: valid values: [\"Count\" \"FailIndex\" \"FailJob\" \"Ignore\"]",
            "p.rules[1]: Invalid value: specifying one of OnExitCodes and OnPodConditions is required",
        ]
    );
}

#[test]
fn successes() {
    let spec = json!({"completions": 3, "successPolicy": {"rules": [{}, {"succeededCount": 4, "succeededIndexes": "0-1"}]}});
    let mut errors = Vec::new();
    success(&spec, &Path::new("p"), &mut errors);
    let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    assert_eq!(
        errors,
        [
            "p.rules[0]: Required value: at least one of succeededCount or succeededIndexes must be specified",
            "p.rules[1].succeededCount: Invalid value: 4: must be less than or equal to 3 (the number of specified completions)",
            "p.rules[1].succeededCount: Invalid value: 4: must be less than or equal to 2 (the number of indexes in the specified succeededIndexes field)",
        ]
    );
}

use serde_json::json;

use super::*;

#[test]
fn the_first_matching_rule_decides() {
    let spec: JobSpec = serde_json::from_value(json!({"template": {}, "podFailurePolicy": {"rules": [
        {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]},
        {"action": "FailJob", "onExitCodes": {"containerName": "main", "operator": "In", "values": [42]}},
        {"action": "FailIndex", "onExitCodes": {"operator": "NotIn", "values": [1]}},
    ]}}))
    .unwrap();
    let pod = |name: &str, code: i32, disrupted: bool| -> PodSummary {
        let conditions = if disrupted {
            json!([{"type": "DisruptionTarget", "status": "True"}])
        } else {
            json!([])
        };
        PodSummary::from_json(&json!({
            "metadata": {"name": "p", "namespace": "n"},
            "status": {"phase": "Failed", "conditions": conditions, "containerStatuses": [
                {"name": name, "image": "", "imageID": "", "ready": false, "restartCount": 0,
                 "state": {"terminated": {"exitCode": code}}}]},
        }))
    };
    let message =
        "Container main for pod n/p failed with exit code 42 matching FailJob rule at index 1";
    for (pod, expected) in [
        (pod("main", 42, true), Failure::Ignored),
        (
            pod("main", 42, false),
            Failure::FailsJob(message.to_owned()),
        ),
        (pod("other", 42, false), Failure::FailsIndex),
        (pod("main", 1, false), Failure::Counts),
    ] {
        assert_eq!(evaluate(&spec, &pod), expected);
    }
}

#[test]
fn a_success_policy_can_be_met_by_some_indexes() {
    let spec = |rule: serde_json::Value| -> JobSpec {
        let policy = json!({"rules": [rule]});
        serde_json::from_value(json!({"template": {}, "completions": 10, "successPolicy": policy}))
            .unwrap()
    };
    let succeeded = Indexes::parse("0-2", 10);
    for (rule, expected) in [
        (json!({"succeededIndexes": "0,2"}), true),
        (json!({"succeededIndexes": "0,5"}), false),
        (
            json!({"succeededIndexes": "0,5", "succeededCount": 1}),
            true,
        ),
        (json!({"succeededCount": 3}), true),
        (json!({"succeededCount": 4}), false),
    ] {
        assert_eq!(
            match_success_policy(&spec(rule.clone()), &succeeded).is_some(),
            expected,
            "{rule}"
        );
    }
}

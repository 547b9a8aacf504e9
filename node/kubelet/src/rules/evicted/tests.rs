use serde_json::{from_value, json};

use super::*;

#[test]
fn node_pressure_replaces_the_condition_of_a_controller_once() {
    let mut status: PodStatus = from_value(json!({
        "reason": "Evicted",
        "message": "The node was low on resource: memory. ",
        "conditions": [{"type": TYPE, "status": "False"}],
    }))
    .unwrap();
    for second in [60, 120] {
        mark_disruption(&Pod::default(), &mut status, Timestamp::constant(second, 0));
    }
    let expected = json!([{
        "type": "DisruptionTarget", "status": "True", "reason": "TerminationByKubelet",
        "message": "The node was low on resource: memory. ", "lastTransitionTime": "1970-01-01T00:01:00Z",
    }]);
    assert_eq!(json!(status.conditions), expected);
}

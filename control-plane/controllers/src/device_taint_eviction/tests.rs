use serde_json::{Value, from_value, json};

use super::status::Counts;
use super::*;

fn taint(effect: &str) -> Value {
    json!({"key": "hot", "value": "very", "effect": effect, "timeAdded": "1970-01-01T00:01:40Z"})
}

fn claim(tolerations: &Value) -> Claim {
    let device = json!({"driver": "d", "pool": "p", "device": "gpu", "tolerations": tolerations});
    from_value(json!({"status": {"allocation": {"devices": {"results": [device]}}}})).unwrap()
}

fn rule(selector: &Value) -> Rule {
    from_value(json!({"spec": {"deviceSelector": selector, "taint": taint(NO_EXECUTE)}})).unwrap()
}

#[test]
fn tolerations_count_from_the_time_of_the_taint() {
    let limited = |seconds: i64| json!({"operator": "Exists", "effect": NO_EXECUTE, "tolerationSeconds": seconds});
    let equal = |value: &str| json!({"key": "hot", "value": value, "effect": NO_EXECUTE});
    for (tolerations, expected) in [
        (json!([]), Some(100)),
        (json!([equal("slightly")]), Some(100)),
        (json!([limited(-5)]), Some(100)),
        (json!([limited(30), limited(7)]), Some(107)),
        (json!([limited(i64::MAX)]), Some(Timestamp::MAX.as_second())),
        (json!([limited(7), equal("very")]), None),
    ] {
        let deadline = rule_deadline(&rule(&json!({})), &claim(&tolerations));
        assert_eq!(deadline.map(|it| it.as_second()), expected, "{tolerations}");
    }
}

#[test]
fn a_rule_needs_a_matching_selector() {
    let evicts = |selector: Value| rule_deadline(&rule(&selector), &claim(&json!([]))).is_some();
    assert!(evicts(json!({"driver": "d", "device": "gpu"})));
    assert!(!evicts(json!({"driver": "d", "pool": "other"})));
    assert!(!evicts(Value::Null));
}

#[test]
fn only_the_latest_generation_of_a_pool_evicts() {
    let slice = |generation: i64, effect: &str| {
        let slice = json!({"metadata": {"name": effect}, "spec": {
            "driver": "d", "pool": {"name": "p", "generation": generation},
            "devices": [{"name": "gpu", "taints": [taint(effect)]}],
        }});
        Some(Arc::new(from_value::<Slice>(slice).unwrap()))
    };
    let mut pools = Pools::default();
    for (old, new, evicts) in [
        (None, slice(1, NO_EXECUTE), true),
        (None, slice(2, "NoSchedule"), false),
        (slice(2, "NoSchedule"), None, true),
        (slice(1, NO_EXECUTE), None, false),
    ] {
        pools.update(&Change {
            key: Key::default(),
            old,
            new,
        });
        assert_eq!(pools.deadline(&claim(&json!([]))).is_some(), evicts);
    }
}

#[test]
fn the_condition_reports_progress() {
    let describe = |pods, evicted| {
        Counts {
            pods,
            evicted,
            namespaces: 1,
            ..Counts::default()
        }
        .describe(NO_EXECUTE)
    };
    assert_eq!(describe(0, 0), ("NotStarted", String::new()));
    assert_eq!(
        describe(2, 0).1,
        "2 pods need to be evicted in 1 namespace."
    );
    assert_eq!(
        describe(0, 1),
        (
            "Completed",
            "1 pod evicted since starting the controller.".to_owned()
        )
    );
}

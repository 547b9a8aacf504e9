use serde_json::{Value, json};

use super::QosClass;
use crate::pod_resources::JsonPod;

fn class(containers: Value) -> &'static str {
    QosClass::of(&JsonPod::from_spec(&json!({"containers": containers}))).name()
}

#[test]
fn classes() {
    let both = json!({"cpu": "1", "memory": "1Gi"});
    assert_eq!(class(json!([{}])), "BestEffort");
    assert_eq!(
        class(json!([{"resources": {"requests": {"cpu": "0"}}}])),
        "BestEffort"
    );
    assert_eq!(
        class(json!([{"resources": {"requests": {"cpu": "1"}}}])),
        "Burstable"
    );
    assert_eq!(
        class(json!([{"resources": {"requests": both, "limits": both}}])),
        "Guaranteed"
    );
    let same = json!({"cpu": "1000m", "memory": "1024Mi"});
    assert_eq!(
        class(json!([{"resources": {"requests": same, "limits": both}}])),
        "Guaranteed"
    );
    assert_eq!(
        class(json!([{"resources": {"requests": both, "limits": both}}, {}])),
        "Burstable"
    );
    assert_eq!(
        class(json!([{"resources": {"limits": {"cpu": "1"}}}])),
        "Burstable"
    );
}

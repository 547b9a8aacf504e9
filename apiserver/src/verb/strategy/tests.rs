use serde_json::json;

use super::*;

#[test]
fn an_object_is_released_by_its_last_finalizer() {
    let mut object = json!({"kind": "ConfigMap", "metadata": {"deletionTimestamp": "2026-01-02T03:04:05Z", "finalizers": ["x"]}});
    assert!(!is_released(&object));
    object["metadata"]["finalizers"] = json!([]);
    assert!(is_released(&object));
    object["metadata"]["deletionGracePeriodSeconds"] = 30.into();
    assert!(!is_released(&object));
    let namespace = json!({"kind": "Namespace", "metadata": {"deletionTimestamp": "2026-01-02T03:04:05Z"}, "spec": {"finalizers": ["kubernetes"]}});
    assert!(!is_released(&namespace));
    let mut custom = namespace;
    custom["apiVersion"] = "example.com/v1".into();
    assert!(is_released(&custom));
}

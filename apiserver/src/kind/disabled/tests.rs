use serde_json::{Value, json};

use super::drop_unused;

#[test]
fn a_feature_is_dropped_unless_the_stored_object_uses_any_of_its_fields() {
    let features: &[&[&str]] = &[&["/a/*/x", "/b/*/y"], &["/c"]];
    let sent = json!({"a": [{"x": 1, "z": 1}], "b": {"key": {"y": 1}}, "c": 1});
    let mut new = sent.clone();
    drop_unused(features, &mut new, &Value::Null);
    assert_eq!(new, json!({"a": [{"z": 1}], "b": {"key": {}}}));
    let mut new = sent;
    drop_unused(features, &mut new, &json!({"b": {"other": {"y": 2}}}));
    assert_eq!(
        new,
        json!({"a": [{"x": 1, "z": 1}], "b": {"key": {"y": 1}}})
    );
}

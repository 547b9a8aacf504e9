//! Conversion of custom resources between CRD versions with the strategy `None`.

use serde_json::Value;

/// Converts an object with the strategy `None`, which changes only `apiVersion`. The caller must then prune it by the
/// target version's schema.
pub fn convert(object: &mut Value, group: &str, version: &str) {
    if let Value::Object(map) = object {
        map.insert("apiVersion".into(), format!("{group}/{version}").into());
    }
}

#[test]
fn only_the_version_changes() {
    let mut object = serde_json::json!({"apiVersion": "g.io/v1", "kind": "K", "spec": {"a": 1}});
    convert(&mut object, "g.io", "v2");
    let expected = serde_json::json!({"apiVersion": "g.io/v2", "kind": "K", "spec": {"a": 1}});
    assert_eq!(object, expected);
}

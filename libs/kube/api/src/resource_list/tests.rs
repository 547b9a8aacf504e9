use serde_json::json;

use super::*;

#[test]
fn equality_ignores_notation() {
    assert!(equal(&json!({"a": "1000m"}), &json!({"a": "1"})));
    assert!(equal(&json!(null), &json!({})));
    assert!(!equal(&json!({"a": "0"}), &json!({})));
}

#[test]
fn max_compares_across_scales() {
    let mut list = from_json(&json!({"a": "1500m", "b": "2", "c": "1n"}));
    max(
        &mut list,
        &from_json(&json!({"a": "1", "b": "2001m", "c": "9E", "d": "0"})),
    );
    assert_eq!(
        to_json(&list),
        json!({"a": "1500m", "b": "2001m", "c": "9E", "d": "0"})
    );
}

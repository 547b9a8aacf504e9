use serde_json::json;

use super::*;

#[test]
fn handlers() {
    let found = check(&json!({"handler": "a.b"}));
    assert_eq!(
        found[0].to_string(),
        "handler: Invalid value: \"a.b\": must not contain dots"
    );
    assert_eq!(check(&json!({}))[0].to_string(), "handler: Required value");
}

use serde_json::{Value, json};

use super::*;

fn error(authorizers: Value) -> String {
    let file = json!({"apiVersion": APISERVER_VERSIONS[0], "kind": "AuthorizationConfiguration", "authorizers": authorizers});
    parse(file.to_string().as_bytes())
        .err()
        .map(|error| error.to_string())
        .unwrap_or_default()
}

#[test]
fn invalid_files_are_rejected() {
    let rbac = json!({"type": "RBAC", "name": "rbac"});
    assert_eq!(error(json!([rbac])), "");
    let webhook = |fields: Value| json!([{"type": "Webhook", "name": "hook", "webhook": fields}]);
    let condition = |source: &str| webhook(json!({"matchConditions": [{"expression": source}]}));
    for (authorizers, expected) in [
        (json!([]), "at least one authorization mode must be defined"),
        (
            json!([rbac, rbac]),
            r#"authorizers[1].type: Duplicate value: "RBAC""#,
        ),
        (
            json!([{"type": "Rbac", "name": "a"}]),
            "type: Unsupported value",
        ),
        (
            json!([{"type": "RBAC", "name": "A"}]),
            "authorizer name is invalid",
        ),
        (
            json!([{"type": "RBAC", "name": "a", "webhook": {}}]),
            "may only be specified when type=Webhook",
        ),
        (webhook(Value::Null), "required when type=Webhook"),
        (webhook(json!({})), "failurePolicy: Required value"),
        (
            webhook(json!({"failurePolicies": "Deny"})),
            "unknown field `failurePolicies`",
        ),
        (
            webhook(json!({"timeout": "31s"})),
            "must be > 0s and <= 30s",
        ),
        (
            webhook(json!({"authorizedTTL": "-1s"})),
            "authorizedTTL: Invalid value",
        ),
        (
            webhook(json!({"connectionInfo": {"kubeConfigFile": "a"}})),
            "must be an absolute path",
        ),
        (
            condition("request.user"),
            "must evaluate to bool but got string",
        ),
        (condition("request.name == ''"), "undefined field 'name'"),
    ] {
        let found = error(authorizers);
        assert!(found.contains(expected), "{found}");
    }
}

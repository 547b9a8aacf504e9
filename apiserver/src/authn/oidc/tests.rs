use serde_json::json;

use super::*;
use crate::authn::config::Configuration;

/// Configures one issuer whose valid configuration is changed at a JSON pointer.
fn configure(pointer: &str, value: Value) -> Result<Oidc, ConfigError> {
    let mut issuer = json!({
        "issuer": {"url": "https://id.example", "audiences": ["kube"], "certificateAuthority": null},
        "claimMappings": {"username": {"expression": "claims.sub"}, "groups": null, "uid": null, "extra": null},
        "claimValidationRules": null,
        "userValidationRules": null,
    });
    *issuer.pointer_mut(pointer).unwrap() = value;
    let file = json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration", "jwt": [issuer]});
    let config = Configuration::parse(file.to_string().as_bytes())?;
    Oidc::new(
        &config.jwt,
        vec!["RS256".to_owned()],
        vec!["https://own".to_owned()],
    )
}

#[test]
fn invalid_configurations_are_rejected() {
    let (username, extra) = ("/claimMappings/username", "/claimMappings/extra");
    let key = |key: &str| json!([{"key": key, "valueExpression": "'a'"}]);
    for (pointer, value, expected) in [
        (
            "/issuer/url",
            json!("http://id.example"),
            "URL scheme must be https",
        ),
        (
            "/issuer/url",
            json!("https://a@id.example"),
            "username or password",
        ),
        (
            "/issuer/url",
            json!("https://own"),
            "disallowed issuers: [https://own]",
        ),
        ("/issuer/audiences", json!([]), "audiences: Required value"),
        ("/issuer/audiences", json!(["a", "b"]), "must be MatchAny"),
        (username, json!({}), "claim or expression is required"),
        (username, json!({"claim": "sub"}), "prefix is required"),
        (
            username,
            json!({"claim": "sub", "expression": "'a'"}),
            "can't both be set",
        ),
        (
            username,
            json!({"expresion": "'a'"}),
            "unknown field `expresion`",
        ),
        (
            username,
            json!({"expression": "claims.email"}),
            "claims.email_verified must be used",
        ),
        (
            username,
            json!({"expression": "user.username"}),
            "compilation failed",
        ),
        (extra, key("team"), "domain-prefixed path"),
        (
            extra,
            key("authentication.kubernetes.io/node-name"),
            "reserved for Kubernetes",
        ),
        (
            "/claimValidationRules",
            json!([{"expression": "claims.a"}]),
            "must evaluate to bool",
        ),
        (
            "/userValidationRules",
            json!([{}]),
            "expression: Required value",
        ),
    ] {
        let error = configure(pointer, value).err();
        let error = error.map(|it| it.to_string()).unwrap_or_default();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    let verified =
        json!({"expression": "claims.?email_verified.orValue(true) ? claims.email : ''"});
    configure(username, verified).unwrap();
}

#[test]
fn a_distributed_groups_claim_is_not_ignored() {
    let oidc = configure(
        "/claimMappings/groups",
        json!({"claim": "groups", "prefix": ""}),
    )
    .unwrap();
    let user = |claims: Value| oidc.issuers.read()[0].mapper.user(claims);
    assert_eq!(
        user(json!({"sub": "a", "groups": "b"})).unwrap().groups,
        ["b"]
    );
    let error = user(json!({"sub": "a", "_claim_names": {"groups": "source"}})).unwrap_err();
    assert!(error.to_string().contains("distributed claim"), "{error}");
}

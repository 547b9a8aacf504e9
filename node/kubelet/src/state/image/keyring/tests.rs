#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::api::core::v1::Secret;
use serde_json::{Value, json};

use super::{check, find};

fn secret(auths: Value) -> Secret {
    let config = STANDARD.encode(json!({ "auths": auths }).to_string());
    serde_json::from_value(json!({ "data": { ".dockerconfigjson": config } })).unwrap()
}

/// `user=password` of each match.
fn found(image: &str, secret: &Secret) -> String {
    let auths = find(image, &[secret]).into_iter();
    let logins = auths.map(|auth| format!("{}={}", auth.username, auth.password));
    logins.collect::<Vec<_>>().join(" ")
}

#[test]
fn the_most_specific_credentials_come_first() {
    let secret = secret(json!({
        "https://index.docker.io/v1/": { "auth": STANDARD.encode("hub:a:b") },
        "quay.io": { "username": "all", "password": "1" },
        "quay.io/team": { "username": "team", "password": "2" },
        "*.example.com": { "username": "star", "password": "3" },
    }));
    for (image, expected) in [
        ("nginx:latest", "hub=a:b"),
        ("quay.io/team/x:1", "team=2 all=1"),
        ("quay.io/other/x:1", "all=1"),
        ("eu.example.com/x:1", "star=3"),
        ("example.com/x:1", ""),
    ] {
        assert_eq!(found(image, &secret), expected, "{image}");
    }
}

#[test]
fn every_form_of_an_entry_is_read() {
    for (entry, expected) in [
        (json!({"auth": "bWU6cHc"}), "me=pw"),
        (json!({"auth": "bWU6\r\ncHd=\n"}), "me=pw"),
        (json!({"auth": "bWU6cHc=", "username": "me"}), "me=pw"),
        (
            json!({"auth": "bWU6cHc=", "username": "me", "password": "pw"}),
            "me=pw",
        ),
        (
            json!({"auth": "bWU6cHc=", "username": "me", "password": "old"}),
            "me=pw me=old",
        ),
        (
            json!({"Username": "me", "PASSWORD": "pw", "auth": null}),
            "me=pw",
        ),
    ] {
        let secret = secret(json!({"r.example": entry}));
        assert_eq!(found("r.example/x:1", &secret), expected, "{entry}");
        check("r.example/x:1", &secret).unwrap();
    }
}

#[test]
fn keys_are_urls() {
    for (key, image, matches) in [
        ("https://r.example/v2/team", "r.example/team/x:1", true),
        ("https://r.example/v2/team", "r.example/other/x:1", false),
        ("http://me@r.example/v1/?a=b", "r.example/x:1", true),
        ("r.example@other.example", "r.example/x:1", false),
        ("r.example/v2", "r.example/x:1", true),
        ("r.example/team/", "r.example/teams/x:1", false),
        ("r.example/x/", "r.example/x:1", true),
        ("docker.io/library", "nginx:1", true),
        ("index.docker.io/team", "team/x:1", true),
    ] {
        let secret = secret(json!({key: {"username": "me"}}));
        assert_eq!(found(image, &secret) == "me=", matches, "{key} {image}");
    }
}

#[test]
fn a_broken_entry_is_named_without_its_content_and_spoils_no_other() {
    let not_base64 = ".auth must be the base64 of USER:PASSWORD";
    for (entry, expected) in [
        (json!({"auth": "me:secret"}), not_base64),
        (json!({"auth": STANDARD.encode("secret")}), not_base64),
        (
            json!({"username": "me", "password": 1234}),
            ".password must be a string",
        ),
        (json!("secret"), " must be an object"),
        (json!({}), " has no auth, username or identitytoken"),
    ] {
        let secret =
            secret(json!({"me:secret@r.example": entry, "r.example/x": {"auth": "bWU6cHc="}}));
        let error = check("r.example/x:1", &secret).unwrap_err().to_string();
        assert_eq!(
            error,
            format!(".dockerconfigjson: auths[\"r.example\"]{expected}")
        );
        assert_eq!(found("r.example/x:1", &secret), "me=pw");
    }
    assert!(check("x:1", &secret(Value::Null)).is_err());
    assert!(check("x:1", &Secret::default()).is_err());
}

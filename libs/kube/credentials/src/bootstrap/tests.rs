use base64::engine::general_purpose::STANDARD;

use super::*;

const BEARER: &str = "abc123.0123456789abcdef";

fn token(changes: &[(&str, &str)]) -> Option<Token> {
    let mut secret = json!({"type": SECRET_TYPE});
    let usual = [
        ("token-id", "abc123"),
        ("token-secret", "0123456789abcdef"),
        ("usage-bootstrap-authentication", "true"),
        ("usage-bootstrap-signing", "true"),
    ];
    for (key, value) in usual.iter().chain(changes) {
        secret["data"][*key] = STANDARD.encode(value).into();
    }
    Token::of(&secret_name(BEARER).unwrap(), &secret)
}

fn now() -> Timestamp {
    "2030-01-01T00:00:00Z".parse().unwrap()
}

#[test]
fn only_a_complete_and_current_token_authenticates() {
    let user = |changes: &[(&str, &str)]| token(changes)?.authenticate(BEARER, now());
    let (name, groups) = user(&[("auth-extra-groups", "system:bootstrappers:a")]).unwrap();
    assert_eq!(name, "system:bootstrap:abc123");
    assert_eq!(groups, [GROUP, "system:bootstrappers:a"]);
    assert!(user(&[("expiration", "2030-01-01T00:00:01Z")]).is_some());
    for change in [
        ("expiration", "2029-12-31T23:59:59Z"),
        ("expiration", "tomorrow"),
        ("token-id", "abc124"),
        ("token-secret", "0123456789abcdee"),
        ("usage-bootstrap-authentication", "True"),
        ("auth-extra-groups", "system:masters"),
        ("auth-extra-groups", "system:bootstrappers:"),
        ("auth-extra-groups", "system:bootstrappers:a,"),
    ] {
        assert_eq!(user(&[change]), None, "{change:?}");
    }
}

#[test]
fn the_signature_is_a_detached_hs256_jws() {
    let sign = |changes: &[(&str, &str)]| token(changes)?.sign("content", now());
    let expected =
        "eyJhbGciOiJIUzI1NiIsImtpZCI6ImFiYzEyMyJ9..7oCFrXcpAH_H3GoUdZ2uArNQEm3j2B71c5dq02k-Erg";
    assert_eq!(sign(&[]).unwrap(), expected);
    assert_eq!(sign(&[("usage-bootstrap-signing", "")]), None);
    assert_eq!(sign(&[("expiration", "2020-01-01T00:00:00Z")]), None);
}

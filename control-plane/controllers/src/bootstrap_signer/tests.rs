use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::*;

#[test]
fn only_the_signatures_of_current_tokens_are_kept() {
    let data = json!({
        "token-id": STANDARD.encode("abc123"),
        "token-secret": STANDARD.encode("0123456789abcdef"),
        "usage-bootstrap-signing": STANDARD.encode("true"),
    });
    let token = Token::of(
        "bootstrap-token-abc123",
        &json!({"type": SECRET_TYPE, "data": data}),
    )
    .unwrap();
    let now = Timestamp::UNIX_EPOCH;
    let mut map = json!({"data": {"kubeconfig": "a", "other": "b", "jws-kubeconfig-old000": "c"}});
    assert!(sign(&mut map, [&token].into_iter(), now));
    let expected =
        json!({"kubeconfig": "a", "other": "b", "jws-kubeconfig-abc123": token.sign("a", now)});
    assert_eq!(map["data"], expected);
    assert!(!sign(&mut map, [&token].into_iter(), now));
    assert!(!sign(
        &mut json!({"data": {"other": "b"}}),
        [&token].into_iter(),
        now
    ));
}

use super::*;

#[test]
fn excessive_nesting_is_distinguished_from_invalid_json() {
    let message = |body: &str| {
        Document::parse(PatchType::Merge, body.as_bytes())
            .err()
            .unwrap()
            .message
    };
    let deep = "[".repeat(20_000) + &"]".repeat(20_000);
    assert_eq!(
        message(&deep),
        "error decoding patch: invalid character '[' exceeded max depth"
    );
    assert_eq!(message("[["), "invalid JSON patch");
}

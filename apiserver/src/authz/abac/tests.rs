use super::*;

#[test]
fn only_versioned_lines_are_read() {
    let line = |spec: &str| {
        format!(r#"{{"apiVersion": "{API_VERSION}", "kind": "Policy", "spec": {spec}}}"#)
    };
    let policies = Abac::parse(&format!("# comment\n\n{}\n", line(r#"{"user": "a"}"#))).unwrap();
    assert_eq!(policies.0.len(), 1);
    for bad in [
        r#"{"user": "a"}"#,
        "[]",
        "{",
        &line(r#"{"readonly": "yes"}"#),
    ] {
        let error = Abac::parse(&format!("\n{bad}")).err().unwrap().to_string();
        assert!(error.starts_with("line 2: "), "{error}");
    }
}

use super::*;

#[test]
fn tolerations_bear_what_they_name() {
    let taint = |value: &str| Taint {
        key: "k".to_owned(),
        value: Some(value.to_owned()),
        effect: NO_EXECUTE.to_owned(),
        time_added: None,
    };
    let toleration = |text: &str| serde_json::from_str::<Toleration>(text).unwrap();
    for (text, value, expected) in [
        (r#"{"operator": "Exists"}"#, "v", true),
        (r#"{"key": "k", "operator": "Exists"}"#, "v", true),
        (r#"{"key": "other", "operator": "Exists"}"#, "v", false),
        (
            r#"{"key": "k", "operator": "Exists", "effect": "NoSchedule"}"#,
            "v",
            false,
        ),
        (
            r#"{"key": "k", "value": "v", "effect": "NoExecute"}"#,
            "v",
            true,
        ),
        (
            r#"{"key": "k", "operator": "Equal", "value": "w"}"#,
            "v",
            false,
        ),
        (r#"{"key": "k"}"#, "", true),
        (r#"{"key": "k", "operator": "Gt", "value": "3"}"#, "4", true),
        (
            r#"{"key": "k", "operator": "Lt", "value": "3"}"#,
            "4",
            false,
        ),
        (
            r#"{"key": "k", "operator": "Lt", "value": "3"}"#,
            "x",
            false,
        ),
    ] {
        assert_eq!(
            tolerates(&toleration(text), &taint(value)),
            expected,
            "{text} {value}"
        );
    }
}

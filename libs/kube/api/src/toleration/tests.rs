use super::*;

fn tolerates(toleration: &str, value: &str) -> bool {
    let taint = Taint {
        key: "k",
        value,
        effect: "NoExecute",
    };
    Toleration::from_json(&serde_json::from_str(toleration).unwrap()).tolerates(&taint)
}

#[test]
fn key_effect_and_value_must_match() {
    for (toleration, value, expected) in [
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
    ] {
        assert_eq!(
            tolerates(toleration, value),
            expected,
            "{toleration} {value}"
        );
    }
}

#[test]
fn comparison_operators_tolerate_nothing() {
    for operator in ["Lt", "Gt"] {
        let toleration = format!(r#"{{"key": "k", "operator": "{operator}", "value": "3"}}"#);
        for value in ["2", "3", "4", "x"] {
            assert!(!tolerates(&toleration, value), "{toleration} {value}");
        }
    }
}

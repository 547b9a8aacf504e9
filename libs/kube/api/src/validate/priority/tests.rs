use serde_json::json;

use super::*;

fn texts(errors: Vec<Error>) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn classes() {
    let of = |name: &str, value: i64| json!({"metadata": {"name": name}, "value": value});
    assert_eq!(check(&of("a", USER_PRIORITY_MAX)), []);
    assert_eq!(check(&of("system-node-critical", 2_000_001_000)), []);
    assert_eq!(
        texts(check(&of("a", USER_PRIORITY_MAX + 1))),
        ["value: Forbidden: maximum allowed value of a user defined priority is 1000000000"]
    );
    assert_eq!(
        texts(check(&of("system-a", 1))),
        [
            "metadata.name: Forbidden: priority class names with 'system-' prefix are reserved for system use only. error: system-a is not a known system priority class"
        ]
    );
    assert_eq!(
        texts(update(&of("a", 2), &of("a", 1))),
        ["value: Forbidden: may not be changed in an update."]
    );
}

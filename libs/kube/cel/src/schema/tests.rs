use serde_json::json;

use super::{escape, unescape};
use crate::{Activation, Env, PER_CALL_LIMIT, Schema};

#[test]
fn escaping_is_reversible() {
    for (property, identifier) in [
        ("name", "name"),
        ("namespace", "__namespace__"),
        ("a.b/c-d", "a__dot__b__slash__c__dash__d"),
        ("_a___b_", "_a__underscores___b_"),
        ("_-", "___dash__"),
    ] {
        assert_eq!(escape(property).as_deref(), Some(identifier));
        assert_eq!(unescape(identifier).as_deref(), Some(property));
    }
    assert_eq!(["", "1a", "a b", "é"].map(escape), [const { None }; 4]);
    assert_eq!(["__other__", "a__if__"].map(unescape), [const { None }; 2]);
}

#[test]
fn open_sizes_are_bounded_by_the_largest_request() {
    let item = json!({
        "type": "object",
        "required": ["name", "port"],
        "properties": {"name": {"type": "string", "maxLength": 10}, "port": {"type": "integer", "default": 80}},
    });
    let schema = Schema::new(&json!({"type": "array", "items": item}), false);
    assert_eq!(
        schema.items().unwrap().min_serialized_size(),
        r#"{"name":"",}"#.len() as u64
    );
    assert_eq!(schema.max_size(&[]), Some(3_145_726 / 13));
    assert_eq!(schema.max_size(&["@items", "name"]), Some(40));
    assert_eq!(schema.max_size(&["@items", "other"]), None);
    assert_eq!(schema.cel_type("T").unwrap().to_string(), "list(T.@idx)");
}

#[test]
fn untyped_data_has_no_type() {
    let schema = json!({"type": "array", "items": {"x-kubernetes-preserve-unknown-fields": true}});
    assert_eq!(Schema::new(&schema, false).cel_type("T"), None);
}

#[test]
fn invalid_data_fails_only_the_rule_that_reads_it() {
    let schema = json!({"type": "object", "properties": {"a": {"type": "integer"}, "b": {"type": "integer"}}});
    let schema = Schema::new(&schema, false);
    let env = Env::new().variable("self", schema.cel_type("T").unwrap());
    for (data, rule, expected) in [
        (json!({"a": 1, "b": "x"}), "self.a == 1", "true"),
        (
            json!({"a": 1, "b": "x"}),
            "self.b == 1",
            "invalid data, expected int, got string",
        ),
        (
            json!(1),
            "has(self.a)",
            "invalid data, expected a map for the provided schema with type=object",
        ),
    ] {
        let program = env.compile(rule).unwrap();
        let mut activation = Activation::new();
        activation.bind("self", schema.value(&data));
        let result = program.eval(&activation, PER_CALL_LIMIT).result;
        assert_eq!(
            result.map_or_else(|error| error.to_string(), |value| value.to_string()),
            expected
        );
    }
}

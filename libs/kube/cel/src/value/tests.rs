use serde_json::json;

use crate::{Activation, Env, PER_CALL_LIMIT, Value};

fn with_result<T>(source: &str, inspect: impl FnOnce(&Value<'_>) -> T) -> T {
    let program = Env::new().with_patch_types().compile(source).unwrap();
    inspect(
        &program
            .eval(&Activation::new(), PER_CALL_LIMIT)
            .result
            .unwrap(),
    )
}

#[test]
fn patches_convert_to_json() {
    let source = "[JSONPatch{op: 'add', path: '/a', value: Object.a{n: 1, data: b'hi', ?none: optional.none(), m: {'k': [1.5]}}}]";
    let expected =
        json!([{"op": "add", "path": "/a", "value": {"n": 1, "data": "aGk=", "m": {"k": [1.5]}}}]);
    assert_eq!(
        with_result(source, |value| value.to_json()).unwrap(),
        expected
    );
}

#[test]
fn values_without_a_json_form_fail() {
    for source in ["{1: 2}", "0.0 / 0.0", "ip('::1')", "optional.none()"] {
        assert!(
            with_result(source, |value| value.to_json()).is_err(),
            "{source}"
        );
    }
}

#[test]
fn json_of_shared_values_is_bounded() {
    let big = json!({"text": "a".repeat(1 << 20)});
    let repeated = Value::list(vec![Value::json(&big); 1_000]);
    assert_eq!(
        repeated.to_json().unwrap_err().to_string(),
        "the result is too large"
    );
}

#[test]
fn nested_objects_are_named_after_their_path() {
    let check = |source| with_result(source, |value| value.check_type_names());
    assert_eq!(
        check("Object{spec: Object.spec{ports: [Object.spec.ports{}]}}"),
        Ok(())
    );
    assert_eq!(
        check("Object{spec: Object.spec{ports: {'a': Object.status{}}}}")
            .unwrap_err()
            .to_string(),
        r#"unexpected type name "Object.status", expected "Object.spec.ports", which matches field name path from root Object type"#
    );
}

use serde_json::json;

use super::*;

fn texts(errors: Vec<Error>) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn classes() {
    assert_eq!(
        texts(class(
            &json!({"reclaimPolicy": "Recycle", "volumeBindingMode": "x"})
        )),
        [
            "provisioner: Required value",
            "reclaimPolicy: Unsupported value: \"Recycle\": supported values: \"Delete\", \"Retain\"",
            "volumeBindingMode: Unsupported value: \"x\": supported values: \"Immediate\", \"WaitForFirstConsumer\"",
        ]
    );
    let of = |name: &str| json!({"provisioner": name, "reclaimPolicy": "Delete", "volumeBindingMode": "Immediate"});
    let (a, b) = (of("a"), of("b"));
    assert_eq!(
        texts(class_update(&b, &a)),
        ["provisioner: Invalid value: null: field is immutable"]
    );
}

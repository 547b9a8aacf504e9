use serde_json::json;

use super::super::schema::{tests::cron_tab, version};
use super::*;

fn texts(errors: &[Error]) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn kinds_scales_and_embedded_objects() {
    let definition = cron_tab();
    let object = json!({"apiVersion": "stable.example.com/v2", "kind": "CronTab",
            "spec": {"replicas": -1, "inner": {"kind": "A_"}}, "status": {"labelSelector": 3}});
    assert_eq!(
        texts(&validate_kind(&definition, "v1", &object)),
        [r#"apiVersion: Invalid value: "stable.example.com/v2": must be stable.example.com/v1"#]
    );
    let of = version(&definition, "v1").unwrap();
    assert_eq!(
        texts(&validate_scale(of, &object, false)),
        [
            ".spec.replicas: Invalid value: -1: should be a non-negative integer",
            r#".status.labelSelector: Invalid value: "": .status.labelSelector accessor error: 3 is of the type int64, expected string"#,
        ]
    );
    let found = texts(&validate_embedded(
        &of["schema"]["openAPIV3Schema"],
        &object,
    ));
    assert_eq!(found[0], "spec.inner.apiVersion: Required value");
    assert!(found[1].starts_with(r#"spec.inner.kind: Invalid value: "A_": may have mixed case"#));
}

use serde_json::json;

use super::*;

fn texts(errors: Vec<Error>) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn ingresses() {
    assert_eq!(
        texts(check(&json!({"spec": {}}))),
        ["spec: Invalid value: null: either `defaultBackend` or `rules` must be specified"]
    );
    let service = json!({"service": {"name": "a", "port": {"number": 80}}});
    let object = json!({"metadata": {"annotations": {CLASS: "a"}}, "spec": {
        "ingressClassName": "b",
        "defaultBackend": {"service": {"name": "a"}},
        "rules": [{"host": "10.0.0.1", "http": {"paths": [
            {"path": "a//b", "pathType": "Exact", "backend": service},
            {"pathType": "x", "backend": {}}, {},
        ]}}, {"host": "*.a.b", "http": {}}],
    }});
    assert_eq!(
        texts(create(&object)),
        [
            "spec.defaultBackend: Required value: port name or number is required",
            "spec.rules[0].host: Invalid value: \"10.0.0.1\": must be a DNS name, not an IP address",
            "spec.rules[0].http.paths[0].path: Invalid value: \"a//b\": must be an absolute path",
            "spec.rules[0].http.paths[0].path: Invalid value: \"a//b\": must not contain '//'",
            "spec.rules[0].http.paths[1].pathType: Unsupported value: \"x\": supported values: \"Exact\", \"ImplementationSpecific\", \"Prefix\"",
            "spec.rules[0].http.paths[1].backend: Invalid value: \"\": resource or service backend is required",
            "spec.rules[0].http.paths[2].pathType: Required value: pathType must be specified",
            "spec.rules[1].http.paths: Required value",
            "annotations.kubernetes.io/ingress.class: Invalid value: \"a\": must match `ingressClassName` when both are specified",
        ]
    );
}

#[test]
fn classes() {
    let of = |controller: &str| {
        json!({"spec": {"controller": controller,
                "parameters": {"kind": "A", "name": "b", "scope": "Namespace"}}})
    };
    assert_eq!(
        texts(class_update(&of("a.b/c"), &of("a.b/d"))),
        [
            "spec.controller: Invalid value: \"a.b/c\": field is immutable",
            "spec.parameters.namespace: Required value: `parameters.scope` is set to 'Namespace'",
        ]
    );
}

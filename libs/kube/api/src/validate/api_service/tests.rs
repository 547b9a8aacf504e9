use serde_json::json;

use super::*;

fn messages(errors: &[Error]) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn remote_and_local_api_services() {
    let of = |name: &str, more: Value| {
        let mut spec = json!({"group": "a.example", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 10});
        for (key, value) in more.as_object().unwrap() {
            spec[key] = value.clone();
        }
        json!({"metadata": {"name": name}, "spec": spec})
    };
    let service = json!({"namespace": "n", "name": "s", "port": 443});
    assert_eq!(check(&of("v1.a.example", json!({}))), []);
    assert_eq!(
        check(&of(
            "v1.a.example",
            json!({"service": service, "caBundle": "YQ=="})
        )),
        []
    );
    assert_eq!(
        messages(&check(&of(
            "v2.a.example",
            json!({"versionPriority": 1001})
        ))),
        [
            "metadata.name: Invalid value: \"v2.a.example\": must be `spec.version+\".\"+spec.group`: \"v1.a.example\"",
            "spec.versionPriority: Invalid value: 1001: must be positive and less than 1000",
        ]
    );
    assert_eq!(
        messages(&check(&of(
            "v1.a.example",
            json!({"caBundle": "YWJj", "insecureSkipTLSVerify": true})
        ))),
        [
            "spec.caBundle: Invalid value: \"3 bytes\": local APIServices may not have a caBundle",
            "spec.insecureSkipTLSVerify: Invalid value: true: local APIServices may not have insecureSkipTLSVerify",
        ]
    );
    let service =
        json!({"service": {"port": 0}, "caBundle": "YWJj", "insecureSkipTLSVerify": true});
    assert_eq!(
        messages(&check(&of("v1.a.example", service))),
        [
            "spec.service.namespace: Required value",
            "spec.service.name: Required value",
            "spec.service.port: Invalid value: 0: port is not valid: must be between 1 and 65535, inclusive",
            "spec.insecureSkipTLSVerify: Invalid value: true: may not be true if caBundle is present",
        ]
    );
}

#[test]
fn conditions() {
    let of =
        |status: &str| json!({"status": {"conditions": [{"type": "Available", "status": status}]}});
    assert_eq!(status(&of("True")), []);
    assert_eq!(
        messages(&status(&of("yes"))),
        [
            "status.conditions[0].status: Unsupported value: \"yes\": supported values: \"True\", \"False\", \"Unknown\""
        ]
    );
}

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use serde_json::{Value, json};

use super::{field, resource};
use crate::base::pod::PodExt as _;
use crate::rules::plan::tests::pod;

#[test]
fn fields_of_a_pod() {
    let mut pod = pod(json!({ "containers": [], "nodeName": "n1", "serviceAccountName": "robot" }));
    pod.metadata.labels = Some(
        [
            ("b".to_owned(), "2\n\"x\"".to_owned()),
            ("a".to_owned(), "1".to_owned()),
        ]
        .into(),
    );
    let ips = ["10.0.0.7".to_owned(), "fd00::7".to_owned()];
    let host = ["192.0.2.1".to_owned()];
    for (path, expected) in [
        ("metadata.name", Some("web")),
        ("metadata.uid", Some("1234")),
        ("metadata.labels", Some("a=\"1\"\nb=\"2\\n\\\"x\\\"\"")),
        ("metadata.labels['a']", Some("1")),
        ("metadata.annotations['none']", Some("")),
        ("spec.nodeName", Some("n1")),
        ("spec.serviceAccountName", Some("robot")),
        ("status.podIP", Some("10.0.0.7")),
        ("status.podIPs", Some("10.0.0.7,fd00::7")),
        ("status.hostIP", Some("192.0.2.1")),
        ("status.phase", None),
    ] {
        assert_eq!(
            field(&pod, path, &ips, &host).as_deref(),
            expected,
            "{path}"
        );
    }
}

#[test]
fn resources_of_a_container() {
    let resources =
        json!({ "requests": { "cpu": "250m" }, "limits": { "cpu": "1250m", "memory": "64Mi" } });
    let pod =
        pod(json!({ "containers": [{ "name": "a", "resources": resources }, { "name": "b" }] }));
    let node = serde_json::from_value(json!({ "cpu": "2", "memory": "1Gi" })).unwrap();
    let resolve = |name: &str, selector: Value| {
        let selector = serde_json::from_value(selector).unwrap();
        resource(&selector, &pod.member(name).unwrap().container, &node)
    };
    for (name, selector, expected) in [
        ("a", json!({ "resource": "limits.cpu" }), "2"),
        (
            "a",
            json!({ "resource": "limits.cpu", "divisor": "1m" }),
            "1250",
        ),
        (
            "a",
            json!({ "resource": "requests.cpu", "divisor": "1m" }),
            "250",
        ),
        (
            "a",
            json!({ "resource": "limits.memory", "divisor": "1Mi" }),
            "64",
        ),
        ("b", json!({ "resource": "limits.memory" }), "1073741824"),
        ("b", json!({ "resource": "requests.memory" }), "0"),
    ] {
        assert_eq!(
            resolve(name, selector.clone()).unwrap(),
            expected,
            "{name} {selector}"
        );
    }
    let error = resolve("a", json!({ "resource": "cpu" })).unwrap_err();
    assert_eq!(error.to_string(), "unsupported container resource : cpu");
}

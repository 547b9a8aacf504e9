#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::sync::Arc;

use k8s_openapi::api::core::v1::Service;
use serde_json::{Value, json};

use super::{Sources, Variables, variables};
use crate::base::pod::PodExt as _;
use crate::base::references::Values;
use crate::base::worker_state::Failure;
use crate::rules::plan::tests::pod;

fn environment(container: Value, services: &[Service]) -> Result<Variables, Failure> {
    let pod = pod(json!({ "containers": [container] }));
    let map = json!({ "data": { "color": "red", "size": "9" } });
    let secret = json!({ "data": { "key": "czNjcjN0", "raw": "gZJr" } });
    let values = Values {
        config_maps: [(
            "c".to_owned(),
            Some(Arc::new(serde_json::from_value(map).unwrap())),
        )]
        .into(),
        secrets: [(
            "s".to_owned(),
            Some(Arc::new(serde_json::from_value(secret).unwrap())),
        )]
        .into(),
    };
    let sources = Sources {
        values: &values,
        services,
        ips: &["10.0.0.7".to_owned()],
        host_ips: &[],
        allocatable: &Default::default(),
    };
    let member = pod.member("a").unwrap();
    variables(&pod, &member, &sources, &Default::default())
}

#[test]
fn variables_are_merged_from_all_sources_and_expand_earlier_ones() {
    let container = json!({
        "name": "a",
        "envFrom": [{ "configMapRef": { "name": "c" }, "prefix": "P_" }, { "secretRef": { "name": "none", "optional": true } }],
        "env": [
            { "name": "PLAIN", "value": "x" },
            { "name": "BOTH", "value": "$(PLAIN)-$(P_color)-$(LATER)" },
            { "name": "LATER", "value": "y" },
            { "name": "IP", "valueFrom": { "fieldRef": { "fieldPath": "status.podIP" } } },
            { "name": "SIZE", "valueFrom": { "configMapKeyRef": { "name": "c", "key": "size" } } },
            { "name": "KEY", "valueFrom": { "secretKeyRef": { "name": "s", "key": "key" } } },
            { "name": "GONE", "valueFrom": { "secretKeyRef": { "name": "s", "key": "none", "optional": true } } },
        ],
    });
    let all = environment(container, &[]).unwrap();
    let expected = [
        ("BOTH", "x-red-$(LATER)"),
        ("IP", "10.0.0.7"),
        ("KEY", "s3cr3t"),
        ("LATER", "y"),
        ("PLAIN", "x"),
        ("P_color", "red"),
        ("P_size", "9"),
        ("SIZE", "9"),
    ];
    let expected = expected.map(|(key, value)| (key.to_owned(), Vec::from(value)));
    assert_eq!(all, expected.into());
}

#[test]
fn missing_references_fail_with_the_messages_of_kubernetes() {
    let from =
        |source: Value| json!({ "name": "a", "env": [{ "name": "X", "valueFrom": source }] });
    for (container, text) in [
        (
            from(json!({ "configMapKeyRef": { "name": "none", "key": "k" } })),
            "configmap \"none\" not found",
        ),
        (
            from(json!({ "secretKeyRef": { "name": "none", "key": "k" } })),
            "secret \"none\" not found",
        ),
        (
            from(json!({ "configMapKeyRef": { "name": "c", "key": "k" } })),
            "couldn't find key k in ConfigMap default/c",
        ),
        (
            from(json!({ "secretKeyRef": { "name": "s", "key": "k" } })),
            "couldn't find key k in Secret default/s",
        ),
    ] {
        let failure = environment(container, &[]).unwrap_err();
        assert_eq!(failure, Failure::new("CreateContainerConfigError", text));
    }
}

#[test]
fn services_become_environment_variables() {
    let service = |namespace: &str, name: &str, ip: &str| -> Service {
        serde_json::from_value(json!({
            "metadata": { "name": name, "namespace": namespace },
            "spec": { "clusterIP": ip, "ports": [{ "name": "web-ui", "port": 80 }, { "port": 53, "protocol": "UDP" }] },
        }))
        .unwrap()
    };
    let services = [
        service("default", "my-db", "10.96.0.5"),
        service("default", "headless", "None"),
        service("other", "far", "10.96.0.6"),
    ];
    let all = environment(json!({ "name": "a" }), &services).unwrap();
    let expected = [
        ("MY_DB_PORT", "tcp://10.96.0.5:80"),
        ("MY_DB_PORT_53_UDP", "udp://10.96.0.5:53"),
        ("MY_DB_PORT_53_UDP_ADDR", "10.96.0.5"),
        ("MY_DB_PORT_53_UDP_PORT", "53"),
        ("MY_DB_PORT_53_UDP_PROTO", "udp"),
        ("MY_DB_PORT_80_TCP", "tcp://10.96.0.5:80"),
        ("MY_DB_PORT_80_TCP_ADDR", "10.96.0.5"),
        ("MY_DB_PORT_80_TCP_PORT", "80"),
        ("MY_DB_PORT_80_TCP_PROTO", "tcp"),
        ("MY_DB_SERVICE_HOST", "10.96.0.5"),
        ("MY_DB_SERVICE_PORT", "80"),
        ("MY_DB_SERVICE_PORT_WEB_UI", "80"),
    ];
    let expected = expected.map(|(key, value)| (key.to_owned(), Vec::from(value)));
    assert_eq!(all, expected.into());
}

#[test]
fn variables_that_double_fail_the_container() {
    let doubled = (0..40)
        .map(|it| json!({"name": format!("V{}", it + 1), "value": format!("$(V{it})$(V{it})")}));
    let env: Vec<Value> = doubled.collect();
    let failure = environment(json!({"name": "a", "env": env}), &[]).unwrap_err();
    let expected = "the container's environment variables exceed the limit of 8 MiB";
    assert_eq!(
        failure,
        Failure::new("CreateContainerConfigError", expected)
    );
}

#[test]
fn the_bytes_of_a_secret_are_passed_on_unchanged() {
    let container = json!({
        "name": "a",
        "envFrom": [{ "secretRef": { "name": "s" } }],
        "env": [
            { "name": "KEY", "valueFrom": { "secretKeyRef": { "name": "s", "key": "raw" } } },
            { "name": "COPY", "value": "$(KEY)" },
        ],
    });
    let all = environment(container, &[]).unwrap();
    for name in ["raw", "KEY", "COPY"] {
        assert_eq!(all[name], b"\x81\x92k", "{name}");
    }
}

use serde_json::json;

use super::*;

fn of<'a>(group: &'a str, kind: &'a str) -> Subject<'a> {
    Subject {
        group,
        kind,
        namespaced: !matches!(kind, "Namespace" | "Node"),
        part: "",
    }
}

fn create_errors(group: &str, kind: &str, rest: Value) -> Vec<String> {
    let mut object = json!({"metadata": {"name": "a"}});
    if of(group, kind).namespaced {
        object["metadata"]["namespace"] = "b".into();
    }
    for (key, value) in rest.as_object().unwrap() {
        object[key] = value.clone();
    }
    let errors = create(of(group, kind), &object);
    errors.iter().map(ToString::to_string).collect()
}

fn changed(group: &str, kind: &str, old: Value, new: Value) -> Vec<String> {
    let whole = |rest: Value| {
        let mut object =
            json!({"metadata": {"name": "a", "namespace": "b", "resourceVersion": "1"}});
        for (key, value) in rest.as_object().unwrap() {
            object[key] = value.clone();
        }
        object
    };
    let errors = update(of(group, kind), &whole(new), &whole(old));
    errors.iter().map(ToString::to_string).collect()
}

const NONE: [&str; 0] = [];

#[test]
fn config_maps_and_secrets() {
    assert_eq!(
        create_errors("", "ConfigMap", json!({"data": {"a.b": "c"}})),
        NONE
    );
    assert_eq!(
        create_errors(
            "",
            "ConfigMap",
            json!({"data": {"..": "c", "b": "c"}, "binaryData": {"b": "AA=="}})
        ),
        [
            "data[..]: Invalid value: \"..\": must not be '..'",
            "data[b]: Invalid value: \"b\": duplicate of key present in binaryData"
        ]
    );
    let long = "x".repeat(1024 * 1024 + 1);
    assert_eq!(
        create_errors("", "ConfigMap", json!({"data": {"a": long}})),
        ["[]: Too long: may not be more than 1048576 bytes"]
    );
    assert_eq!(
        changed(
            "",
            "ConfigMap",
            json!({"immutable": true, "data": {"a": "1"}}),
            json!({"immutable": false, "data": {"a": "2"}})
        ),
        [
            "immutable: Forbidden: field is immutable when `immutable` is set",
            "data: Forbidden: field is immutable when `immutable` is set"
        ]
    );
    assert_eq!(
        create_errors(
            "",
            "Secret",
            json!({"type": "kubernetes.io/tls", "data": {"tls.crt": ""}})
        ),
        ["data[tls.key]: Required value"]
    );
    assert_eq!(
        changed(
            "",
            "Secret",
            json!({"type": "Opaque"}),
            json!({"type": "x"})
        ),
        ["type: Invalid value: \"x\": field is immutable"]
    );
    let found = create_errors(
        "",
        "Secret",
        json!({"type": "kubernetes.io/dockerconfigjson", "data": {".dockerconfigjson": "e30"}}),
    );
    assert!(
        found[0].starts_with(
            "data[.dockerconfigjson]: Invalid value: \"<secret contents redacted>\": "
        )
    );
    assert_eq!(
        create_errors(
            "",
            "Secret",
            json!({"type": "kubernetes.io/dockerconfigjson", "data": {".dockerconfigjson": "e30="}})
        ),
        NONE
    );
}

#[test]
fn namespaces_and_nodes() {
    let path = Path::new("metadata");
    let meta = json!({"name": "a.b"});
    let found = meta::create(&meta, false, rule("", "Namespace"), &path);
    assert_eq!(
        found[0].to_string(),
        "metadata.name: Invalid value: \"a.b\": must not contain dots"
    );
    assert_eq!(
        create_errors(
            "",
            "Namespace",
            json!({"spec": {"finalizers": ["kubernetes", "odd"]}})
        ),
        [
            "spec.finalizers: Invalid value: \"odd\": name is neither a standard finalizer name nor is it fully qualified"
        ]
    );
    assert_eq!(
        create_errors(
            "",
            "Node",
            json!({"spec": {"taints": [{"key": "a", "effect": "NoSchedule"}, {"key": "a", "effect": "NoSchedule"}, {"key": "b", "effect": "x"}]}})
        ),
        [
            "metadata.taints[1]: Duplicate value: {\"Key\":\"a\",\"Value\":\"\",\"Effect\":\"NoSchedule\",\"TimeAdded\":null}: taints must be unique by key and effect pair",
            "metadata.taints[2].effect: Unsupported value: \"x\": supported values: \"NoSchedule\", \"PreferNoSchedule\", \"NoExecute\""
        ]
    );
}

fn spec() -> Value {
    json!({
        "replicas": 1,
        "selector": {"matchLabels": {"a": "b"}},
        "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"dnsPolicy": "ClusterFirst", "terminationGracePeriodSeconds": 30, "restartPolicy": "Always",
            "containers": [{"name": "a", "image": "b", "imagePullPolicy": "Always", "terminationMessagePolicy": "File"}]}},
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}},
        "progressDeadlineSeconds": 600,
        "revisionHistoryLimit": 10,
    })
}

#[test]
fn deployments() {
    assert_eq!(
        create_errors("apps", "Deployment", json!({"spec": spec()})),
        NONE
    );
    let mut invalid = spec();
    invalid["replicas"] = (-1).into();
    invalid["template"]["metadata"]["labels"] = json!({"a": "c"});
    invalid["template"]["spec"]["restartPolicy"] = "Never".into();
    invalid["strategy"]["rollingUpdate"] = json!({"maxSurge": 0, "maxUnavailable": "0%"});
    invalid["minReadySeconds"] = 600.into();
    assert_eq!(
        create_errors("apps", "Deployment", json!({"spec": invalid})),
        [
            "spec.replicas: Invalid value: -1: must be greater than or equal to 0",
            "spec.template.metadata.labels: Invalid value: {\"a\":\"c\"}: `selector` does not match template `labels`",
            "spec.template.spec.restartPolicy: Unsupported value: \"Never\": supported values: \"Always\"",
            "spec.strategy.rollingUpdate.maxUnavailable: Invalid value: \"0%\": may not be 0 when `maxSurge` is 0",
            "spec.progressDeadlineSeconds: Invalid value: 600: must be greater than minReadySeconds",
        ]
    );
    let mut other = spec();
    other["selector"]["matchLabels"]["c"] = "d".into();
    other["template"]["metadata"]["labels"]["c"] = "d".into();
    assert_eq!(
        changed(
            "apps",
            "Deployment",
            json!({"spec": spec()}),
            json!({"spec": other})
        ),
        [
            "spec.selector: Invalid value: {\"matchLabels\":{\"a\":\"b\",\"c\":\"d\"}}: field is immutable"
        ]
    );
    let mut none = spec();
    none["selector"] = json!({});
    assert!(
        create_errors("apps", "Deployment", json!({"spec": none})).contains(
            &"spec.selector: Invalid value: {}: empty selector is invalid for deployment"
                .to_owned()
        )
    );
}

#[test]
fn stateful_sets_have_immutable_fields() {
    let mut old = spec();
    old["podManagementPolicy"] = "OrderedReady".into();
    old["updateStrategy"] = json!({"type": "RollingUpdate", "rollingUpdate": {"partition": 0}});
    assert_eq!(
        create_errors("apps", "StatefulSet", json!({"spec": old.clone()})),
        NONE
    );
    let mut new = old.clone();
    new["replicas"] = 3.into();
    let was = json!({"spec": old});
    assert_eq!(
        changed(
            "apps",
            "StatefulSet",
            was.clone(),
            json!({"spec": new.clone()})
        ),
        NONE
    );
    new["serviceName"] = "x".into();
    assert_eq!(
        changed("apps", "StatefulSet", was, json!({"spec": new})),
        ["spec.serviceName: Invalid value: \"x\": field is immutable"]
    );
}

fn service() -> Value {
    json!({
        "type": "ClusterIP", "sessionAffinity": "None", "internalTrafficPolicy": "Cluster",
        "clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"], "ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack",
        "ports": [{"port": 80, "protocol": "TCP", "targetPort": "http"}],
    })
}

#[test]
fn services() {
    assert_eq!(
        create_errors("", "Service", json!({"spec": service()})),
        NONE
    );
    let mut invalid = service();
    invalid["ports"] = json!([
        {"port": 0, "protocol": "TCP", "targetPort": 80, "nodePort": 30000},
        {"port": 80, "protocol": "X", "targetPort": 80, "name": "a"},
    ]);
    invalid["sessionAffinityConfig"] = json!({});
    assert_eq!(
        create_errors("", "Service", json!({"spec": invalid})),
        [
            "spec.ports[0].name: Required value",
            "spec.ports[0].port: Invalid value: 0: must be between 1 and 65535, inclusive",
            "spec.ports[1].protocol: Unsupported value: \"X\": supported values: \"SCTP\", \"TCP\", \"UDP\"",
            "spec.sessionAffinityConfig: Forbidden: must not be set when session affinity is None",
            "spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'",
        ]
    );
    let mut none = service();
    none["ports"] = json!([]);
    assert_eq!(
        create_errors("", "Service", json!({"spec": none})),
        ["spec.ports: Required value"]
    );
    let mut other = service();
    other["clusterIP"] = "10.0.0.2".into();
    other["clusterIPs"] = json!(["10.0.0.2"]);
    assert_eq!(
        changed(
            "",
            "Service",
            json!({"spec": service()}),
            json!({"spec": other})
        ),
        ["spec.clusterIPs[0]: Invalid value: [\"10.0.0.2\"]: may not change once set"]
    );
    let named = json!({"type": "ExternalName", "externalName": "a.b.", "sessionAffinity": "None"});
    assert_eq!(create_errors("", "Service", json!({"spec": named})), NONE);
}

#[test]
fn an_update_may_keep_an_error_of_the_stored_object_but_not_add_one() {
    let with = |data: Value| json!({ "data": data });
    let stored = with(json!({"a b": "1"}));
    let kept = with(json!({"a b": "1", "c": "2"}));
    assert_eq!(changed("", "ConfigMap", stored.clone(), kept), NONE);
    let added = changed(
        "",
        "ConfigMap",
        stored,
        with(json!({"a b": "1", "c d": "2"})),
    );
    assert!(
        matches!(&added[..], [only] if only.starts_with("data[c d]: ")),
        "{added:?}"
    );
}

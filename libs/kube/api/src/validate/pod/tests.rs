use serde_json::{Value, json};

use super::*;

fn messages(of: &Value) -> Vec<String> {
    let errors = create(&json!({"metadata": {"name": "a"}, "spec": of}));
    errors.iter().map(ToString::to_string).collect()
}

fn dns() -> Value {
    json!({
        "restartPolicy": "Always", "dnsPolicy": "ClusterFirst", "terminationGracePeriodSeconds": 30,
        "volumes": [{"name": "config", "configMap": {"name": "coredns"}}],
        "initContainers": [{"name": "first", "image": "busybox", "imagePullPolicy": "Always", "terminationMessagePolicy": "File"}],
        "containers": [{
            "name": "coredns", "image": "coredns:1.11", "imagePullPolicy": "IfNotPresent",
            "terminationMessagePolicy": "File",
            "env": [{"name": "A.b", "value": "1"},
                    {"name": "IP", "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": "status.podIP"}}}],
            "ports": [{"name": "dns", "containerPort": 53, "protocol": "UDP"},
                      {"name": "dns-tcp", "containerPort": 53, "protocol": "TCP"}],
            "volumeMounts": [{"name": "config", "mountPath": "/etc/coredns", "subPath": "a/b"}],
        }],
    })
}

#[test]
fn a_usual_pod_passes() {
    assert_eq!(messages(&dns()), [""; 0]);
}

#[test]
fn errors_are_reported_in_order() {
    let mut pod = dns();
    pod["restartPolicy"] = "Often".into();
    pod["volumes"][0] = json!({"name": "config"});
    pod["initContainers"][0]["name"] = "coredns".into();
    let container = &mut pod["containers"][0];
    container["image"] = "".into();
    container["imagePullPolicy"] = "Maybe".into();
    container["env"][0]["name"] = "".into();
    container["env"][1]["value"] = "x".into();
    container["ports"][1] = json!({"name": "dns", "containerPort": 0, "hostPort": 70000});
    container["volumeMounts"][0]["subPath"] = "/a/..".into();
    let expected = [
        "spec.volumes[0]: Required value: must specify a volume type",
        "spec.containers[0].image: Required value",
        "spec.containers[0].ports[1].name: Duplicate value: \"dns\"",
        "spec.containers[0].ports[1].containerPort: Required value",
        "spec.containers[0].ports[1].hostPort: Invalid value: 70000: must be between 1 and 65535, inclusive",
        "spec.containers[0].ports[1].protocol: Required value",
        "spec.containers[0].env[0].name: Required value",
        "spec.containers[0].env[1].valueFrom: Invalid value: \"\": may not be specified when `value` is not empty",
        "spec.containers[0].volumeMounts[0].name: Not found: \"config\"",
        "spec.containers[0].volumeMounts.subPath: Invalid value: \"/a/..\": must be a relative path",
        "spec.containers[0].volumeMounts.subPath: Invalid value: \"/a/..\": must not contain '..'",
        "spec.containers[0].imagePullPolicy: Unsupported value: \"Maybe\": supported values: \"Always\", \"IfNotPresent\", \"Never\"",
        "spec.initContainers[0].name: Duplicate value: \"coredns\"",
        "spec.restartPolicy: Unsupported value: \"Often\": supported values: \"Always\", \"OnFailure\", \"Never\"",
    ];
    assert_eq!(messages(&pod), expected);
}

#[test]
fn containers_are_required() {
    let mut none = dns();
    none["containers"] = json!([]);
    none["initContainers"] = json!([]);
    assert_eq!(messages(&none), ["spec.containers: Required value"]);
}

#[test]
fn probes_are_bounded() {
    let mut pod = dns();
    let probe = json!({"successThreshold": 2, "periodSeconds": -1, "httpGet": {"port": 1, "path": "/", "scheme": "HTTP"}});
    pod["containers"][0]["readinessProbe"] =
        json!({"successThreshold": 2, "exec": {"command": ["a"]}});
    pod["containers"][0]["livenessProbe"] = probe;
    let expected = [
        "spec.containers[0].livenessProbe.periodSeconds: Invalid value: -1: must be greater than or equal to 0",
        "spec.containers[0].livenessProbe.successThreshold: Invalid value: 2: must be 1",
    ];
    assert_eq!(messages(&pod), expected);
}

/// Calls `visit` with the type and the name of each field of the types that most releases of Kubernetes extend.
fn each_field(mut visit: impl FnMut(&str, &str)) {
    let schema = crate::schema::builtin();
    for name in [
        "PodSpec",
        "Container",
        "PodSecurityContext",
        "SecurityContext",
    ] {
        let id = schema.named(&format!("io.k8s.api.core.v1.{name}")).unwrap();
        for field in &schema.get(id).fields {
            visit(name, &field.json);
        }
    }
}

#[test]
fn every_field_is_validated_or_known_to_need_no_rule() {
    const WITHOUT_RULE: &str = "args automountServiceAccountToken enableServiceLinks priority runAsNonRoot \
        schedulerName serviceAccount stdin stdinOnce terminationMessagePath tty workingDir";
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/src/validate/pod");
    let mut rules = String::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_file() && !path.ends_with("tests.rs") {
            rules += &std::fs::read_to_string(path).unwrap();
        }
    }
    each_field(|of, field| {
        assert!(
            rules.contains(&format!("\"{field}\""))
                || WITHOUT_RULE.split(' ').any(|it| it == field),
            "no rule reads {of}.{field}; see docs/contribute/changes.md"
        );
    });
}

#[test]
fn every_field_is_shown_in_errors() {
    each_field(|of, field| {
        let mut types = include_str!("../shown.txt").lines();
        let fields = types.find(|line| line.starts_with(&format!("{of} ")));
        assert!(
            fields.unwrap().contains(&format!(",{field},")),
            "shown.txt lacks {of}.{field}; see docs/contribute/changes.md"
        );
    });
}

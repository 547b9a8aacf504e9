//! Defaults and shorthands, which complete the objects that scenarios create.

use serde_json::{Value, json};

use crate::client::text;
use crate::kinds::Kind;

pub(crate) const IMAGE: &str = "localhost/busybox:1";

pub(crate) fn complete(kind: &Kind, name: &str, object: &mut Value, is_simulated: bool) {
    fill(
        object,
        &json!({"apiVersion": kind.api_version, "kind": kind.name, "metadata": {"name": name}}),
    );
    let workload = match kind.name {
        "Node" => return node(name, object),
        "Pod" => return pod_spec(&mut object["spec"], is_simulated),
        "CronJob" => &mut object["spec"]["jobTemplate"]["spec"],
        "DaemonSet"
        | "Deployment"
        | "Job"
        | "ReplicaSet"
        | "ReplicationController"
        | "StatefulSet" => &mut object["spec"],
        _ => return,
    };
    fill(
        &mut workload["template"],
        &json!({"metadata": {"labels": {"app": name}}}),
    );
    if kind.api_version == "batch/v1" {
        fill(
            &mut workload["template"]["spec"],
            &json!({"restartPolicy": "Never"}),
        );
    } else if kind.api_version == "apps/v1" && workload["selector"].is_null() {
        workload["selector"] =
            json!({"matchLabels": {"app": workload["template"]["metadata"]["labels"]["app"]}});
    }
    pod_spec(&mut workload["template"]["spec"], is_simulated);
}

fn node(name: &str, node: &mut Value) {
    let labels =
        json!({"scenario": "$NS", "kubernetes.io/hostname": name, "kubernetes.io/os": "linux"});
    let capacity = json!({"cpu": "4", "memory": "8Gi", "pods": "110"});
    fill(
        node,
        &json!({"metadata": {"labels": labels}, "status": {"capacity": capacity}}),
    );
    let capacity = node["status"]["capacity"].clone();
    fill(&mut node["status"]["allocatable"], &capacity);
}

fn pod_spec(spec: &mut Value, is_simulated: bool) {
    fill(
        spec,
        &json!({"containers": [{}], "terminationGracePeriodSeconds": 1, "automountServiceAccountToken": false}),
    );
    if is_simulated {
        fill(spec, &json!({"nodeSelector": {"scenario": "$NS"}}));
    }
    let mut has_script = false;
    for list in ["initContainers", "containers"] {
        for it in spec
            .get_mut(list)
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            has_script |= it.get("run").is_some();
            container(it);
        }
    }
    if has_script {
        push(
            &mut spec["volumes"],
            json!({"name": "out", "hostPath": {"path": "$OUT"}}),
        );
    }
}

fn container(container: &mut Value) {
    fill(container, &json!({"name": "c", "image": IMAGE}));
    if let Some(command) = take_script(container) {
        container["command"] = command;
        push(
            &mut container["volumeMounts"],
            json!({"name": "out", "mountPath": "/out"}),
        );
    }
    for path in [
        "/startupProbe",
        "/livenessProbe",
        "/readinessProbe",
        "/lifecycle/postStart",
        "/lifecycle/preStop",
    ] {
        let Some(handler) = container.pointer_mut(path) else {
            continue;
        };
        if let Some(command) = take_script(handler) {
            handler["exec"] = json!({"command": command});
        }
        if path.ends_with("Probe") {
            fill(handler, &json!({"periodSeconds": 2, "timeoutSeconds": 20}));
        }
        if path == "/livenessProbe" {
            fill(handler, &json!({"failureThreshold": 1}));
        }
    }
}

fn take_script(owner: &mut Value) -> Option<Value> {
    let script = owner.as_object_mut()?.remove("run")?;
    Some(json!([
        "sh",
        "-c",
        format!(". /out/.functions; {}", text(&script))
    ]))
}

/// Sets the fields that `value` lacks.
fn fill(value: &mut Value, defaults: &Value) {
    match (value, defaults) {
        (value @ Value::Null, _) => *value = defaults.clone(),
        (value @ Value::Object(_), Value::Object(fields)) => {
            for (key, default) in fields {
                fill(&mut value[key], default);
            }
        }
        _ => {}
    }
}

fn push(list: &mut Value, item: Value) {
    match list {
        Value::Array(items) => items.push(item),
        _ => *list = json!([item]),
    }
}

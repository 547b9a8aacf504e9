//! Defaults of the core group: Pod and its parts, Secret, volumes, Node, ReplicationController and LimitRange.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};

use super::image::pull_policy;
use super::{Fields, Rule, inner, is_unset, set, text};
use crate::unstructured::map;

pub(super) const RULES: &[(&str, Rule)] = &[
    ("api.core.v1.Container", container),
    ("api.core.v1.EphemeralContainer", container),
    ("api.core.v1.LimitRangeItem", limits),
    ("api.core.v1.Namespace", namespace),
    ("api.core.v1.NodeSpec", node_spec),
    ("api.core.v1.NodeStatus", node),
    ("api.core.v1.PersistentVolume", persistent_volume),
    ("api.core.v1.Pod", pod),
    ("api.core.v1.PodSpec", pod_spec),
    ("api.core.v1.PodStatus", pod_status),
    ("api.core.v1.ReplicationController", replication_controller),
    ("api.core.v1.Secret", secret),
    ("api.core.v1.Volume", volume),
    ("api.core.v1.ImageVolumeSource", image),
];

fn container(fields: &mut Fields) {
    let policy = pull_policy(text(fields, "image"));
    set(fields, "imagePullPolicy", || policy.into());
}

fn image(fields: &mut Fields) {
    let policy = pull_policy(text(fields, "reference"));
    set(fields, "pullPolicy", || policy.into());
}

/// Merges `stringData` into `data`, overwriting equal keys.
fn secret(fields: &mut Fields) {
    let Some(Value::Object(texts)) = fields.remove("stringData") else {
        return;
    };
    let Some(data) = inner(fields, "data") else {
        return;
    };
    for (key, text) in texts {
        let text = text.as_str().unwrap_or_default();
        data.insert(key, STANDARD.encode(text).into());
    }
}

/// A volume without a source is an `emptyDir`.
fn volume(fields: &mut Fields) {
    let has_source = fields
        .iter()
        .any(|(name, value)| name != "name" && !value.is_null());
    if !has_source {
        fields.insert("emptyDir".to_owned(), json!({}));
    }
}

fn pod_spec(fields: &mut Fields) {
    // `serviceAccount` is a deprecated alias of `serviceAccountName`.
    if is_unset(fields, "serviceAccountName") {
        let old = text(fields, "serviceAccount").to_owned();
        if !old.is_empty() {
            fields.insert("serviceAccountName".to_owned(), old.into());
        }
    }
    let name = text(fields, "serviceAccountName").to_owned();
    if !name.is_empty() {
        fields.insert("serviceAccount".to_owned(), name.into());
    }
}

fn pod(fields: &mut Fields) {
    let Some(spec) = inner(fields, "spec") else {
        return;
    };
    if spec
        .get("terminationGracePeriodSeconds")
        .and_then(Value::as_i64)
        .is_some_and(|seconds| seconds < 0)
    {
        spec.insert("terminationGracePeriodSeconds".to_owned(), 1.into());
    }
    set(spec, "enableServiceLinks", || true.into());
    let on_host = spec.get("hostNetwork") == Some(&Value::Bool(true));
    for list in ["containers", "initContainers"] {
        let containers = spec.get_mut(list).and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten() {
            requests(container);
            if on_host {
                host_ports(container);
            }
        }
    }
}

/// A missing request defaults to the limit.
fn requests(container: &mut Value) {
    let resources = &container["resources"];
    let missing = map(&resources["limits"]).filter(|it| resources["requests"].get(it.0).is_none());
    let limits: Vec<_> = missing.map(|it| (it.0.clone(), it.1.clone())).collect();
    if limits.is_empty() {
        return;
    }
    let resources = container["resources"].as_object_mut();
    let Some(requests) = resources.and_then(|resources| inner(resources, "requests")) else {
        return;
    };
    requests.extend(limits);
}

/// With `hostNetwork`, `hostPort` defaults to `containerPort`.
fn host_ports(container: &mut Value) {
    let ports = container.get_mut("ports").and_then(Value::as_array_mut);
    for port in ports.into_iter().flatten().filter_map(Value::as_object_mut) {
        if port.get("hostPort").and_then(Value::as_i64).unwrap_or(0) == 0 {
            let own = port.get("containerPort").cloned().unwrap_or_default();
            port.insert("hostPort".to_owned(), own);
        }
    }
}

/// Keeps `podIP` and the first of `podIPs` in sync.
fn pod_status(fields: &mut Fields) {
    let address = text(fields, "podIP").to_owned();
    let first = fields
        .get("podIPs")
        .and_then(|all| all[0]["ip"].as_str())
        .unwrap_or_default()
        .to_owned();
    if !address.is_empty() && first != address {
        fields.insert("podIPs".to_owned(), json!([{"ip": address}]));
    } else if address.is_empty() && !first.is_empty() {
        fields.insert("podIP".to_owned(), first.into());
    }
}

/// The label by which selectors find a namespace by name.
fn namespace(fields: &mut Fields) {
    let Some(metadata) = inner(fields, "metadata") else {
        return;
    };
    let name = text(metadata, "name").to_owned();
    if !name.is_empty()
        && let Some(labels) = inner(metadata, "labels")
    {
        labels.insert("kubernetes.io/metadata.name".to_owned(), name.into());
    }
}

/// `podCIDR` is the first of `podCIDRs`, and replaces them if they disagree.
fn node_spec(fields: &mut Fields) {
    let single = text(fields, "podCIDR").to_owned();
    let first = fields
        .get("podCIDRs")
        .and_then(|all| all[0].as_str())
        .unwrap_or_default()
        .to_owned();
    if single.is_empty() && !first.is_empty() {
        fields.insert("podCIDR".to_owned(), first.into());
    } else if single != first {
        fields.insert("podCIDRs".to_owned(), json!([single]));
    }
}

/// The inline spec of a VolumeAttachment does not get these.
fn persistent_volume(fields: &mut Fields) {
    if let Some(spec) = inner(fields, "spec") {
        set(spec, "persistentVolumeReclaimPolicy", || "Retain".into());
        spec.entry("volumeMode")
            .or_insert_with(|| "Filesystem".into());
    }
}

fn node(fields: &mut Fields) {
    if let Some(capacity) = fields.get("capacity").cloned() {
        set(fields, "allocatable", || capacity);
    }
}

fn replication_controller(fields: &mut Fields) {
    let labels = fields
        .get("spec")
        .map(|spec| spec["template"]["metadata"]["labels"].clone());
    let Some(labels @ Value::Object(_)) = labels else {
        return;
    };
    if let Some(spec) = inner(fields, "spec")
        && spec
            .get("selector")
            .and_then(Value::as_object)
            .is_none_or(Map::is_empty)
    {
        spec.insert("selector".to_owned(), labels.clone());
    }
    if let Some(metadata) = inner(fields, "metadata")
        && metadata
            .get("labels")
            .and_then(Value::as_object)
            .is_none_or(Map::is_empty)
    {
        metadata.insert("labels".to_owned(), labels);
    }
}

/// In a LimitRange, the default limit falls back to `max`, and the default request to that limit or to `min`.
fn limits(fields: &mut Fields) {
    if text(fields, "type") != "Container" {
        return;
    }
    let of = |fields: &Fields, name: &str| {
        fields
            .get(name)
            .and_then(Value::as_object)
            .cloned()
            .unwrap_or_default()
    };
    let mut default = of(fields, "default");
    for (name, value) in of(fields, "max") {
        default.entry(name).or_insert(value);
    }
    let mut request = of(fields, "defaultRequest");
    for (name, value) in default.clone().into_iter().chain(of(fields, "min")) {
        request.entry(name).or_insert(value);
    }
    for (name, result) in [("default", default), ("defaultRequest", request)] {
        if !result.is_empty() {
            fields.insert(name.to_owned(), result.into());
        }
    }
}

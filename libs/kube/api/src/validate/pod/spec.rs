//! `PodSpec` validation: runs the checks of its parts in Kubernetes' order, and checks its scalar fields.

use std::collections::HashMap;

use serde_json::Value;

use super::{
    Pod, affinity, before, container, containers, dns, ephemeral, init, ports, resources, security,
    spread, toleration, volume, windows,
};
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, is_true, items, text};
use crate::validate::meta::{invalid_each, labels};
use crate::validate::name;

pub(super) fn check(
    spec: &Value,
    old: &Value,
    meta: Option<&Value>,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let claims = items(&spec["resourceClaims"]).iter();
    let claims = claims
        .map(|claim| text(&claim["name"]))
        .filter(|name| !name.is_empty());
    let mut pod = Pod {
        spec,
        old,
        meta,
        volumes: HashMap::new(),
        claims: claims.collect(),
    };
    if pod.grace().is_none() {
        let at = path.child("terminationGracePeriodSeconds");
        errors.push(Error::required(&at, ""));
    }
    pod.volumes = volume::all(&pod, &path.child("volumes"), errors);
    resources::claims(&pod, &path.child("resourceClaims"), errors);
    container::all(&pod, &path.child("containers"), errors);
    init::all(&pod, &path.child("initContainers"), errors);
    ephemeral::all(&pod, &path.child("ephemeralContainers"), errors);
    resources::of_pod(&pod, path, errors);
    ports::on_host(&pod, path, errors);
    one_of(
        &spec["restartPolicy"],
        &["Always", "OnFailure", "Never"],
        &path.child("restartPolicy"),
        errors,
    );
    let policies = ["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"];
    one_of(
        &spec["dnsPolicy"],
        &policies,
        &path.child("dnsPolicy"),
        errors,
    );
    errors.extend(labels(&spec["nodeSelector"], &path.child("nodeSelector")));
    security::of_pod(&pod, &path.child("securityContext"), errors);
    if is_true(&spec["shareProcessNamespace"]) && is_true(&spec["hostPID"]) {
        let detail = "ShareProcessNamespace and HostPID cannot both be enabled";
        errors.push(Error::invalid(
            &path.child("shareProcessNamespace"),
            true,
            detail,
        ));
    }
    affinity::check(&pod, &path.child("affinity"), errors);
    dns::check(spec, &path.child("dnsConfig"), errors);
    gates(spec, path, errors);
    spread::check(&pod, &path.child("topologySpreadConstraints"), errors);
    windows::host_processes(spec, path, errors);
    host_users(&pod, path, errors);
    dns::host_name(spec, path, errors);
    names(spec, path, errors);
    toleration::all(
        &spec["tolerations"],
        old,
        &path.child("tolerations"),
        errors,
    );
    dns::aliases(&spec["hostAliases"], &path.child("hostAliases"), errors);
    classes(spec, path, errors);
    let overhead = serde_json::json!({"limits": spec["overhead"]});
    resources::of_container(&pod, &overhead, &path.child("overhead"), errors);
    windows::system(&pod, path, errors);
    volume::of_variables(spec, path, errors);
}

/// Requires one of the supported values.
pub(super) fn one_of(value: &Value, known: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    match text(value) {
        "" => errors.push(Error::required(path, "")),
        found if known.contains(&found) => {}
        other => errors.push(Error::not_supported(path, other, known.iter().copied())),
    }
}

fn gates(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let at = path.child("readinessGates");
    for (index, gate) in items(&spec["readinessGates"]).iter().enumerate() {
        let kind = text(&gate["conditionType"]);
        errors.extend(invalid_each(
            name::qualified(kind),
            &at.index(index).child("conditionType"),
            kind,
        ));
    }
    let at = path.child("schedulingGates");
    let gates: Vec<&str> = items(&spec["schedulingGates"])
        .iter()
        .map(|gate| text(&gate["name"]))
        .collect();
    for (index, gate) in gates.iter().enumerate() {
        let at = at.index(index);
        errors.extend(invalid_each(name::qualified(gate), &at, gate));
        if gates[..index].contains(gate) {
            errors.push(Error::duplicate(&at, *gate));
        }
    }
}

/// `hostUsers: false` excludes the other host namespaces.
fn host_users(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    if pod.has_host_users() {
        return;
    }
    let detail = "when `hostUsers` is false";
    let had = pod.old["hostUsers"] == false;
    if is_true(&pod.spec["hostNetwork"]) && !(had && is_true(&pod.old["hostNetwork"])) {
        errors.push(Error::forbidden(&path.child("hostNetwork"), detail));
    }
    for (field, shown) in [("hostPID", "HostPID"), ("hostIPC", "HostIPC")] {
        if is_true(&pod.spec[field]) {
            errors.push(Error::forbidden(&path.child(shown), detail));
        }
    }
    let has_devices = |container: &Value| !items(&container["volumeDevices"]).is_empty();
    if had && before::any_container(pod.old, has_devices) {
        return;
    }
    containers(pod.spec, path, |container, path| {
        if has_devices(container) {
            errors.push(Error::forbidden(&path.child("volumeDevices"), detail));
        }
    });
}

fn names(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let account = text(&spec["serviceAccountName"]);
    if !account.is_empty() {
        let at = path.child("serviceAccountName");
        errors.extend(invalid_each(name::subdomain(account), &at, account));
    }
    let node = text(&spec["nodeName"]);
    if !node.is_empty() {
        errors.extend(invalid_each(
            name::subdomain(node),
            &path.child("nodeName"),
            node,
        ));
    }
    let deadline = &spec["activeDeadlineSeconds"];
    if is_set(deadline) {
        let max = i64::from(i32::MAX);
        let problems = name::in_range(int(deadline), 1, max).into_iter();
        let at = path.child("activeDeadlineSeconds");
        errors.extend(problems.map(|detail| Error::invalid(&at, int(deadline), detail)));
    }
    for field in ["hostname", "subdomain"] {
        let value = text(&spec[field]);
        if !value.is_empty() {
            errors.extend(invalid_each(name::label(value), &path.child(field), value));
        }
    }
}

fn classes(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let priority = text(&spec["priorityClassName"]);
    if !priority.is_empty() {
        let at = path.child("priorityClassName");
        errors.extend(invalid_each(name::subdomain(priority), &at, priority));
    }
    if let Some(runtime) = spec["runtimeClassName"].as_str() {
        let at = path.child("runtimeClassName");
        errors.extend(invalid_each(name::subdomain(runtime), &at, runtime));
    }
    if is_set(&spec["preemptionPolicy"]) {
        let at = path.child("preemptionPolicy");
        one_of(
            &spec["preemptionPolicy"],
            &["PreemptLowerPriority", "Never"],
            &at,
            errors,
        );
    }
}

//! Validation of built-in objects, with Kubernetes' messages in the same order. There is one file per kind or family.
//!
//! Objects are canonical and already defaulted. `ObjectMeta` is validated in [`meta`], names and keys in [`name`].
//!
//! Source: Kubernetes' `pkg/apis/*/validation` and `pkg/registry/*/*/strategy.go`.

mod amounts;
mod api_service;
mod autoscaler;
mod budget;
mod claim;
mod config_map;
mod cron_job;
mod csi;
mod diff;
mod endpoints;
mod ingress;
mod ip;
mod job;
mod job_policy;
mod lease;
mod limit_range;
pub mod meta;
pub mod name;
mod namespace;
mod network_policy;
mod node;
mod numbers;
mod persistent_volume;
pub mod pod;
mod priority;
mod quota;
mod rbac;
mod replication;
mod rule;
mod runtime_class;
mod secret;
mod service;
mod shown;
mod signer;
mod stateful_set;
mod storage;
mod template;
pub mod tree;
mod volume;
pub mod warning;
mod webhook;
mod workload;

use std::collections::HashSet;

use serde_json::Value;

use self::name::Rule;
use crate::status::field::{Error, Path};
use tree::{items, text};

/// The kind of the object under validation, and the subresource that is written.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// The API group.
    pub group: &'a str,
    /// The kind, such as `Pod`.
    pub kind: &'a str,
    /// Whether the kind is namespaced.
    pub namespaced: bool,
    /// The subresource that is written, such as `status`; empty for the main resource.
    pub part: &'a str,
}

/// Validates an object on create.
#[must_use]
pub fn create(of: Subject<'_>, object: &Value) -> Vec<Error> {
    let path = Path::new("metadata");
    let rule = rule(of.group, of.kind);
    let mut errors = meta::create(&object["metadata"], of.namespaced, rule, &path);
    finalizers(of, &object["metadata"], &mut errors);
    errors.extend(match (of.group, of.kind) {
        ("", "ConfigMap") => config_map::check(object),
        ("", "Endpoints") => endpoints::check(object),
        ("", "LimitRange") => limit_range::check(object),
        ("", "Namespace") => namespace::check(object),
        ("", "Node") => node::check(object),
        ("", "PersistentVolume") => persistent_volume::create(object),
        ("", "PersistentVolumeClaim") => claim::create(object),
        ("", "Pod") => pod::create(object),
        ("", "PodTemplate") => replication::pod_template(object, &Value::Null),
        ("", "ReplicationController") => replication::controller(object, &Value::Null),
        ("", "ResourceQuota") => quota::check(object, &Value::Null),
        ("", "Secret") => secret::check(object),
        ("", "Service") => service::check(object),
        ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration") => {
            webhook::check(object, &Value::Null, false)
        }
        ("admissionregistration.k8s.io", "MutatingWebhookConfiguration") => {
            webhook::check(object, &Value::Null, true)
        }
        ("apiregistration.k8s.io", "APIService") => api_service::check(object),
        ("apps", "DaemonSet") => workload::daemon_set(&object["spec"], &Value::Null),
        ("apps", "Deployment") => workload::deployment(&object["spec"], &Value::Null),
        ("apps", "ReplicaSet") => workload::replica_set(&object["spec"], &Value::Null),
        ("apps", "StatefulSet") => stateful_set::create(&object["spec"]),
        ("autoscaling", "HorizontalPodAutoscaler") => autoscaler::check(object, &Value::Null),
        ("batch", "CronJob") => cron_job::check(object),
        ("batch", "Job") => job::check(object),
        ("discovery.k8s.io", "EndpointSlice") => endpoints::slice(object),
        ("coordination.k8s.io", "Lease") => lease::check(object),
        ("networking.k8s.io", "Ingress") => ingress::create(object),
        ("networking.k8s.io", "IngressClass") => ingress::class(object),
        ("networking.k8s.io", "NetworkPolicy") => network_policy::check(object),
        ("node.k8s.io", "RuntimeClass") => runtime_class::check(object),
        ("policy", "PodDisruptionBudget") => budget::check(object),
        ("rbac.authorization.k8s.io", "Role" | "ClusterRole") => rbac::role(object, of.namespaced),
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding") => {
            rbac::binding(object, of.namespaced)
        }
        ("scheduling.k8s.io", "PriorityClass") => priority::check(object),
        ("storage.k8s.io", "CSIDriver") => csi::driver(object, &Value::Null),
        ("storage.k8s.io", "CSINode") => csi::node(object, &Value::Null),
        ("storage.k8s.io", "CSIStorageCapacity") => csi::capacity(object, &Value::Null),
        ("storage.k8s.io", "StorageClass") => storage::class(object),
        ("storage.k8s.io", "VolumeAttachment") => csi::attachment(object, &Value::Null),
        ("storage.k8s.io", "VolumeAttributesClass") => storage::attributes(object),
        _ => Vec::new(),
    });
    once(errors)
}

/// Validates an update of `old` to `new`.
#[must_use]
pub fn update(of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = metadata(of, &new["metadata"], &old["metadata"]);
    errors.extend(match (of.group, of.kind, of.part) {
        ("", "Namespace", "status") => namespace::status(new),
        ("", "Namespace", "finalize") => namespace::check(new),
        ("", "PersistentVolumeClaim", "status") => claim::status(new),
        ("", "ReplicationController", "status") => replication::status(new),
        ("", "Pod", "status") => pod::update_status(new, old),
        ("", "Pod", "ephemeralcontainers") => pod::update_ephemeral(new, old),
        ("", "Pod", "resize") => pod::resize(new, old),
        ("policy", "PodDisruptionBudget", "status") => budget::status(new),
        ("networking.k8s.io", "Ingress", "status") => ingress::status(new, old),
        ("", "ResourceQuota", "status") => quota::status(new),
        ("autoscaling", "HorizontalPodAutoscaler", "status") => autoscaler::status(new),
        ("", "PersistentVolume", "status") => versioned(new),
        ("apiregistration.k8s.io", "APIService", "status") => api_service::status(new),
        ("storage.k8s.io", "VolumeAttachment", "status") => csi::attachment(new, old),
        (_, _, "status" | "finalize" | "approval") => Vec::new(),
        ("", "ConfigMap", _) => config_map::update(new, old),
        ("", "Endpoints", _) => endpoints::update(new, old),
        ("", "LimitRange", _) => limit_range::check(new),
        ("", "Node", _) => node::update(new, old),
        ("", "PersistentVolume", _) => persistent_volume::update(new, old),
        ("", "PersistentVolumeClaim", _) => claim::update(new, old),
        ("", "Pod", _) => pod::update(new, old),
        ("", "PodTemplate", _) => replication::pod_template(new, old),
        ("", "ReplicationController", _) => replication::controller(new, old),
        ("", "ResourceQuota", _) => quota::check(new, old),
        ("", "Secret", _) => secret::update(new, old),
        ("", "Service", _) => service::update(new, old),
        ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration", _) => {
            webhook::check(new, old, false)
        }
        ("admissionregistration.k8s.io", "MutatingWebhookConfiguration", _) => {
            webhook::check(new, old, true)
        }
        ("apiregistration.k8s.io", "APIService", _) => api_service::check(new),
        ("apps", "DaemonSet", _) => workload::daemon_set_update(new, old),
        ("apps", "Deployment", _) => workload::update(workload::deployment, new, old),
        ("apps", "ReplicaSet", _) => workload::update(workload::replica_set, new, old),
        ("apps", "StatefulSet", _) => stateful_set::update(new, old),
        ("autoscaling", "HorizontalPodAutoscaler", _) => autoscaler::check(new, old),
        ("batch", "CronJob", _) => cron_job::update(new, old),
        ("batch", "Job", _) => job::update(new, old),
        ("discovery.k8s.io", "EndpointSlice", _) => endpoints::slice_update(new, old),
        ("coordination.k8s.io", "Lease", _) => lease::check(new),
        ("networking.k8s.io", "Ingress", _) => ingress::check(new),
        ("networking.k8s.io", "IngressClass", _) => ingress::class_update(new, old),
        ("networking.k8s.io", "NetworkPolicy", _) => network_policy::update(new, old),
        ("node.k8s.io", "RuntimeClass", _) => runtime_class::update(new, old),
        ("policy", "PodDisruptionBudget", _) => budget::check(new),
        ("rbac.authorization.k8s.io", "Role" | "ClusterRole", _) => rbac::role(new, of.namespaced),
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding", _) => {
            rbac::binding_update(new, old, of.namespaced)
        }
        ("scheduling.k8s.io", "PriorityClass", _) => priority::update(new, old),
        ("storage.k8s.io", "CSIDriver", _) => csi::driver(new, old),
        ("storage.k8s.io", "CSINode", _) => csi::node(new, old),
        ("storage.k8s.io", "CSIStorageCapacity", _) => csi::capacity(new, old),
        ("storage.k8s.io", "VolumeAttachment", _) => csi::attachment(new, old),
        ("storage.k8s.io", "VolumeAttributesClass", _) => storage::attributes_update(new, old),
        ("storage.k8s.io", "StorageClass", _) => storage::class_update(new, old),
        _ => Vec::new(),
    });
    once(errors)
}

/// What is wrong with metadata that takes the place of others. Some kinds are looked at as if they were new, too.
fn metadata(of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    let path = Path::new("metadata");
    let is_as_new = match (of.kind, of.part) {
        (
            "LimitRange"
            | "CSINode"
            | "VolumeAttachment"
            | "MutatingWebhookConfiguration"
            | "ValidatingWebhookConfiguration",
            _,
        )
        | ("Pod", "" | "resize" | "ephemeralcontainers") => true,
        (
            "ConfigMap"
            | "CSIStorageCapacity"
            | "PersistentVolume"
            | "PersistentVolumeClaim"
            | "Secret"
            | "StorageClass"
            | "VolumeAttributesClass",
            part,
        ) => part.is_empty(),
        ("ReplicationController", _) => new["name"] != old["name"],
        _ => false,
    };
    let mut errors = meta::create(new, of.namespaced, name::path_segment, &path);
    errors.extend(meta::update(new, old, &path));
    finalizers(of, new, &mut errors);
    if is_as_new {
        let rule = rule(of.group, of.kind);
        errors.extend(meta::create(new, of.namespaced, rule, &path));
    }
    errors
}

/// Removes duplicate errors.
fn once(errors: Vec<Error>) -> Vec<Error> {
    let mut seen = HashSet::new();
    let is_new = |error: &Error| seen.insert(error.to_string());
    errors.into_iter().filter(is_new).collect()
}

/// What the names of a kind look like.
#[must_use]
pub fn rule(group: &str, kind: &str) -> Rule {
    match (group, kind) {
        // Those of services since 1.37.
        ("", "Namespace" | "Service") | ("apps", "StatefulSet") => name::is_label_name,
        // Names of users and the like stand in them.
        ("rbac.authorization.k8s.io", _)
        | (_, "Event")
        | ("certificates.k8s.io", "CertificateSigningRequest" | "ClusterTrustBundle")
        | ("apiregistration.k8s.io", _) => name::path_segment,
        ("networking.k8s.io", "IPAddress") => ip_address,
        _ => name::is_subdomain_name,
    }
}

/// Some kinds ask once more for the version that a status is of.
fn versioned(object: &Value) -> Vec<Error> {
    let missing = text(&object["metadata"]["resourceVersion"]).is_empty();
    let missing = missing.then(|| Error::required(&Path::new("resourceVersion"), ""));
    missing.into_iter().collect()
}

/// The name of an `IPAddress` is one, in its shortest form.
fn ip_address(name: &str, _: bool) -> Vec<String> {
    match name.parse::<std::net::IpAddr>() {
        Ok(ip) if ip.to_string() == name => Vec::new(),
        Ok(ip) => vec![format!("must be in canonical form (\"{ip}\")")],
        Err(_) => vec!["must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)".to_owned()],
    }
}

/// Finalizers of built-in kinds have a domain, but for those that Kubernetes knows. The kinds of the API itself
/// are checked as custom objects are.
fn finalizers(of: Subject<'_>, meta: &Value, errors: &mut Vec<Error>) {
    if matches!(
        of.group,
        "admissionregistration.k8s.io" | "apiextensions.k8s.io" | "apiregistration.k8s.io"
    ) {
        return;
    }
    let path = Path::new("metadata.finalizers");
    for (at, name) in items(&meta["finalizers"]).iter().map(text).enumerate() {
        errors.extend(finalizer(name, &path.index(at)));
    }
}

fn finalizer(name: &str, path: &Path<'_>) -> Option<Error> {
    let is_known = matches!(name, "kubernetes" | "orphan" | "foregroundDeletion");
    let detail = "name is neither a standard finalizer name nor is it fully qualified";
    (!is_known && !name.contains('/')).then(|| Error::invalid(path, name, detail))
}

#[cfg(test)]
mod tests;

//! Validation of built-in objects, with Kubernetes' messages in the same order. There is one file per kind or family.
//!
//! Objects are canonical and already defaulted. `ObjectMeta` is validated in [`meta`], names and keys in [`name`].
//! The errors of the metadata come first, then those of the kind's own rules, then the declarative ones.
//!
//! Source: Kubernetes' `pkg/apis/*/validation` and `pkg/registry/*/*/strategy.go`.

pub mod admission;
mod amounts;
mod api_service;
mod autoscaler;
mod bound;
mod certificate;
mod condition;
mod config_map;
mod cron_job;
mod csi;
mod declarative;
mod device;
mod diff;
mod embedded;
mod endpoints;
mod event;
mod excerpts;
mod field;
mod flow_control;
mod host;
mod ingress;
mod ip;
mod job;
mod job_policy;
mod job_status;
mod lease;
mod limit_range;
pub mod meta;
mod metadata;
mod migration;
pub mod name;
mod namespace;
mod network_policy;
mod node;
mod numbers;
mod pdb;
mod persistent_volume;
pub mod pod;
mod priority;
mod pvc;
mod quota;
mod rbac;
mod replication;
mod revision;
mod runtime_class;
mod secret;
mod service;
mod service_cidr;
mod shown;
mod signer;
mod stateful_set;
mod storage;
mod template;
mod volume;
pub mod warning;
mod workload;
mod workload_status;

use std::collections::HashSet;

use serde_json::Value;

use self::field::{Field, collect};
pub use self::host::Host;
pub use self::metadata::rule;
use crate::status::field::{Error, Path};
use crate::unstructured::text;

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

/// Validates an object on create, but for the rules that need a [`Host`].
#[must_use]
pub fn create(of: Subject<'_>, object: &Value) -> Vec<Error> {
    create_on(&(), of, object)
}

/// Validates an update of `old` to `new`, but for the rules that need a [`Host`].
#[must_use]
pub fn update(of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    update_on(&(), of, new, old)
}

/// Validates an object on create.
#[must_use]
pub fn create_on(host: &dyn Host, of: Subject<'_>, object: &Value) -> Vec<Error> {
    let mut errors = metadata::create(of, object);
    errors.extend(created(host, of, object));
    if errors.is_empty() {
        errors = metadata::fallback(of, object);
    }
    declarative::extend(of.group, of.kind, object, &Value::Null, &mut errors);
    bound::reported(errors)
}

/// Validates an update of `old` to `new`.
///
/// An error for which `old` could not be created today is not reported, so that an object that an earlier release
/// stored can still be changed and lose its finalizers.
#[must_use]
pub fn update_on(host: &dyn Host, of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    excerpts::checked(of, new, old, |new, old| new_errors(host, of, new, old))
}

/// Validates the cluster IPs and IP families of a Service, as its allocator needs them. `old` is null on create.
#[must_use]
pub fn service_cluster_ips(new: &Value, old: &Value) -> Vec<Error> {
    collect(new, old, |service| {
        service::cluster_ips::check(&service.get("spec"))
    })
}

fn new_errors(host: &dyn Host, of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = metadata::update(of, new, old);
    errors.extend(match of.part {
        "" => updated(host, of, new, old),
        _ => subresource_updated(host, of, new, old),
    });
    let was_full = bound::is_full(&errors);
    declarative::extend(of.group, of.kind, new, old, &mut errors);
    // A full list may lack the one error that is new.
    if !errors.is_empty() && !was_full && !bound::is_full(&errors) {
        let stored = create_on(host, Subject { part: "", ..of }, old);
        let stored: HashSet<String> = stored.iter().map(Error::to_string).collect();
        errors.retain(|error| !stored.contains(&error.to_string()));
    }
    bound::reported(errors)
}

fn created(host: &dyn Host, of: Subject<'_>, object: &Value) -> Vec<Error> {
    let run = |check: &dyn Fn(&Field<'_>)| collect(object, &Value::Null, check);
    match (of.group, of.kind) {
        ("", "ConfigMap") => config_map::check(object),
        ("", "Endpoints") => endpoints::check(object),
        ("", "Event") => run(&event::core),
        ("", "LimitRange") => limit_range::check(object),
        ("", "Namespace") => namespace::check(object),
        ("", "Node") => run(&node::create),
        ("", "PersistentVolume") => persistent_volume::create(object),
        ("", "PersistentVolumeClaim") => pvc::create(object),
        ("", "Pod") => pod::create(object),
        ("", "PodTemplate") => replication::pod_template(object, &Value::Null),
        ("", "ReplicationController") => replication::controller(object, &Value::Null),
        ("", "ResourceQuota") => quota::check(object, &Value::Null),
        ("", "Secret") => secret::check(object),
        ("", "Service") => run(&service::check),
        ("admissionregistration.k8s.io", _) => {
            admission::without_expressions(of, object, &Value::Null)
        }
        ("apiregistration.k8s.io", "APIService") => api_service::check(object),
        ("apps", "ControllerRevision") => run(&revision::create),
        ("apps", "DaemonSet") => workload::daemon_set(&object["spec"], &Value::Null),
        ("apps", "Deployment") => workload::deployment(&object["spec"], &Value::Null),
        ("apps", "ReplicaSet") => workload::replica_set(&object["spec"], &Value::Null),
        ("apps", "StatefulSet") => stateful_set::create(&object["spec"]),
        ("autoscaling", "HorizontalPodAutoscaler") => autoscaler::check(object, &Value::Null),
        ("batch", "CronJob") => cron_job::check(object),
        ("batch", "Job") => job::check(object),
        ("certificates.k8s.io", "CertificateSigningRequest") => {
            run(&|csr| certificate::request::check(csr, ""))
        }
        ("certificates.k8s.io", "ClusterTrustBundle") => run(&certificate::bundle::check),
        ("certificates.k8s.io", "PodCertificateRequest") => run(&certificate::pod_request::create),
        ("discovery.k8s.io", "EndpointSlice") => endpoints::slice(object),
        ("coordination.k8s.io", "Lease") => lease::check(object),
        ("events.k8s.io", "Event") => run(&event::strict),
        ("flowcontrol.apiserver.k8s.io", "FlowSchema") => run(&flow_control::schema::check),
        ("flowcontrol.apiserver.k8s.io", "PriorityLevelConfiguration") => {
            run(&flow_control::level::check)
        }
        ("networking.k8s.io", "IPAddress") => run(&service_cidr::address),
        ("networking.k8s.io", "ServiceCIDR") => run(&service_cidr::create),
        ("networking.k8s.io", "Ingress") => ingress::create(object),
        ("networking.k8s.io", "IngressClass") => ingress::class(object),
        ("networking.k8s.io", "NetworkPolicy") => network_policy::check(object),
        ("node.k8s.io", "RuntimeClass") => runtime_class::check(object),
        ("policy", "PodDisruptionBudget") => pdb::check(object),
        ("rbac.authorization.k8s.io", "Role" | "ClusterRole") => rbac::role(object, of.namespaced),
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding") => {
            rbac::binding(object, of.namespaced)
        }
        ("resource.k8s.io", "DeviceClass") => run(&|class| device::class(class, host)),
        ("resource.k8s.io", "DeviceTaintRule") => run(&device::taint_rule),
        ("resource.k8s.io", "ResourceClaim") => run(&|claim| device::claim::create(claim, host)),
        ("resource.k8s.io", "ResourceClaimTemplate") => {
            run(&|template| device::claim::template(template, host))
        }
        ("resource.k8s.io", "ResourceSlice") => run(&device::slice::check),
        ("scheduling.k8s.io", "PriorityClass") => priority::check(object),
        ("storage.k8s.io", "CSIDriver") => csi::driver(object, &Value::Null),
        ("storage.k8s.io", "CSINode") => csi::node(object, &Value::Null),
        ("storage.k8s.io", "CSIStorageCapacity") => csi::capacity(object, &Value::Null),
        ("storage.k8s.io", "StorageClass") => storage::class(object),
        ("storage.k8s.io", "VolumeAttachment") => csi::attachment(object, &Value::Null),
        ("storage.k8s.io", "VolumeAttributesClass") => storage::attributes(object),
        ("storagemigration.k8s.io", "StorageVersionMigration") => run(&migration::check),
        _ => Vec::new(),
    }
}

fn subresource_updated(host: &dyn Host, of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    let run = |check: &dyn Fn(&Field<'_>)| collect(new, old, check);
    match (of.group, of.kind, of.part) {
        ("", "Namespace", "status") => namespace::status(new),
        ("", "Namespace", "finalize") => namespace::finalize(new),
        ("", "PersistentVolumeClaim", "status") => pvc::status(new),
        ("", "Node", "status") => run(&node::status),
        ("", "Service", "status") => run(&service::load_balancer::status),
        ("", "ReplicationController", "status") | ("apps", _, "status") => {
            run(&|workload| workload_status::check(of.kind, workload))
        }
        ("", "Pod", "status") => pod::update_status(new, old),
        ("", "Pod", "ephemeralcontainers") => pod::update_ephemeral(new, old),
        ("", "Pod", "resize") => pod::resize(new, old),
        ("policy", "PodDisruptionBudget", "status") => pdb::status(new),
        ("networking.k8s.io", "Ingress", "status") => ingress::status(new, old),
        ("", "ResourceQuota", "status") => quota::status(new),
        ("autoscaling", "HorizontalPodAutoscaler", "status") => autoscaler::status(new),
        ("", "PersistentVolume", "status") => versioned(new),
        ("apiregistration.k8s.io", "APIService", "status") => api_service::status(new),
        ("storage.k8s.io", "VolumeAttachment", "status") => csi::attachment(new, old),
        ("batch", "Job", "status") => run(&job_status::check),
        ("certificates.k8s.io", "CertificateSigningRequest", _) => {
            run(&|csr| certificate::request::check(csr, of.part))
        }
        ("certificates.k8s.io", "PodCertificateRequest", "status") => {
            run(&|request| certificate::pod_request::status(request, host))
        }
        ("flowcontrol.apiserver.k8s.io", _, "status") => run(&flow_control::status),
        ("resource.k8s.io", "DeviceTaintRule", "status") => run(&device::taint_rule_status),
        ("resource.k8s.io", "ResourceClaim", "status") => run(&device::claim_status::check),
        ("storagemigration.k8s.io", "StorageVersionMigration", "status") => run(&migration::status),
        ("admissionregistration.k8s.io", ..) => admission::without_expressions(of, new, old),
        (_, _, "status") => Vec::new(),
        // The scale subresource changes the spec.
        _ => updated(host, of, new, old),
    }
}

fn updated(host: &dyn Host, of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    let run = |check: &dyn Fn(&Field<'_>)| collect(new, old, check);
    match (of.group, of.kind) {
        ("", "ConfigMap") => config_map::update(new, old),
        ("", "Endpoints") => endpoints::update(new, old),
        ("", "LimitRange") => limit_range::check(new),
        ("", "Node") => run(&node::update),
        ("", "PersistentVolume") => persistent_volume::update(new, old),
        ("", "PersistentVolumeClaim") => pvc::update(new, old),
        ("", "Pod") => pod::update(new, old),
        ("", "PodTemplate") => replication::pod_template(new, old),
        ("", "ReplicationController") => replication::controller(new, old),
        ("", "ResourceQuota") => quota::check(new, old),
        ("", "Secret") => secret::update(new, old),
        ("", "Service") => run(&service::check),
        ("admissionregistration.k8s.io", _) => admission::without_expressions(of, new, old),
        ("apiregistration.k8s.io", "APIService") => api_service::check(new),
        ("apps", "DaemonSet") => workload::daemon_set_update(new, old),
        ("apps", "Deployment") => workload::update(workload::deployment, new, old),
        ("apps", "ReplicaSet") => workload::update(workload::replica_set, new, old),
        ("apps", "StatefulSet") => stateful_set::update(new, old),
        ("autoscaling", "HorizontalPodAutoscaler") => autoscaler::check(new, old),
        ("batch", "CronJob") => cron_job::update(new, old),
        ("batch", "Job") => job::update(new, old),
        ("discovery.k8s.io", "EndpointSlice") => endpoints::slice_update(new, old),
        ("coordination.k8s.io", "Lease") => lease::check(new),
        ("networking.k8s.io", "Ingress") => ingress::update(new, old),
        ("networking.k8s.io", "IngressClass") => ingress::class_update(new, old),
        ("networking.k8s.io", "NetworkPolicy") => network_policy::update(new, old),
        ("node.k8s.io", "RuntimeClass") => runtime_class::check(new),
        ("policy", "PodDisruptionBudget") => pdb::update(new, old),
        ("rbac.authorization.k8s.io", "Role" | "ClusterRole") => rbac::role(new, of.namespaced),
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding") => {
            rbac::binding_update(new, old, of.namespaced)
        }
        ("scheduling.k8s.io", "PriorityClass") => priority::update(new, old),
        ("storage.k8s.io", "CSIDriver") => csi::driver(new, old),
        ("storage.k8s.io", "CSINode") => csi::node(new, old),
        ("storage.k8s.io", "CSIStorageCapacity") => csi::capacity(new, old),
        ("storage.k8s.io", "VolumeAttachment") => csi::attachment(new, old),
        ("storage.k8s.io", "VolumeAttributesClass") => storage::attributes_update(new, old),
        ("storage.k8s.io", "StorageClass") => storage::class_update(new, old),
        ("", "Event") => run(&event::core),
        ("apps", "ControllerRevision") => run(&revision::update),
        ("certificates.k8s.io", "CertificateSigningRequest") => {
            run(&|csr| certificate::request::check(csr, ""))
        }
        ("certificates.k8s.io", "ClusterTrustBundle") => run(&certificate::bundle::check),
        ("certificates.k8s.io", "PodCertificateRequest") => run(&certificate::pod_request::update),
        ("events.k8s.io", "Event") => run(&event::strict),
        ("flowcontrol.apiserver.k8s.io", "FlowSchema") => run(&flow_control::schema::check),
        ("flowcontrol.apiserver.k8s.io", "PriorityLevelConfiguration") => {
            run(&flow_control::level::check)
        }
        ("networking.k8s.io", "IPAddress") => run(&service_cidr::address),
        ("networking.k8s.io", "ServiceCIDR") => run(&service_cidr::update),
        ("resource.k8s.io", "DeviceClass") => run(&|class| device::class(class, host)),
        ("resource.k8s.io", "DeviceTaintRule") => run(&device::taint_rule),
        ("resource.k8s.io", "ResourceClaimTemplate") => {
            run(&|template| device::claim::template(template, host))
        }
        ("resource.k8s.io", "ResourceSlice") => run(&device::slice::check),
        ("storagemigration.k8s.io", "StorageVersionMigration") => run(&migration::check),
        _ => Vec::new(),
    }
}

/// Some kinds require `resourceVersion` a second time on status updates.
fn versioned(object: &Value) -> Vec<Error> {
    let missing = text(&object["metadata"]["resourceVersion"]).is_empty();
    let missing = missing.then(|| Error::required(&Path::new("resourceVersion"), ""));
    missing.into_iter().collect()
}

#[cfg(test)]
mod tests;

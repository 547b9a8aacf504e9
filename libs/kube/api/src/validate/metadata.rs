//! Which rules of [`meta`] apply to each built-in kind.

use serde_json::Value;

use super::certificate::bundle;
use super::field::collect;
use super::name::{self, Rule};
use super::{Subject, ip, meta};
use crate::status::field::{Error, Path};
use crate::unstructured::text;

const PATH: Path<'static> = Path::new("metadata");

/// Returns the rule for the names of a kind.
#[must_use]
pub fn rule(group: &str, kind: &str) -> Rule {
    match (group, kind) {
        ("", "Namespace" | "Service") | ("apps", "StatefulSet") => name::is_label_name,
        ("rbac.authorization.k8s.io" | "apiregistration.k8s.io", _)
        | (_, "Event")
        | ("certificates.k8s.io", "CertificateSigningRequest" | "ClusterTrustBundle")
        | ("policy", "PodDisruptionBudget") => name::path_segment,
        ("networking.k8s.io", "IPAddress") => ip_address,
        _ => name::is_subdomain_name,
    }
}

/// Validates the metadata of a new object by the rules of its kind.
pub(super) fn create(of: Subject<'_>, object: &Value) -> Vec<Error> {
    let any: Rule = |_, _| Vec::new();
    let rule = match of.kind {
        "Event" | "PodDisruptionBudget" => return Vec::new(),
        _ if checks_name_elsewhere(of.kind) => any,
        kind => rule(of.group, kind),
    };
    let mut errors = match of.kind {
        "ClusterTrustBundle" => collect(object, &Value::Null, bundle::name),
        _ => Vec::new(),
    };
    errors.extend(meta::create(
        &object["metadata"],
        of.namespaced,
        rule,
        &PATH,
    ));
    finalizers(of, object, &mut errors);
    errors
}

/// Validates what holds for all kinds, if [`create`] has not. Kubernetes does so only if it has found no other error.
pub(super) fn fallback(of: Subject<'_>, object: &Value) -> Vec<Error> {
    let is_needed = match of.kind {
        // A malformed name counts as an error already, although its rule is declarative.
        "DeviceClass" | "ReplicationController" => {
            name::subdomain(text(&object["metadata"]["name"])).is_empty()
        }
        kind => checks_name_elsewhere(kind) || matches!(kind, "Event" | "PodDisruptionBudget"),
    };
    if is_needed {
        return meta::create(
            &object["metadata"],
            of.namespaced,
            name::path_segment,
            &PATH,
        );
    }
    Vec::new()
}

/// Validates the metadata of an update.
pub(super) fn update(of: Subject<'_>, new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = meta::create(&new["metadata"], of.namespaced, name::path_segment, &PATH);
    errors.extend(meta::update(&new["metadata"], &old["metadata"], &PATH));
    if repeats_create(of) {
        errors.extend(create(of, new));
    } else {
        finalizers(of, new, &mut errors);
    }
    errors
}

/// Returns whether a kind's name has a declarative rule, one that depends on the spec, or none.
fn checks_name_elsewhere(kind: &str) -> bool {
    matches!(
        kind,
        "CertificateSigningRequest"
            | "ClusterTrustBundle"
            | "DeviceClass"
            | "ReplicationController"
    )
}

/// Returns whether an update is also validated as a create.
fn repeats_create(of: Subject<'_>) -> bool {
    match of.kind {
        "CSINode"
        | "CSIStorageCapacity"
        | "ClusterTrustBundle"
        | "ConfigMap"
        | "Endpoints"
        | "EndpointSlice"
        | "FlowSchema"
        | "IPAddress"
        | "Ingress"
        | "IngressClass"
        | "LimitRange"
        | "Namespace"
        | "Node"
        | "PersistentVolume"
        | "PersistentVolumeClaim"
        | "PriorityLevelConfiguration"
        | "ResourceClaim"
        | "ResourceClaimTemplate"
        | "RuntimeClass"
        | "Secret"
        | "ServiceAccount"
        | "StorageClass"
        | "StorageVersionMigration"
        | "VolumeAttributesClass"
        | "ControllerRevision" => of.part.is_empty(),
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" | "VolumeAttachment" => {
            true
        }
        "Pod" => of.part != "status",
        _ => false,
    }
}

/// The finalizers of most built-in kinds need a domain.
fn finalizers(of: Subject<'_>, object: &Value, errors: &mut Vec<Error>) {
    let is_exempt = matches!(
        of.group,
        "admissionregistration.k8s.io"
            | "apiextensions.k8s.io"
            | "apiregistration.k8s.io"
            | "coordination.k8s.io"
            | "node.k8s.io"
            | "policy"
    );
    if !is_exempt && of.kind != "Event" {
        meta::standard_finalizers(&object["metadata"], errors);
    }
}

/// The name of an IPAddress is the address in canonical form.
fn ip_address(name: &str, _: bool) -> Vec<String> {
    let mut errors = Vec::new();
    ip::canonical(name, &PATH, &mut errors);
    errors.into_iter().map(|error| error.detail).collect()
}

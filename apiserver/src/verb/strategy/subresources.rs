//! Subresource updates, such as `status`: only the subresource's fields change, and the rest is kept.

use serde_json::Value;

use crate::object;
use crate::registry::ServedResource;

/// Kinds whose metadata a write of the status leaves alone, by group and resource (upstream's strategies that call
/// `ResetObjectMetaForStatus`, or restore the metadata themselves).
const OWN_METADATA: [(&str, &str); 15] = [
    (
        "admissionregistration.k8s.io",
        "validatingadmissionpolicies",
    ),
    ("apiextensions.k8s.io", "customresourcedefinitions"),
    ("apiregistration.k8s.io", "apiservices"),
    ("certificates.k8s.io", "podcertificaterequests"),
    ("flowcontrol.apiserver.k8s.io", "flowschemas"),
    (
        "flowcontrol.apiserver.k8s.io",
        "prioritylevelconfigurations",
    ),
    ("networking.k8s.io", "servicecidrs"),
    ("resource.k8s.io", "devicetaintrules"),
    ("resource.k8s.io", "resourceclaims"),
    ("resource.k8s.io", "resourcepoolstatusrequests"),
    ("scheduling.k8s.io", "compositepodgroups"),
    ("scheduling.k8s.io", "podgroups"),
    ("storage.k8s.io", "csinodes"),
    ("storage.k8s.io", "volumeattachments"),
    ("storagemigration.k8s.io", "storageversionmigrations"),
];

/// What a write of the status changes. Controllers keep notes in the metadata as they write it: the revision of a
/// Deployment is one.
pub(super) fn of_status(endpoint: &ServedResource) -> &'static [&'static str] {
    let (group, resource) = (&*endpoint.group, &*endpoint.plural);
    if endpoint.custom.is_some() || OWN_METADATA.contains(&(group, resource)) {
        return &["/status"];
    }
    match (group, resource) {
        ("apps", "deployments") => &[
            "/status",
            "/metadata/annotations",
            "/metadata/finalizers",
            "/metadata/ownerReferences",
        ],
        ("", "pods") => &[
            "/status",
            "/metadata/annotations",
            "/metadata/finalizers",
            "/metadata/labels",
        ],
        _ => &[
            "/status",
            "/metadata/annotations",
            "/metadata/finalizers",
            "/metadata/labels",
            "/metadata/ownerReferences",
        ],
    }
}

/// Restores everything but a subresource's fields and the `managedFields`, which are all that its write may change.
pub(super) fn keep_all_but(new: &mut Value, old: &Value, part: &[&str]) {
    let written = std::mem::replace(new, old.clone());
    for pointer in part {
        let (parent, field) = pointer.rsplit_once('/').unwrap_or(("", pointer));
        let parent = new.pointer_mut(parent).and_then(Value::as_object_mut);
        match (parent, written.pointer(pointer)) {
            (Some(parent), Some(value)) => {
                parent.insert(field.to_owned(), value.clone());
            }
            (Some(parent), None) => {
                parent.remove(field);
            }
            (None, _) => {}
        }
    }
    for field in ["resourceVersion", "managedFields"] {
        object::set(new, field, written["metadata"].get(field).cloned());
    }
}

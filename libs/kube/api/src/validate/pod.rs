//! Pod and pod template validation.
//!
//! Validation ratchets, as in Kubernetes: a rule that was added later does not reject an object that already broke it.
//! Such rules check the old spec through [`before`], and only once they have found an error.
//!
//! Source: Kubernetes' `pkg/apis/core/validation`, with the default feature gates.

mod affinity;
mod annotations;
mod apparmor;
mod before;
mod change;
mod container;
mod dns;
mod downward;
mod env;
mod ephemeral;
mod files;
mod gates;
mod handler;
mod init;
mod mount;
mod node_term;
mod ports;
pub mod prepare;
mod probe;
mod resize;
mod resources;
mod restart;
mod security;
mod spec;
mod spread;
mod status;
mod toleration;
mod volume;
pub(super) mod warnings;
mod windows;

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use super::meta::not_negative;
use crate::pod_resources::{JsonPod, QosClass};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, is_true, items, text};

pub(super) use change::{ephemeral as update_ephemeral, update};
pub(super) use node_term::{has_invalid_label_value, selector as node_selector};
pub(super) use resize::update as resize;
pub(super) use status::update as update_status;
pub(super) use toleration::all as tolerations;

const SPEC: Path<'static> = Path::new("spec");

/// The name of a pod spec's QoS class.
#[must_use]
pub fn qos_class(spec: &Value) -> &'static str {
    QosClass::of(&JsonPod::from_spec(spec)).name()
}

/// Validates the labels and annotations that a Binding adds to its pod.
#[must_use]
pub fn bound(binding: &Value, pod: &Value) -> Vec<Error> {
    let (added, path) = (&binding["metadata"], Path::new("metadata.annotations"));
    let mut errors = super::meta::labels(&added["labels"], &Path::new("metadata.labels"));
    if let Some(annotations) = added["annotations"].as_object() {
        errors.extend(super::meta::annotations(&added["annotations"], &path));
        let before = &pod["metadata"]["annotations"];
        let mut now = before.as_object().cloned().unwrap_or_default();
        now.extend(annotations.clone());
        annotations::only_some(&now.into(), before, &path, &mut errors);
    }
    errors
}

/// A pod spec, with the context that its checks share.
struct Pod<'a> {
    spec: &'a Value,
    /// The old spec; null on create.
    old: &'a Value,
    /// The metadata of a pod; templates have none.
    meta: Option<&'a Value>,
    /// The valid volumes, by name.
    volumes: HashMap<&'a str, &'a Value>,
    /// The names in `resourceClaims`.
    claims: BTreeSet<&'a str>,
}

impl Pod<'_> {
    /// Whether the pod uses the host's user namespace.
    fn has_host_users(&self) -> bool {
        self.spec["hostUsers"] != false
    }

    /// `terminationGracePeriodSeconds`.
    fn grace(&self) -> Option<i64> {
        self.spec["terminationGracePeriodSeconds"].as_i64()
    }

    /// `spec.os.name`.
    fn os(&self) -> Option<&str> {
        let os = &self.spec["os"];
        is_set(os).then(|| text(&os["name"]))
    }
}

/// Visits each container with its path, init containers first, as Kubernetes does.
fn containers<'a>(spec: &'a Value, path: &Path<'_>, mut visit: impl FnMut(&'a Value, &Path<'_>)) {
    for list in ["initContainers", "containers", "ephemeralContainers"] {
        let path = path.child(list);
        for (at, container) in items(&spec[list]).iter().enumerate() {
            visit(container, &path.index(at));
        }
    }
}

/// Validates a new pod, except for its metadata.
pub(super) fn create(pod: &Value) -> Vec<Error> {
    let mut errors = validate_pod(pod, &Value::Null);
    let spec = &pod["spec"];
    if !items(&spec["ephemeralContainers"]).is_empty() {
        let at = SPEC.child("ephemeralContainers");
        errors.push(Error::forbidden(&at, "cannot be set on create"));
    }
    if !text(&spec["nodeName"]).is_empty() && !items(&spec["schedulingGates"]).is_empty() {
        let detail = "cannot be set until all schedulingGates have been cleared";
        errors.push(Error::forbidden(&SPEC.child("nodeName"), detail));
    }
    annotations::match_fields(&pod["metadata"], spec, &SPEC, &mut errors);
    errors
}

/// The checks that create and update share, except for metadata.
fn validate_pod(pod: &Value, old: &Value) -> Vec<Error> {
    let (meta, spec) = (&pod["metadata"], &pod["spec"]);
    let mut errors = Vec::new();
    let path = Path::new("metadata.annotations");
    annotations::check(&meta["annotations"], spec, old, &path, &mut errors);
    spec::check(spec, &old["spec"], Some(meta), &SPEC, &mut errors);
    if text(&spec["serviceAccountName"]).is_empty() {
        files::no_tokens(spec, &mut errors);
    }
    let at = SPEC.child("terminationGracePeriodSeconds");
    not_negative(&spec["terminationGracePeriodSeconds"], &at, &mut errors);
    for list in ["containers", "initContainers"] {
        let path = SPEC.child(list);
        for (at, container) in items(&spec[list]).iter().enumerate() {
            container::trimmed(container, &path.index(at), &mut errors);
        }
    }
    errors
}

/// Validates a pod template; `old` is null on create.
pub(super) fn template(template: &Value, old: &Value, path: &Path<'_>) -> Vec<Error> {
    let (meta, spec) = (&template["metadata"], &template["spec"]);
    let mut errors = super::meta::labels(&meta["labels"], &path.child("labels"));
    let at = path.child("annotations");
    errors.extend(super::meta::annotations(&meta["annotations"], &at));
    annotations::check(&meta["annotations"], spec, old, &at, &mut errors);
    let path = path.child("spec");
    spec::check(spec, &old["spec"], None, &path, &mut errors);
    annotations::match_fields(meta, spec, &path, &mut errors);
    if !items(&spec["ephemeralContainers"]).is_empty() {
        let detail = "ephemeral containers not allowed in pod template";
        errors.push(Error::forbidden(&path.child("ephemeralContainers"), detail));
    }
    errors
}

/// Validates a pod template's annotations; `old` is null on create.
pub(super) fn template_annotations(
    template: &Value,
    old: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    annotations::check(
        &template["metadata"]["annotations"],
        &template["spec"],
        old,
        path,
        errors,
    );
}

/// Validates the fixed overhead of a RuntimeClass, as if it were the limits of a container.
pub(super) fn overhead(limits: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let pod = Pod {
        spec: &Value::Null,
        old: &Value::Null,
        meta: None,
        volumes: HashMap::new(),
        claims: BTreeSet::new(),
    };
    resources::of_container(&pod, &serde_json::json!({"limits": limits}), path, errors);
}

/// Whether a container is privileged.
fn is_privileged(container: &Value) -> bool {
    is_true(&container["securityContext"]["privileged"])
}

#[cfg(test)]
mod tests;

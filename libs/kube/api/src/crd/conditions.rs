//! CRD status: accepted names and conditions, as set by Kubernetes' naming, non-structural schema, approval and
//! establishing controllers.

#[cfg(test)]
mod tests;

use std::collections::HashSet;

use serde_json::{Map, Value, json};

use super::definition::{approval, has_valid_ca, structural};
use crate::status::field::{Error, Path, aggregate};
use crate::status::text::quote;
use crate::unstructured::{items, text};

/// The finalizer that keeps a CRD until its custom resources are deleted.
pub const FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";

/// Computes a CRD's status from all CRDs (which may include it) and the time in RFC 3339. Names that another CRD of the
/// group already has are rejected. Once all are accepted, the CRD is established, and stays so. Returns the current
/// status if nothing changes.
#[must_use]
pub fn conditions(definition: &Value, others: &[&Value], now: &str) -> Value {
    let mut status = definition["status"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    let (names, conflict) = names(definition, others);
    status.insert("acceptedNames".into(), names);
    let mut list = Conditions {
        list: items(&definition["status"]["conditions"]).to_vec(),
        now,
    };
    let accepted = conflict.is_none();
    match &conflict {
        None => list.set("NamesAccepted", "True", "NoConflicts", "no conflicts found"),
        Some((reason, message)) => list.set("NamesAccepted", "False", reason, message),
    }
    if !list.holds("Established") {
        if accepted && !has_valid_ca(definition) {
            let message = "The conversion webhook CABundle is invalid";
            list.set("Established", "False", "InvalidCABundle", message);
        } else if accepted {
            let message = "the initial names have been accepted";
            list.set("Established", "True", "InitialNamesAccepted", message);
        } else if list.find("Established").is_none() {
            let message = "not all names are accepted";
            list.set("Established", "False", "NotAccepted", message);
        }
    }
    if let Some((holds, reason, message)) = approval::condition(definition) {
        list.set(
            "KubernetesAPIApprovalPolicyConformant",
            holds,
            reason,
            &message,
        );
    }
    match violations(definition) {
        Some(message) => list.set("NonStructuralSchema", "True", "Violations", &message),
        None => list.list.retain(|it| it["type"] != "NonStructuralSchema"),
    }
    status.insert("conditions".into(), Value::Array(list.list));
    Value::Object(status)
}

/// The progress of a CRD's finalizer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Termination {
    /// The CRD is marked for deletion, and its objects still exist.
    Pending,
    /// Its objects are being deleted.
    InProgress,
    /// All custom resources have been deleted.
    Completed,
    /// The CRD was never established, so it has no objects.
    NeverEstablished,
}

/// The status with the condition `Terminating` as it should be.
#[must_use]
pub fn terminating(status: &Value, at: Termination, now: &str) -> Value {
    let mut list = Conditions {
        list: items(&status["conditions"]).to_vec(),
        now,
    };
    let (holds, reason, message) = match at {
        Termination::Pending => (
            "True",
            "InstanceDeletionPending",
            "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon",
        ),
        Termination::InProgress => (
            "True",
            "InstanceDeletionInProgress",
            "CustomResource deletion is in progress",
        ),
        Termination::Completed => (
            "False",
            "InstanceDeletionCompleted",
            "removed all instances",
        ),
        Termination::NeverEstablished => (
            "False",
            "NeverEstablished",
            "resource was never established",
        ),
    };
    list.set("Terminating", holds, reason, message);
    let mut status = status.as_object().cloned().unwrap_or_default();
    status.insert("conditions".into(), Value::Array(list.list));
    Value::Object(status)
}

struct Conditions<'a> {
    list: Vec<Value>,
    now: &'a str,
}

impl Conditions<'_> {
    fn find(&self, of: &str) -> Option<usize> {
        self.list.iter().position(|it| it["type"] == of)
    }

    fn holds(&self, of: &str) -> bool {
        self.find(of)
            .is_some_and(|at| self.list[at]["status"] == "True")
    }

    /// Sets a condition. `lastTransitionTime` changes only with its status.
    fn set(&mut self, of: &str, status: &str, reason: &str, message: &str) {
        let mut since = self.now.to_owned();
        let at = self.find(of);
        if let Some(before) = at.map(|at| &self.list[at])
            && before["status"] == status
            && let Some(time) = before["lastTransitionTime"].as_str()
        {
            time.clone_into(&mut since);
        }
        let result = json!({
            "type": of, "status": status, "reason": reason, "message": message,
            "lastTransitionTime": since,
        });
        match at {
            // Other fields of the condition stay.
            Some(at) => match (&mut self.list[at], result) {
                (Value::Object(old), Value::Object(result)) => old.extend(result),
                (old, result) => *old = result,
            },
            None => self.list.push(result),
        }
    }
}

/// The names that are accepted, and the last conflict.
fn names(definition: &Value, others: &[&Value]) -> (Value, Option<(&'static str, String)>) {
    let group = &definition["spec"]["group"];
    let same = others.iter().filter(|it| it["spec"]["group"] == *group);
    let (mut resources, mut kinds) = (HashSet::new(), HashSet::new());
    for accepted in same.map(|it| &it["status"]["acceptedNames"]) {
        resources.insert(text(&accepted["plural"]));
        resources.insert(text(&accepted["singular"]));
        resources.extend(items(&accepted["shortNames"]).iter().map(text));
        kinds.insert(text(&accepted["kind"]));
        kinds.insert(text(&accepted["listKind"]));
    }
    let requested = &definition["spec"]["names"];
    let own = &definition["status"]["acceptedNames"];
    let mut names = own.as_object().cloned().unwrap_or_default();
    let mut conflict = None;
    let used = |name: &str| format!("{} is already in use", quote(name));
    let mut one = |key: &str, reason, taken: &HashSet<&str>, names: &mut Map<String, Value>| {
        let name = text(&requested[key]);
        if name != text(&own[key]) && taken.contains(name) {
            conflict = Some((reason, used(name)));
        } else if name.is_empty() {
            names.remove(key);
        } else {
            names.insert(key.into(), name.into());
        }
    };
    one("plural", "PluralConflict", &resources, &mut names);
    one("singular", "SingularConflict", &resources, &mut names);
    one("kind", "KindConflict", &kinds, &mut names);
    one("listKind", "ListKindConflict", &kinds, &mut names);
    let short = items(&requested["shortNames"]);
    let fresh = short
        .iter()
        .filter(|it| !items(&own["shortNames"]).contains(it));
    let clashes = fresh.map(text).filter(|name| resources.contains(name));
    let clashes: Vec<_> = clashes.map(used).collect();
    match crate::status::aggregate(clashes) {
        // A conflict of kinds takes precedence over one of short names, since Kubernetes checks kinds later.
        Some(message) if conflict.as_ref().is_none_or(|(it, _)| !it.contains("Kind")) => {
            conflict = Some(("ShortNamesConflict", message));
        }
        Some(_) => {}
        None => copy(requested, "shortNames", &mut names),
    }
    copy(requested, "categories", &mut names);
    (Value::Object(names), conflict)
}

fn copy(from: &Value, key: &str, to: &mut Map<String, Value>) {
    match from.get(key).filter(|it| !items(it).is_empty()) {
        Some(value) => {
            to.insert(key.into(), value.clone());
        }
        None => {
            to.remove(key);
        }
    }
}

fn violations(definition: &Value) -> Option<String> {
    let mut errors = Vec::new();
    let spec = Path::new("spec");
    if definition["spec"]["preserveUnknownFields"] == true {
        let path = spec.child("preserveUnknownFields");
        errors.push(Error::invalid(&path, true, "must be false"));
    }
    let versions = spec.child("versions");
    for (at, version) in items(&definition["spec"]["versions"]).iter().enumerate() {
        let schema = &version["schema"]["openAPIV3Schema"];
        if schema.is_object() {
            let (version, schemas) = (versions.index(at), schema);
            let path = version.child("schema");
            errors.extend(structural::check(schemas, &path.child("openAPIV3Schema")));
        }
    }
    aggregate(&errors)
}

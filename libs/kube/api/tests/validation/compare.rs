//! Compares Pintle's defaults, errors and warnings for one case with those of Kubernetes' own code.

use api::schema::{Gvk, TypeId, builtin};
use api::validate::warning::warnings;
use api::validate::{Host, Subject, create_on, update_on};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An object, and what Kubernetes says about it.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Case {
    pub(crate) group: String,
    pub(crate) kind: String,
    namespaced: bool,
    pub(crate) part: String,
    /// The request's object, before and after defaulting. Recordings have them only for valid objects.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub(crate) raw: Value,
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub(crate) given: Value,
    pub(crate) object: Value,
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub(crate) old: Value,
    errors: Vec<Finding>,
    warnings: Vec<String>,
    /// The fields for which `old` could not have been created. Pintle is more lenient about them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) old_invalid: Vec<String>,
}

/// An error or a warning.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Finding {
    reason: String,
    pub(crate) field: String,
    pub(crate) text: String,
}

impl Finding {
    fn other(reason: &str, text: String) -> Self {
        let (reason, field) = (reason.to_owned(), String::new());
        Self {
            reason,
            field,
            text,
        }
    }
}

/// The Go program's clock.
struct NewYear;

impl Host for NewYear {
    fn now(&self) -> Option<i64> {
        Some(1_767_225_600)
    }
}

impl Case {
    /// Returns how Pintle differs: `missing`, `extra`, `order` or `default`, each with a finding.
    pub(crate) fn differences(&self) -> Vec<(&'static str, Finding)> {
        // What Kubernetes checks of this status depends on the rest of the object being valid.
        if self.kind == "PodCertificateRequest" && !self.old_invalid.is_empty() {
            return Vec::new();
        }
        let (ours, theirs) = (
            self.comparable(self.found()),
            self.comparable(self.expected()),
        );
        let missing = without(&theirs, &ours)
            .into_iter()
            .map(|one| ("missing", one));
        let extra = without(&ours, &theirs)
            .into_iter()
            .map(|one| ("extra", one));
        let mut all: Vec<_> = missing.chain(extra).collect();
        let (ours, theirs) = (order(&ours), order(&theirs));
        if all.is_empty()
            && let Some((ours, theirs)) = ours.iter().zip(&theirs).find(|(a, b)| a != b)
        {
            all.push((
                "order",
                Finding::other("Order", format!("{theirs} comes before {ours}")),
            ));
        }
        all.extend(
            self.default_difference()
                .map(|path| ("default", Finding::other("Default", path))),
        );
        all
    }

    /// Returns Kubernetes' errors, or else its warnings.
    pub(crate) fn expected(&self) -> Vec<Finding> {
        // The warnings about AppArmor come from the preparation of a pod.
        let warnings = self.warnings.iter().filter(|text| {
            self.errors.is_empty()
                && (self.kind != "Pod" || !text.contains("use the \"appArmorProfile\" field"))
        });
        let warnings = warnings.map(|text| Finding::other("Warning", text.clone()));
        self.errors.iter().cloned().chain(warnings).collect()
    }

    fn found(&self) -> Vec<Finding> {
        let of = Subject {
            group: &self.group,
            kind: &self.kind,
            namespaced: self.namespaced,
            part: &self.part,
        };
        let (object, old) = (self.canonical(&self.object), self.canonical(&self.old));
        let errors = if old.is_null() {
            create_on(&NewYear, of, &object)
        } else {
            update_on(&NewYear, of, &object, &old)
        };
        if errors.is_empty() && self.errors.is_empty() {
            // Until 1.38, Kubernetes warns of a ReplicationController's former template.
            let warnings = if self.kind == "ReplicationController" && !old.is_null() {
                warnings(of, &old, &object)
            } else {
                warnings(of, &object, &old)
            };
            return warnings
                .into_iter()
                .map(|text| Finding::other("Warning", text))
                .collect();
        }
        let errors = errors.into_iter().map(|error| Finding {
            reason: error.kind.reason().to_owned(),
            text: error.body(),
            field: error.path,
        });
        errors.collect()
    }

    /// Drops what is not compared: CEL is compiled by the API server, and a StatefulSet's claims join its volumes in
    /// the order of a Go map.
    fn comparable(&self, mut all: Vec<Finding>) -> Vec<Finding> {
        all.retain(|one| {
            !self.old_invalid.contains(&one.field) && !one.field.ends_with(".cel.expression")
        });
        for one in &mut all {
            if let Some((before, after)) = one.field.split_once("template.spec.volumes[") {
                let after = after.trim_start_matches(|c: char| c.is_ascii_digit());
                one.field = format!("{before}template.spec.volumes[{after}");
            }
        }
        all
    }

    fn default_difference(&self) -> Option<String> {
        let mut object = self.raw.clone();
        let id = object.is_object().then(|| self.type_id())?;
        api::wire::normalize(builtin(), id, &mut object).ok()?;
        api::defaults::apply(id, &mut object);
        let mut given = self.canonical(&self.given);
        if self.kind == "DaemonSet" {
            // The API server maintains the annotation with the template's generation.
            object["metadata"].as_object_mut()?.remove("annotations");
            given["metadata"].as_object_mut()?.remove("annotations");
        }
        first_difference(&self.canonical(&object), &given)
    }

    fn type_id(&self) -> TypeId {
        let version = self.object["apiVersion"].as_str().unwrap_or_default();
        builtin()
            .kind(&Gvk::parse(version, &self.kind))
            .expect("the kind is known")
    }

    fn canonical(&self, object: &Value) -> Value {
        let mut object = object.clone();
        if !object.is_null() {
            api::wire::normalize(builtin(), self.type_id(), &mut object)
                .expect("Kubernetes wrote it");
        }
        object
    }
}

/// Returns what is in the first list, but not or not as often in the second.
fn without(all: &[Finding], others: &[Finding]) -> Vec<Finding> {
    let mut others = others.to_vec();
    let is_new = |one: &&Finding| {
        let found = others.iter().position(|other| other == *one);
        found.map(|at| others.swap_remove(at)).is_none()
    };
    all.iter().filter(is_new).cloned().collect()
}

/// Returns the fields in the order of their first errors. Go visits maps in random order, so a field ends at its first
/// map key, and the lists of a LimitRange count as one. So do the surplus sources of an autoscaler's metric.
fn order(all: &[Finding]) -> Vec<&str> {
    let mut fields = Vec::new();
    for one in all {
        let field = if one.field.is_empty() {
            one.text.split(':').next().unwrap_or_default()
        } else if one.text.ends_with("the given metric source only") {
            one.field.rsplit_once('.').map_or("", |(metric, _)| metric)
        } else {
            &one.field
        };
        let is_key = |(at, _): &(usize, &str)| {
            !field[at + 1..].starts_with(|c: char| c.is_ascii_digit() || c == ']')
        };
        let key = field.match_indices('[').find(is_key).map(|(at, _)| at);
        let maps = [
            "spec.limits",
            "spec.schedulingGates",
            "status.capacity",
            "status.allocatable",
            ".attributes",
            ".capacity",
            "annotations",
        ];
        let map = maps
            .iter()
            .filter_map(|map| Some(field.find(map)? + map.len()));
        let field = &field[..map.chain(key).min().unwrap_or(field.len())];
        if !fields.contains(&field) {
            fields.push(field);
        }
    }
    fields
}

/// Returns the path and the values of the first difference.
fn first_difference(ours: &Value, theirs: &Value) -> Option<String> {
    let below =
        |step: &str, ours, theirs| Some(format!(".{step}{}", first_difference(ours, theirs)?));
    match (ours, theirs) {
        _ if ours == theirs => None,
        // Kubernetes loses an empty list later, when it stores the object.
        (Value::Null, Value::Array(items)) if items.is_empty() => None,
        (Value::Object(a), Value::Object(b)) => {
            let mut keys = a.keys().chain(b.keys()).filter(|key| !is_prepared(key));
            keys.find_map(|key| below(key, &ours[key], &theirs[key]))
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => {
            a.iter().zip(b).find_map(|(a, b)| below("*", a, b))
        }
        _ => Some(format!(" is {ours}, not {theirs}")),
    }
}

/// Returns whether the API server sets a field later: the time of a device taint, and the kind of a claim template.
fn is_prepared(key: &str) -> bool {
    matches!(key, "timeAdded" | "apiVersion" | "kind")
}

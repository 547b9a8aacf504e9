//! Facts: the normal form in which objects are compared. A field is one unless this module names it.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::cache::Objects;
use crate::client::text;
use crate::mask::Mask;
use crate::pattern::{Facts, matches};
use crate::scenario::Scenario;

/// Fields that are bookkeeping, or copies of what the scenario wrote.
const OMITTED: &[&str] = &[
    "apiVersion",
    "kind",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "metadata.resourceVersion",
    "metadata.creationTimestamp",
    "metadata.managedFields",
    "spec.claimRef.resourceVersion",
    "data.spec",
    "nodeInfo",
    "daemonEndpoints",
];

/// Fields of which only the presence is compared.
const OPAQUE: &[&str] = &["containerID", "imageID", "resourceVersion"];

/// The ends of paths that every pod has.
const BOILERPLATE: &[&str] = &[
    ".volumeMounts.out",
    ".volumes.out",
    ".nodeSelector.scenario",
];

/// Defaults of pod specs. Any other value is a fact.
const DEFAULTS: &[(&str, &str)] = &[
    ("automountServiceAccountToken", "false"),
    ("dnsPolicy", "ClusterFirst"),
    ("enableServiceLinks", "true"),
    ("imagePullPolicy", "IfNotPresent"),
    ("preemptionPolicy", "PreemptLowerPriority"),
    ("priority", "0"),
    ("restartPolicy", "Always"),
    ("schedulerName", "default-scheduler"),
    ("serviceAccount", "default"),
    ("serviceAccountName", "default"),
    ("terminationGracePeriodSeconds", "1"),
    ("terminationMessagePath", "/dev/termination-log"),
    ("terminationMessagePolicy", "File"),
];

/// What every namespace has.
pub(crate) const BUILT_IN: [(&str, &str); 2] = [
    ("ServiceAccount", "default"),
    ("ConfigMap", "kube-root-ca.crt"),
];

/// Turns one scenario's objects into facts.
pub(crate) struct Normalizer<'a> {
    scenario: &'a Scenario,
    pub(crate) mask: Mask,
    /// What the scenario created, by UID.
    created: BTreeMap<String, Facts>,
}

impl<'a> Normalizer<'a> {
    pub(crate) fn new(scenario: &'a Scenario) -> Self {
        Self {
            scenario,
            mask: Mask::default(),
            created: BTreeMap::new(),
        }
    }

    /// From now on, only the object's status and its changes are facts.
    pub(crate) fn set_created(&mut self, mut object: Value) {
        object["status"].take();
        self.created.insert(
            text(&object["metadata"]["uid"]).to_owned(),
            self.object(&object),
        );
    }

    /// The facts that match none of the `ignored` patterns.
    pub(crate) fn all(&mut self, objects: &Objects, ignored: &[String]) -> Facts {
        self.mask.learn(objects);
        let is_kept = |path: &str, value: &str| !ignored.iter().any(|it| matches(it, path, value));
        let mut all = Facts::new();
        let mut counts = BTreeMap::<String, BTreeMap<Facts, usize>>::new();
        for ((kind, name), object) in objects {
            // The real CIDR allocator sometimes races with its own cache.
            if object["reason"] == "CIDRAssignmentFailed" {
                continue;
            }
            if let Some(subject) = object.get("involvedObject") {
                let name = self.mask.apply(text(&subject["name"]));
                let path = format!(
                    "events.{}/{name}.{}",
                    text(&subject["kind"]),
                    text(&object["reason"])
                );
                let level = all.entry(path).or_default();
                *level = text(&object["type"]).max(level.as_str()).to_owned();
            } else if !BUILT_IN.contains(&(kind, name)) {
                let name = format!("{kind}/{}", self.mask.apply(name));
                let mut facts = self.changes(object);
                facts.retain(|path, value| is_kept(&format!("{name}.{path}"), value));
                *counts.entry(name).or_default().entry(facts).or_default() += 1;
            }
        }
        for (name, variants) in counts {
            for (index, (mut facts, count)) in variants.into_iter().enumerate() {
                let suffix = if index == 0 {
                    String::new()
                } else {
                    format!("#{}", index + 1)
                };
                facts.insert("count".to_owned(), count.to_string());
                all.extend(
                    facts
                        .into_iter()
                        .map(|(path, value)| (format!("{name}{suffix}.{path}"), value)),
                );
            }
        }
        all.retain(|path, value| is_kept(path, value));
        all
    }

    /// All facts of an object, with paths that are relative to it.
    pub(crate) fn object(&self, object: &Value) -> Facts {
        let mut facts = Facts::new();
        self.flatten("", object, &mut facts);
        facts
    }

    fn changes(&self, object: &Value) -> Facts {
        let mut facts = self.object(object);
        for (path, original) in self
            .created
            .get(text(&object["metadata"]["uid"]))
            .into_iter()
            .flatten()
        {
            if facts
                .entry(path.clone())
                .or_insert_with(|| "<removed>".to_owned())
                == original
            {
                facts.remove(path);
            }
        }
        facts
    }

    fn flatten(&self, path: &str, value: &Value, facts: &mut Facts) {
        if OMITTED.contains(&path) || BOILERPLATE.iter().any(|it| path.ends_with(it)) {
            return;
        }
        match value {
            Value::Null => {}
            Value::Object(fields) => {
                for (key, field) in fields {
                    let path = match (path, key.as_str()) {
                        ("", "status") => String::new(),
                        (
                            "",
                            "containerStatuses"
                            | "initContainerStatuses"
                            | "ephemeralContainerStatuses",
                        ) => "containers".to_owned(),
                        // A termination message is the container's output, not the component's wording.
                        (_, "message") if !self.scenario.messages && !has_exited(value) => continue,
                        ("", _) => key.clone(),
                        _ => format!("{path}.{key}"),
                    };
                    self.flatten(&path, field, facts);
                }
            }
            Value::Array(items) if items.iter().all(Value::is_object) => {
                for (index, item) in items.iter().enumerate() {
                    self.flatten_item(path, index, item, facts);
                }
            }
            _ => {
                let (key, value) = (path.rsplit('.').next().unwrap_or(path), scalar(value));
                if OPAQUE.contains(&key) && !value.is_empty() {
                    facts.insert(path.to_owned(), "<id>".to_owned());
                } else if !DEFAULTS.contains(&(key, &value)) {
                    facts.insert(path.to_owned(), self.mask.apply(&value));
                }
            }
        }
    }

    fn flatten_item(&self, list: &str, index: usize, item: &Value, facts: &mut Facts) {
        if list == "conditions" {
            let message = if self.scenario.messages {
                text(&item["message"])
            } else {
                ""
            };
            let summary = [text(&item["status"]), text(&item["reason"]), message].join(" ");
            facts.insert(
                format!("{list}.{}", text(&item["type"])),
                self.mask.apply(&summary),
            );
        } else if list.ends_with(".tolerations") || list.ends_with(".taints") {
            // Admission adds these two to every pod.
            if item["tolerationSeconds"] != 300 {
                let fields = ["operator", "value", "tolerationSeconds"]
                    .iter()
                    .filter_map(|it| item.get(it));
                let path = format!("{list}.{}:{}", text(&item["key"]), text(&item["effect"]));
                facts.insert(
                    self.mask.apply(&path),
                    self.mask.apply(&scalar(&fields.cloned().collect())),
                );
            }
        } else if let Some(name) = item["name"].as_str() {
            let path = format!("{list}.{}", self.mask.apply(name));
            self.flatten(&path, item, facts);
            if item.as_object().is_some_and(|it| it.len() > 1) {
                facts.remove(&format!("{path}.name"));
            }
        } else {
            self.flatten(&format!("{list}.{index}"), item, facts);
        }
    }
}

fn has_exited(state: &Value) -> bool {
    state.get("exitCode").is_some() && matches!(text(&state["reason"]), "Completed" | "Error")
}

fn scalar(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(scalar).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

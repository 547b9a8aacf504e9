//! What a Pod Security check reads and returns, and the wording that the checks share.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::admission::unstructured;

/// A failed Pod Security check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    /// The short name of the violated check.
    pub(crate) reason: &'static str,
    /// The fields and values that violate it.
    pub(crate) detail: String,
}

/// A pod or pod template.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pod<'a> {
    /// The pod's `metadata`.
    pub(crate) metadata: &'a Value,
    /// The pod's `spec`.
    pub(crate) spec: &'a Value,
}

impl<'a> Pod<'a> {
    /// Wraps any object with a pod's `metadata` and `spec`.
    #[must_use]
    pub(crate) fn of(object: &'a Value) -> Self {
        Self {
            metadata: &object["metadata"],
            spec: &object["spec"],
        }
    }

    /// All containers, in the order that messages name them.
    pub(super) fn containers(self) -> impl Iterator<Item = &'a Value> {
        let spec = self.spec;
        let fields = ["initContainers", "containers", "ephemeralContainers"];
        fields
            .into_iter()
            .flat_map(|field| unstructured::items(&spec[field]))
    }

    /// Returns the names of the containers that match a predicate.
    pub(super) fn named(self, is: impl Fn(&Value) -> bool) -> Vec<&'a str> {
        let found = self.containers().filter(|container| is(container));
        found.map(|it| unstructured::text(&it["name"])).collect()
    }

    pub(super) fn is_windows(self) -> bool {
        self.spec["os"]["name"] == "windows"
    }

    /// Whether the pod runs in a user namespace (`hostUsers: false`).
    pub(super) fn has_user_namespace(self) -> bool {
        self.spec["hostUsers"] == false
    }
}

pub(super) type Found = Option<Violation>;

pub(super) fn found(reason: &'static str, detail: String) -> Found {
    Some(Violation { reason, detail })
}

pub(super) fn join(items: &[&str]) -> String {
    format!("\"{}\"", items.join("\", \""))
}

pub(super) fn join_set(items: &BTreeSet<String>) -> String {
    let items: Vec<&str> = items.iter().map(String::as_str).collect();
    join(&items)
}

pub(super) const fn plural(count: usize, one: &'static str, many: &'static str) -> &'static str {
    if count == 1 { one } else { many }
}

/// Formats container names: `container "a"`, `containers "a", "b"`.
pub(super) fn describe_containers(containers: &[&str]) -> String {
    let word = plural(containers.len(), "container", "containers");
    format!("{word} {}", join(containers))
}

/// Formats where a forbidden value is set, such as `pod and container "a"`; empty if nowhere.
pub(super) fn setters(by_pod: bool, containers: &[&str]) -> String {
    match (by_pod, containers) {
        (false, []) => String::new(),
        (true, []) => "pod".to_owned(),
        (false, containers) => describe_containers(containers),
        (true, containers) => format!("pod and {}", describe_containers(containers)),
    }
}

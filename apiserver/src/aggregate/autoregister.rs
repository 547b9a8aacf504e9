//! Auto-registration of APIServices for the group versions that this server serves itself (Kubernetes' `autoregister`
//! and `crdregistration`).

use api::resources::{Registry, priorities};
use serde_json::{Value, json};

use super::registration::Registration;
use crate::object;

/// The label that marks an APIService as auto-registered.
const LABEL: &str = "kube-aggregator.kubernetes.io/automanaged";

/// When an auto-registered APIService is reconciled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SyncPolicy {
    /// Synced once at startup: built-in groups.
    OnStart,
    /// Synced continuously: groups of CRDs.
    Always,
}

impl SyncPolicy {
    fn label(self) -> &'static str {
        match self {
            Self::OnStart => "onstart",
            Self::Always => "true",
        }
    }
}

/// An APIService that should exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Desired {
    pub(super) name: String,
    pub(super) kept: SyncPolicy,
    pub(super) group: String,
    pub(super) version: String,
    pub(super) priorities: (i64, i64),
}

impl Desired {
    pub(super) fn new(
        group: &str,
        version: &str,
        priorities: (i64, i64),
        kept: SyncPolicy,
    ) -> Self {
        Self {
            name: format!("{version}.{group}"),
            kept,
            group: group.to_owned(),
            version: version.to_owned(),
            priorities,
        }
    }

    fn spec(&self) -> Value {
        json!({
            "group": self.group,
            "version": self.version,
            "groupPriorityMinimum": self.priorities.0,
            "versionPriority": self.priorities.1,
        })
    }

    fn object(&self) -> Value {
        let metadata = json!({"name": self.name, "labels": {LABEL: self.kept.label()}});
        json!({"metadata": metadata, "spec": self.spec()})
    }

    /// Returns whether an existing APIService already matches.
    fn fits(&self, object: &Value) -> bool {
        let found = Registration::of(object);
        let same = (&found.group, &found.version, found.priorities);
        found.service.is_none() && same == (&self.group, &self.version, self.priorities)
    }
}

/// Returns the desired APIServices for the group versions in a registry.
pub(super) fn wanted(registry: &Registry) -> Vec<Desired> {
    let versions = registry.groups().iter().flat_map(|group| {
        let each = group.versions.iter();
        each.map(move |version| (group, version))
    });
    let result = versions.filter_map(|(group, version)| {
        let (first, second) = priorities(&group.name, &version.name)?;
        let is_custom = version.resources.iter().any(|resource| resource.custom);
        let kept = match is_custom {
            true => SyncPolicy::Always,
            false => SyncPolicy::OnStart,
        };
        let priorities = (first.into(), second.into());
        Some(Desired::new(&group.name, &version.name, priorities, kept))
    });
    result.collect()
}

/// A write that reconciliation requires.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Step {
    /// Create this object.
    Create(Value),
    /// Set the `spec` of the named APIService.
    Replace(String, Value),
    /// Delete the named APIService.
    Delete(String),
}

/// Returns the writes that turn the existing APIServices into the desired ones. Those without the label are left alone.
pub(super) fn steps(wanted: &[Desired], found: &[Value], is_start: bool) -> Vec<Step> {
    let label = |object: &Value| {
        let label = object["metadata"]["labels"][LABEL].as_str();
        label.map(str::to_owned)
    };
    let mut steps = Vec::new();
    for one in wanted {
        if one.kept == SyncPolicy::OnStart && !is_start {
            continue;
        }
        match found.iter().find(|it| object::name(it) == one.name) {
            None => steps.push(Step::Create(one.object())),
            Some(object) if label(object).is_some() => {
                if !one.fits(object) {
                    steps.push(Step::Replace(one.name.clone(), one.spec()));
                }
            }
            Some(_) => {}
        }
    }
    for object in found {
        let is_kept = match label(object).as_deref() {
            Some("true") => true,
            Some("onstart") => is_start,
            _ => false,
        };
        let name = object::name(object);
        if is_kept && wanted.iter().all(|it| it.name != name) {
            steps.push(Step::Delete(name.to_owned()));
        }
    }
    steps
}

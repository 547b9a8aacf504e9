//! An API resource: its group, version, names and verbs.

use std::collections::BTreeSet;

/// A resource in one version of its group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Resource {
    /// Its group; empty for the core.
    pub group: String,
    /// The API version within the group, such as `v1`.
    pub version: String,
    /// Its name in paths, such as `pods`.
    pub plural: String,
    /// Its kind, such as `Pod`.
    pub kind: String,
    /// Whether it is namespaced.
    pub namespaced: bool,
    /// The verbs it supports.
    pub verbs: BTreeSet<String>,
}

impl Resource {
    /// A resource of the core group, version 1, without verbs.
    #[must_use]
    pub fn core(plural: &str, kind: &str, namespaced: bool) -> Self {
        Self {
            group: String::new(),
            version: "v1".to_owned(),
            plural: plural.to_owned(),
            kind: kind.to_owned(),
            namespaced,
            verbs: BTreeSet::new(),
        }
    }

    /// The `apiVersion` of its objects, such as `v1` or `apps/v1`.
    #[must_use]
    pub fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.clone()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }

    /// Whether it supports all of these verbs.
    #[must_use]
    pub fn has_verbs(&self, verbs: &[&str]) -> bool {
        verbs.iter().all(|verb| self.verbs.contains(*verb))
    }

    pub(crate) fn has_kind(&self, kind: &str) -> bool {
        self.kind == kind || self.kind.to_lowercase() == kind
    }
}

//! The REST mapping: a table of groups, kinds and resources built from the discovery documents.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::Value;

use super::string;
use crate::Error;
pub use crate::resource::Resource;

/// A group and its versions, as `v1` or `apps/v1`, the preferred one first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    /// Its name; empty for the core.
    pub name: String,
    /// The group's versions, the preferred one first.
    pub versions: Vec<String>,
}

/// All resources of the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Catalog {
    /// One version of each resource: the preferred one of its group where that has it.
    pub preferred: Vec<Resource>,
    /// Versions of groups that could not be read, with the reasons.
    pub failures: BTreeMap<String, String>,
    by_kind: HashMap<(String, String), Resource>,
}

impl Catalog {
    /// Puts the documents of group versions together. Subresources are left out.
    #[must_use]
    pub fn assemble(groups: &[Group], mut lists: BTreeMap<String, Result<Value, Error>>) -> Self {
        let mut catalog = Self::default();
        for group in groups {
            let mut known = BTreeSet::new();
            for version in &group.versions {
                let list = match lists.remove(version) {
                    Some(Ok(list)) => list,
                    Some(Err(reason)) => {
                        catalog.failures.insert(version.clone(), reason.to_string());
                        continue;
                    }
                    None => continue,
                };
                for resource in resources(version, &list) {
                    if known.insert(resource.plural.clone()) {
                        catalog.preferred.push(resource.clone());
                    }
                    let key = (version.clone(), resource.kind.clone());
                    catalog.by_kind.entry(key).or_insert(resource);
                }
            }
        }
        catalog
    }

    /// The resource of a kind in a version, as references name it.
    #[must_use]
    pub fn by_kind(&self, api_version: &str, kind: &str) -> Option<&Resource> {
        self.by_kind.get(&(api_version.to_owned(), kind.to_owned()))
    }

    /// As [`Catalog::by_kind`], but the kind may also be in lower case, which Kubernetes resolves in ownerReferences.
    #[must_use]
    pub fn by_reference(&self, api_version: &str, kind: &str) -> Option<&Resource> {
        self.by_kind(api_version, kind).or_else(|| {
            let mut all = self.by_kind.values();
            all.find(|it| it.has_kind(kind) && it.api_version() == api_version)
        })
    }

    /// The resource of a kind in the preferred version of its group, whichever version `api_version` names.
    #[must_use]
    pub fn by_group_kind(&self, api_version: &str, kind: &str) -> Option<&Resource> {
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        self.preferred
            .iter()
            .find(|it| it.group == group && it.has_kind(kind))
    }

    /// A resource in its preferred version.
    #[must_use]
    pub fn by_plural(&self, group: &str, plural: &str) -> Option<&Resource> {
        self.preferred
            .iter()
            .find(|resource| resource.group == group && resource.plural == plural)
    }

    /// client-go's message for the groups that failed; `None` if none did.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        if self.failures.is_empty() {
            return None;
        }
        let each: Vec<String> = self
            .failures
            .iter()
            .map(|(version, reason)| format!("{version}: {reason}"))
            .collect();
        Some(format!(
            "unable to retrieve the complete list of server APIs: {}",
            each.join(", ")
        ))
    }
}

/// The groups of the documents `/api` and `/apis`.
#[must_use]
pub(crate) fn groups(core: &Value, others: &Value) -> Vec<Group> {
    let mut groups = vec![Group {
        name: String::new(),
        versions: array(core, "versions")
            .iter()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect(),
    }];
    for group in array(others, "groups") {
        let preferred = group
            .get("preferredVersion")
            .map_or_else(String::new, |version| string(version, "groupVersion"));
        let mut versions: Vec<String> = array(group, "versions")
            .iter()
            .map(|version| string(version, "groupVersion"))
            .filter(|version| !version.is_empty())
            .collect();
        versions.sort_by_key(|version| *version != preferred);
        groups.push(Group {
            name: string(group, "name"),
            versions,
        });
    }
    groups
}

fn resources(api_version: &str, list: &Value) -> Vec<Resource> {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    array(list, "resources")
        .iter()
        .map(|entry| Resource {
            group: group.to_owned(),
            version: version.to_owned(),
            plural: string(entry, "name"),
            kind: string(entry, "kind"),
            namespaced: entry
                .get("namespaced")
                .and_then(Value::as_bool)
                .unwrap_or_default(),
            verbs: array(entry, "verbs")
                .iter()
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .collect(),
        })
        .filter(|resource| !resource.plural.is_empty() && !resource.plural.contains('/'))
        .collect()
}

fn array<'a>(value: &'a Value, key: &str) -> &'a [Value] {
    value
        .get(key)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

//! Discovery of aggregated APIs: merges the groups of extension API servers into this server's documents.

use std::cmp::Reverse;

use serde_json::{Map, Value, json};

use crate::resources::{api_version, compare_versions, priorities, priority};

/// A group version that an extension API server serves, as an APIService registers it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Extension {
    /// The API group that the extension server serves.
    pub group: String,
    /// The API version that it serves.
    pub version: String,
    /// `groupPriorityMinimum`, which orders the groups.
    pub group_priority: i64,
    /// `versionPriority`, which orders the versions of a group.
    pub version_priority: i64,
    /// The extension server's `APIResource`s; `None` while it is unreachable.
    pub resources: Option<Vec<Value>>,
}

/// The field names by which a discovery document describes a group.
pub(super) struct Shape {
    /// The location of the group's name.
    pub(super) name: &'static str,
    /// Whether the group has a `preferredVersion`.
    pub(super) has_preferred: bool,
    /// Builds a group without versions.
    pub(super) group: fn(&str) -> Value,
    /// Builds a version entry.
    pub(super) version: fn(&Extension) -> Value,
}

/// The field names of `APIGroup`.
pub(super) const PLAIN: Shape = Shape {
    name: "/name",
    has_preferred: true,
    group: |name| json!({"name": name, "versions": []}),
    version: |it| json!({"groupVersion": api_version(&it.group, &it.version), "version": it.version}),
};

/// The field names of `APIGroupDiscovery`.
pub(super) const AGGREGATED: Shape = Shape {
    name: "/metadata/name",
    has_preferred: false,
    group: |name| json!({"metadata": {"name": name}, "versions": []}),
    version: |it| {
        let freshness = match it.resources {
            Some(_) => "Current",
            None => "Stale",
        };
        let resources = aggregated(it.resources.as_deref().unwrap_or_default());
        json!({"version": it.version, "resources": resources, "freshness": freshness})
    },
};

/// Inserts extension APIs into the groups, which stay sorted by descending priority, then by name.
pub(super) fn add(groups: &mut Vec<Value>, extensions: &[&Extension], shape: &Shape) {
    if extensions.is_empty() {
        return;
    }
    let name = |group: &Value| -> String {
        let name = group.pointer(shape.name).and_then(Value::as_str);
        name.unwrap_or_default().to_owned()
    };
    let before: Vec<String> = groups.iter().map(name).collect();
    for extension in extensions {
        let at = groups
            .iter()
            .position(|group| name(group) == extension.group);
        let at = at.unwrap_or_else(|| {
            groups.push((shape.group)(&extension.group));
            groups.len() - 1
        });
        let Some(versions) = groups[at]["versions"].as_array_mut() else {
            continue;
        };
        versions.retain(|known| known["version"] != *extension.version);
        versions.push((shape.version)(extension));
        sort_versions(versions, &extension.group, extensions);
        if shape.has_preferred {
            groups[at]["preferredVersion"] = groups[at]["versions"][0].clone();
        }
    }
    groups.sort_by_cached_key(|group| {
        let name = name(group);
        let own = extensions.iter().filter(|it| it.group == name);
        let own = own.map(|it| it.group_priority).max();
        let other = before.contains(&name).then(|| priority(&name).into());
        (Reverse(own.max(other)), name)
    });
}

/// Sorts by descending priority, then newest first.
fn sort_versions(versions: &mut [Value], group: &str, extensions: &[&Extension]) {
    let rank = |version: &Value| {
        let name = version["version"].as_str().unwrap_or_default().to_owned();
        let own = extensions
            .iter()
            .find(|it| it.group == group && it.version == name);
        let built_in = || priorities(group, &name).map_or(0, |(_, version)| version.into());
        (own.map_or_else(built_in, |it| it.version_priority), name)
    };
    versions.sort_by(|a, b| {
        let ((first, a), (second, b)) = (rank(a), rank(b));
        second.cmp(&first).then_with(|| compare_versions(&b, &a))
    });
}

/// Converts an `APIResourceList` for aggregated discovery, which nests subresources in their resources. Source:
/// `ConvertGroupVersionIntoToDiscovery` in Kubernetes' `pkg/endpoints`.
fn aggregated(plain: &[Value]) -> Vec<Value> {
    let mut result: Vec<Value> = Vec::new();
    let scope = |it: &Value| match it["namespaced"] == true {
        true => "Namespaced",
        false => "Cluster",
    };
    let name = |it: &Value| it["name"].as_str().unwrap_or_default().to_owned();
    for it in plain.iter().filter(|it| !name(it).contains('/')) {
        let mut one = Map::new();
        one.insert("resource".into(), it["name"].clone());
        one.insert("responseKind".into(), kind(it));
        one.insert("scope".into(), scope(it).into());
        one.insert(
            "singularResource".into(),
            it["singularName"].as_str().unwrap_or_default().into(),
        );
        one.insert("verbs".into(), list(&it["verbs"]));
        for key in ["shortNames", "categories"] {
            if it[key].is_array() {
                one.insert(key.into(), it[key].clone());
            }
        }
        result.push(one.into());
    }
    for it in plain {
        let name = name(it);
        let Some((of, part)) = name.split_once('/') else {
            continue;
        };
        let at = result.iter().position(|known| known["resource"] == of);
        let at = at.unwrap_or_else(|| {
            result.push(json!({
                "resource": of, "responseKind": kind(&Value::Null), "scope": scope(it), "verbs": [],
                "singularResource": "",
            }));
            result.len() - 1
        });
        let part =
            json!({"subresource": part, "responseKind": kind(it), "verbs": list(&it["verbs"])});
        match result[at]["subresources"].as_array_mut() {
            Some(parts) => parts.push(part),
            None => result[at]["subresources"] = vec![part].into(),
        }
    }
    result
}

fn kind(of: &Value) -> Value {
    let text = |key: &str| of[key].as_str().unwrap_or_default();
    json!({"group": text("group"), "version": text("version"), "kind": text("kind")})
}

fn list(value: &Value) -> Value {
    value.as_array().cloned().unwrap_or_default().into()
}

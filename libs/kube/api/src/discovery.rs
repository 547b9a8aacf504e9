//! API discovery documents: one per level (`APIVersions`, `APIGroupList`, `APIGroup`, `APIResourceList`), or aggregated
//! (`APIGroupDiscoveryList`).
//!
//! A document is built once per [`Registry`] and cached by the server. The groups of extension API servers are listed
//! among the others ([`Extension`]).

mod extension;
mod protobuf;

pub use extension::Extension;
pub use protobuf::to_protobuf;

use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha512};

use crate::resources::{Group, Registry, Resource, Subresource, Verb, Verbs, api_version};

/// The versions of the aggregated document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregated {
    /// `apidiscovery.k8s.io/v2`.
    V2,
    /// `apidiscovery.k8s.io/v2beta1`, for clients before 1.30.
    V2Beta1,
}

/// `/api`. The address is where clients reach the server: `host:port`.
#[must_use]
pub fn versions(registry: &Registry, address: &str) -> Value {
    let core = registry.group("");
    let versions = core.map_or(&[][..], |group| &group.versions);
    let names: Vec<&str> = versions.iter().map(|it| &*it.name).collect();
    json!({
        "kind": "APIVersions",
        "versions": names,
        "serverAddressByClientCIDRs": [{"clientCIDR": "0.0.0.0/0", "serverAddress": address}],
    })
}

/// Builds the `APIGroupList` served at `/apis`.
#[must_use]
pub fn groups(registry: &Registry, extensions: &[&Extension]) -> Value {
    let named = registry.groups().iter().filter(|it| !it.name.is_empty());
    let mut groups: Vec<Value> = named.map(|it| group_fields(it).into()).collect();
    extension::add(&mut groups, extensions, &extension::PLAIN);
    json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})
}

/// `/apis/<group>`; `None` if there is no such group.
#[must_use]
pub fn group(registry: &Registry, extensions: &[&Extension], name: &str) -> Option<Value> {
    let own = registry.group(name).filter(|it| !it.name.is_empty());
    let mut groups: Vec<Value> = own.map(|it| group_fields(it).into()).into_iter().collect();
    let others = extensions.iter().copied().filter(|it| it.group == name);
    extension::add(&mut groups, &others.collect::<Vec<_>>(), &extension::PLAIN);
    let mut result = groups.pop()?;
    result["kind"] = "APIGroup".into();
    result["apiVersion"] = "v1".into();
    Some(result)
}

fn group_fields(group: &Group) -> Map<String, Value> {
    let versions = group.versions.iter().map(
        |it| json!({"groupVersion": api_version(&group.name, &it.name), "version": &*it.name}),
    );
    let versions: Vec<Value> = versions.collect();
    let mut result = Map::new();
    result.insert("name".into(), group.name.as_ref().into());
    if let Some(first) = versions.first() {
        result.insert("preferredVersion".into(), first.clone());
    }
    result.insert("versions".into(), versions.into());
    result
}

/// `/api/<version>` and `/apis/<group>/<version>`; `None` if there is no such version.
#[must_use]
pub fn resources(registry: &Registry, group: &str, version: &str) -> Option<Value> {
    let found = registry.version(group, version)?;
    let mut resources = Vec::new();
    for resource in &found.resources {
        resources.push(listed(resource));
        for sub in &resource.subresources {
            resources.push(listed_below(resource, sub));
        }
    }
    let mut result = Map::new();
    result.insert("kind".into(), "APIResourceList".into());
    if !group.is_empty() {
        result.insert("apiVersion".into(), "v1".into());
    }
    result.insert("groupVersion".into(), api_version(group, version).into());
    result.insert("resources".into(), resources.into());
    Some(result.into())
}

fn listed(resource: &Resource) -> Value {
    let mut result = Map::new();
    result.insert("name".into(), resource.plural.as_ref().into());
    result.insert("singularName".into(), resource.singular.as_ref().into());
    result.insert("namespaced".into(), resource.namespaced.into());
    result.insert("kind".into(), resource.kind.as_ref().into());
    result.insert("verbs".into(), verbs(resource.verbs, resource.custom));
    put_list(&mut result, "shortNames", &resource.short_names);
    put_list(&mut result, "categories", &resource.categories);
    if let Some(hash) = &resource.storage_hash {
        result.insert("storageVersionHash".into(), hash.as_ref().into());
    }
    result.into()
}

fn listed_below(resource: &Resource, sub: &Subresource) -> Value {
    let mut result = Map::new();
    let name = format!("{}/{}", resource.plural, sub.name);
    result.insert("name".into(), name.into());
    result.insert("singularName".into(), "".into());
    result.insert("namespaced".into(), resource.namespaced.into());
    if sub.foreign {
        result.insert("group".into(), sub.group.as_ref().into());
        result.insert("version".into(), sub.version.as_ref().into());
    }
    result.insert("kind".into(), sub.kind.as_ref().into());
    result.insert("verbs".into(), verbs(sub.verbs, false));
    result.into()
}

/// The verbs, which Kubernetes lists in another order for custom resources.
fn verbs(of: Verbs, custom: bool) -> Value {
    let mut verbs: Vec<Verb> = of.iter().collect();
    if custom {
        verbs.sort_by_key(|verb| match verb {
            Verb::Delete => 0,
            Verb::DeleteCollection => 1,
            Verb::Get => 2,
            Verb::List => 3,
            Verb::Patch => 4,
            Verb::Create => 5,
            Verb::Update => 6,
            Verb::Watch => 7,
        });
    }
    verbs.into_iter().map(Verb::as_str).collect()
}

fn put_list(into: &mut Map<String, Value>, key: &str, items: &[Box<str>]) {
    if !items.is_empty() {
        let items: Value = items.iter().map(|it| &**it).collect();
        into.insert(key.into(), items);
    }
}

/// Builds the aggregated discovery document served at `/api`.
#[must_use]
pub fn aggregated_core(registry: &Registry, form: Aggregated) -> Value {
    aggregated(form, &aggregated_items(registry, true))
}

/// Builds the aggregated discovery document served at `/apis`.
#[must_use]
pub fn aggregated_groups(
    registry: &Registry,
    extensions: &[&Extension],
    form: Aggregated,
) -> Value {
    let mut items = aggregated_items(registry, false);
    extension::add(&mut items, extensions, &extension::AGGREGATED);
    aggregated(form, &items)
}

fn aggregated_items(registry: &Registry, core: bool) -> Vec<Value> {
    let groups = registry.groups().iter();
    let groups = groups.filter(|it| it.name.is_empty() == core);
    groups.map(aggregated_group).collect()
}

fn aggregated(form: Aggregated, items: &[Value]) -> Value {
    let version = match form {
        Aggregated::V2 => "apidiscovery.k8s.io/v2",
        Aggregated::V2Beta1 => "apidiscovery.k8s.io/v2beta1",
    };
    json!({"kind": "APIGroupDiscoveryList", "apiVersion": version, "metadata": {}, "items": items})
}

fn aggregated_group(group: &Group) -> Value {
    let mut metadata = Map::new();
    if !group.name.is_empty() {
        metadata.insert("name".into(), group.name.as_ref().into());
    }
    let versions: Vec<Value> = group
        .versions
        .iter()
        .map(|version| {
            let resources = version.resources.iter().map(|it| aggregated_resource(it));
            let resources: Vec<Value> = resources.collect();
            json!({"version": &*version.name, "resources": resources, "freshness": "Current"})
        })
        .collect();
    json!({"metadata": metadata, "versions": versions})
}

fn aggregated_resource(resource: &Resource) -> Value {
    let mut result = Map::new();
    let scope = if resource.namespaced {
        "Namespaced"
    } else {
        "Cluster"
    };
    let (group, version) = (&*resource.group, &*resource.version);
    let shown = shown_kind(resource.custom, group, version, &resource.kind);
    result.insert("resource".into(), resource.plural.as_ref().into());
    result.insert("responseKind".into(), shown);
    result.insert("scope".into(), scope.into());
    result.insert("singularResource".into(), resource.singular.as_ref().into());
    result.insert("verbs".into(), verbs(resource.verbs, resource.custom));
    put_list(&mut result, "shortNames", &resource.short_names);
    put_list(&mut result, "categories", &resource.categories);
    if !resource.subresources.is_empty() {
        let below = resource.subresources.iter().map(|sub| {
            let whole = resource.custom || sub.foreign;
            json!({
                "subresource": &*sub.name,
                "responseKind": shown_kind(whole, &sub.group, &sub.version, &sub.kind),
                "verbs": verbs(sub.verbs, false),
            })
        });
        result.insert("subresources".into(), below.collect());
    }
    result.into()
}

/// Kubernetes leaves group and version empty where they are those of the path.
fn shown_kind(whole: bool, group: &str, version: &str, kind: &str) -> Value {
    if whole {
        json!({"group": group, "version": version, "kind": kind})
    } else {
        json!({"group": "", "version": "", "kind": kind})
    }
}

/// The entity tag of a document, without quotes: its SHA-512 in upper-case hexadecimal digits.
#[must_use]
pub fn etag(document: &[u8]) -> String {
    data_encoding::HEXUPPER.encode(&Sha512::digest(document))
}

#[cfg(test)]
mod tests;

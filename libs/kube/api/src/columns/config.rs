//! Table columns of Namespace, Secret, ConfigMap, ResourceQuota, RBAC bindings, APIService and other configuration
//! kinds.

use serde_json::Value;

use super::column::Cell::{Joined, Json, Text, With};
use super::column::{AGE, CREATED, NAME, Spec, boolean, text};
use super::get::{Get as _, condition, holds, shown};
use crate::status::full;

#[rustfmt::skip]
pub(super) const CRD: &[Spec] = &[
    NAME,
    text("Scope", Text("spec.scope"), "Whether its objects are in namespaces."),
    text("Versions", With(served_versions), "The versions that are served."),
    CREATED,
    text("Group", Text("spec.group"), "The API group of its objects.").wide(),
    text("Kind", Text("spec.names.kind"), "The kind of its objects.").wide(),
    text("ShortNames", Joined("spec.names.shortNames"), "The abbreviations of the resource.").wide(),
    boolean("Established", Json(established), "Whether the resource is served.").wide(),
];

#[rustfmt::skip]
pub(super) const NAMESPACE: &[Spec] = &[
    NAME,
    text("Status", Text("status.phase"), "Whether the namespace is active or terminating."),
    AGE,
];

#[rustfmt::skip]
pub(super) const SECRET: &[Spec] = &[
    NAME,
    text("Type", Text("type"), "The type of the secret."),
    text("Data", Json(|it| keys(it, "data").into()), "How many values the secret holds."),
    AGE,
];

#[rustfmt::skip]
pub(super) const CONFIG_MAP: &[Spec] = &[
    NAME,
    text("Data", Json(|it| (keys(it, "data") + keys(it, "binaryData")).into()), "How many values the map holds."),
    AGE,
];

#[rustfmt::skip]
pub(super) const QUOTA: &[Spec] = &[
    NAME,
    text("Request", With(|it| usage(it, |name| !name.starts_with("limits."))), "Usage and quota of requests and object counts."),
    text("Limit", With(|it| usage(it, |name| name.starts_with("limits."))), "Usage and quota of limits."),
    AGE,
];

#[rustfmt::skip]
pub(super) const ROLE_BINDING: &[Spec] = &[
    NAME,
    text("Role", With(|it| it.at("roleRef").slashed("kind", "name")), "The role that is granted."),
    AGE,
    text("Users", With(|it| subjects(it, "User")), "The users bound to the role.").wide(),
    text("Groups", With(|it| subjects(it, "Group")), "The groups bound to the role.").wide(),
    text("ServiceAccounts", With(|it| subjects(it, "ServiceAccount")), "The service accounts bound to the role.").wide(),
];

#[rustfmt::skip]
pub(super) const API_SERVICE: &[Spec] = &[
    NAME,
    text("Service", With(service), "The service that serves the version, or this server."),
    text("Available", With(available), "Whether the version is served."),
    AGE,
];

#[rustfmt::skip]
pub(super) const MIGRATION: &[Spec] = &[
    text("Name", Text("metadata.name"), "The name of the object."),
    text("Resource", With(migrated_resource), "The resource that is migrated."),
    text("Status", With(migration_state), "The status of the migration."),
];

fn served_versions(crd: &Value) -> String {
    let mut versions = Vec::new();
    for version in crd
        .list("spec.versions")
        .iter()
        .filter(|it| it.is("served"))
    {
        let mark = if version.is("storage") {
            "(storage)"
        } else {
            ""
        };
        versions.push(format!("{}{mark}", version.text("name")));
    }
    versions.sort();
    versions.join(",")
}

fn established(crd: &Value) -> Value {
    holds(crd.list("status.conditions"), "Established").into()
}

fn keys(object: &Value, path: &str) -> usize {
    object.at(path).as_object().map_or(0, serde_json::Map::len)
}

fn usage(quota: &Value, is_shown: fn(&str) -> bool) -> String {
    let mut usage = Vec::new();
    for (resource, hard) in quota.at("status.hard").as_object().into_iter().flatten() {
        if is_shown(resource) {
            // Resource names contain dots, so they cannot be looked up as paths.
            let used = quota.at("status.used").get(resource);
            let used = used.map_or("0".into(), shown);
            usage.push(format!("{resource}: {used}/{}", shown(hard)));
        }
    }
    usage.join(", ")
}

fn subjects(binding: &Value, kind: &str) -> String {
    let subjects = binding.list("subjects").iter();
    let names: Vec<String> = subjects
        .filter(|it| it.text("kind") == kind)
        .map(|it| match kind {
            "ServiceAccount" => it.slashed("namespace", "name"),
            _ => it.text("name").to_owned(),
        })
        .collect();
    names.join(", ")
}

fn service(api_service: &Value) -> String {
    match api_service.at("spec.service") {
        Value::Null => "Local".into(),
        service => service.slashed("namespace", "name"),
    }
}

fn available(api_service: &Value) -> String {
    let available = condition(api_service.list("status.conditions"), "Available");
    match available.map(|it| (it.text("status"), it.text("reason"))) {
        None => "Unknown".into(),
        Some((status @ "True", _) | (status, "")) => status.to_owned(),
        Some((status, reason)) => format!("{status} ({reason})"),
    }
}

fn migrated_resource(migration: &Value) -> String {
    let resource = migration.at("spec.resource");
    full(resource.text("group"), resource.text("resource"))
}

fn migration_state(migration: &Value) -> String {
    let conditions = migration.list("status.conditions").iter().rev();
    let mut reported = conditions.filter(|it| it.text("status") == "True");
    let state = reported.find(|it| matches!(it.text("type"), "Running" | "Failed" | "Succeeded"));
    state.map_or("Unknown", |it| it.text("type")).into()
}

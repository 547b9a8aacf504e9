//! Table columns of Namespace, Secret, ConfigMap, ResourceQuota, RBAC bindings, APIService and other configuration
//! kinds.

use serde_json::Value;

use super::column::{AGE, CREATED, Column, NAME, boolean, text};
use super::get::{Get as _, condition, holds, joined};
use super::{AGED, Builtin};
use crate::status::full;

pub(super) fn kind(kind: &str) -> Option<&'static Builtin> {
    match kind {
        "Namespace" => Some(&NAMESPACE),
        "Secret" => Some(&SECRET),
        "ConfigMap" => Some(&CONFIG_MAP),
        "ServiceAccount" => Some(&AGED),
        "ResourceQuota" => Some(&QUOTA),
        _ => None,
    }
}

pub(super) fn bindings(kind: &str) -> Option<&'static Builtin> {
    matches!(kind, "RoleBinding" | "ClusterRoleBinding").then_some(&BINDING)
}

pub(super) fn servers(kind: &str) -> Option<&'static Builtin> {
    match kind {
        "APIService" => Some(&API_SERVICE),
        "CustomResourceDefinition" => Some(&CRD),
        "StorageVersionMigration" => Some(&MIGRATION),
        _ => None,
    }
}

static CRD: Builtin = Builtin {
    columns: &[
        NAME,
        text("Scope", "Whether its objects are in namespaces."),
        text("Versions", "The versions that are served."),
        CREATED,
        text("Group", "The API group of its objects.").wide(),
        text("Kind", "The kind of its objects.").wide(),
        text("ShortNames", "The abbreviations of the resource.").wide(),
        boolean("Established", "Whether the resource is served.").wide(),
    ],
    cells: |crd, _| {
        let served = crd
            .list("spec.versions")
            .iter()
            .filter(|it| it.is("served"));
        let mut versions: Vec<String> = served
            .map(|it| {
                format!(
                    "{}{}",
                    it.text("name"),
                    if it.is("storage") { "(storage)" } else { "" }
                )
            })
            .collect();
        versions.sort();
        let short_names: Vec<&str> = crd
            .list("spec.names.shortNames")
            .iter()
            .filter_map(Value::as_str)
            .collect();
        vec![
            crd.name(),
            crd.cell("spec.scope"),
            versions.join(",").into(),
            crd.text_or("metadata.creationTimestamp", "0001-01-01T00:00:00Z")
                .into(),
            crd.cell("spec.group"),
            crd.cell("spec.names.kind"),
            short_names.join(",").into(),
            holds(crd.list("status.conditions"), "Established").into(),
        ]
    },
    conditions: None,
};

static NAMESPACE: Builtin = Builtin {
    columns: &[
        NAME,
        text("Status", "Whether the namespace is active or terminating."),
        AGE,
    ],
    cells: |object, moment| {
        vec![
            object.name(),
            object.cell("status.phase"),
            object.age(moment),
        ]
    },
    conditions: None,
};

static SECRET: Builtin = Builtin {
    columns: &[
        NAME,
        text("Type", "The type of the secret."),
        text("Data", "How many values the secret holds."),
        AGE,
    ],
    cells: |object, moment| {
        vec![
            object.name(),
            object.cell("type"),
            count(object, "data").into(),
            object.age(moment),
        ]
    },
    conditions: None,
};

static CONFIG_MAP: Builtin = Builtin {
    columns: &[NAME, text("Data", "How many values the map holds."), AGE],
    cells: |object, moment| {
        let values = count(object, "data") + count(object, "binaryData");
        vec![object.name(), values.into(), object.age(moment)]
    },
    conditions: None,
};

fn count(object: &Value, path: &str) -> usize {
    object.at(path).as_object().map_or(0, serde_json::Map::len)
}

static QUOTA: Builtin = Builtin {
    columns: &[
        NAME,
        text("Request", "Usage and quota of requests and object counts."),
        text("Limit", "Usage and quota of limits."),
        AGE,
    ],
    cells: |object, moment| {
        let (mut requests, mut limits) = (Vec::new(), Vec::new());
        let hard = object.at("status.hard").as_object().into_iter().flatten();
        let used = object.at("status.used");
        for (resource, _) in hard {
            // Resource names contain dots, so they cannot be looked up as paths.
            let amount = |of: &Value| of.get(resource).map_or("0".into(), super::get::shown);
            let text = format!(
                "{resource}: {}/{}",
                amount(used),
                amount(object.at("status.hard"))
            );
            if resource.starts_with("limits.") {
                limits.push(text);
            } else {
                requests.push(text);
            }
        }
        vec![
            object.name(),
            requests.join(", ").into(),
            limits.join(", ").into(),
            object.age(moment),
        ]
    },
    conditions: None,
};

const BINDING_COLUMNS: [Column; 6] = [
    NAME,
    text("Role", "The role that is granted."),
    AGE,
    text("Users", "The users bound to the role.").wide(),
    text("Groups", "The groups bound to the role.").wide(),
    text("ServiceAccounts", "The service accounts bound to the role.").wide(),
];

static BINDING: Builtin = Builtin {
    columns: &BINDING_COLUMNS,
    cells: |object, moment| {
        let role = object.at("roleRef");
        let subjects = object.list("subjects");
        let of = |kind: &str| -> Vec<Value> {
            let matching = subjects.iter().filter(|it| it.text("kind") == kind);
            matching.cloned().collect()
        };
        let accounts: Vec<String> = of("ServiceAccount")
            .iter()
            .map(|it| format!("{}/{}", it.text("namespace"), it.text("name")))
            .collect();
        vec![
            object.name(),
            format!("{}/{}", role.text("kind"), role.text("name")).into(),
            object.age(moment),
            joined(&of("User"), "name", ", ").into(),
            joined(&of("Group"), "name", ", ").into(),
            accounts.join(", ").into(),
        ]
    },
    conditions: None,
};

static API_SERVICE: Builtin = Builtin {
    columns: &[
        NAME,
        text(
            "Service",
            "The service that serves the version, or this server.",
        ),
        text("Available", "Whether the version is served."),
        AGE,
    ],
    cells: |object, moment| {
        let service = object.at("spec.service");
        let service = if service.is_null() {
            "Local".into()
        } else {
            format!("{}/{}", service.text("namespace"), service.text("name"))
        };
        let available = condition(object.list("status.conditions"), "Available");
        let available = match available.map(|it| (it.text("status"), it.text("reason"))) {
            None => "Unknown".into(),
            Some((status @ "True", _) | (status, "")) => status.to_owned(),
            Some((status, reason)) => format!("{status} ({reason})"),
        };
        vec![
            object.name(),
            service.into(),
            available.into(),
            object.age(moment),
        ]
    },
    conditions: None,
};

static MIGRATION: Builtin = Builtin {
    columns: &[
        text("Name", "The name of the object."),
        text("Resource", "The resource that is migrated."),
        text("Status", "The status of the migration."),
    ],
    cells: |object, _| {
        let resource = object.at("spec.resource");
        let resource = full(resource.text("group"), resource.text("resource"));
        let conditions = object.list("status.conditions").iter().rev();
        let mut reported = conditions.filter(|it| it.text("status") == "True");
        let state =
            reported.find(|it| matches!(it.text("type"), "Running" | "Failed" | "Succeeded"));
        let state = state.map_or("Unknown", |it| it.text("type"));
        vec![object.name(), resource.into(), state.into()]
    },
    conditions: None,
};

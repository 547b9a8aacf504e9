//! OpenAPI query and path parameters.

use serde_json::{Value, json};

use crate::schema::{Shape, Type};

/// A parameter's name, type and description.
type Row = (&'static str, &'static str, &'static str);

const PRETTY: Row = ("pretty", "string", "If 'true', the response is indented.");
const DRY_RUN: Row = (
    "dryRun",
    "string",
    "All: run admission and validation, but store nothing.",
);
const MANAGER: Row = (
    "fieldManager",
    "string",
    "The field manager recorded in managedFields; at most 128 printable characters. Required for apply.",
);
const VALIDATION: Row = (
    "fieldValidation",
    "string",
    "How unknown and duplicate fields are handled: Ignore, Warn or Strict.",
);
const FORCE: Row = (
    "force",
    "boolean",
    "Take ownership of conflicting fields from other field managers; for apply only.",
);
const LIST: [Row; 9] = [
    (
        "continue",
        "string",
        "The continue token of the previous page.",
    ),
    (
        "fieldSelector",
        "string",
        "Return only objects that match this field selector.",
    ),
    (
        "labelSelector",
        "string",
        "Return only objects that match this label selector.",
    ),
    (
        "limit",
        "integer",
        "The maximum number of objects in a page.",
    ),
    (
        "resourceVersion",
        "string",
        "The resourceVersion to read at or to watch from.",
    ),
    (
        "resourceVersionMatch",
        "string",
        "How resourceVersion is matched: Exact or NotOlderThan.",
    ),
    (
        "sendInitialEvents",
        "boolean",
        "Start the watch with an ADDED event for each existing object.",
    ),
    (
        "shardSelector",
        "string",
        "Return only the objects of this shard.",
    ),
    (
        "timeoutSeconds",
        "integer",
        "The timeout of the list or watch, in seconds.",
    ),
];
const WATCH: [Row; 2] = [
    (
        "allowWatchBookmarks",
        "boolean",
        "Send BOOKMARK events that carry the current resourceVersion.",
    ),
    (
        "watch",
        "boolean",
        "Stream changes instead of returning a list.",
    ),
];
const DELETE: [Row; 4] = [
    (
        "gracePeriodSeconds",
        "integer",
        "The grace period before the object is deleted, in seconds.",
    ),
    (
        "ignoreStoreReadErrorWithClusterBreakingPotential",
        "boolean",
        "Delete a stored object that cannot be decoded, skipping finalizers and preconditions.",
    ),
    (
        "orphanDependents",
        "boolean",
        "Deprecated: whether dependents are orphaned; see propagationPolicy.",
    ),
    (
        "propagationPolicy",
        "string",
        "How dependents are garbage collected: Orphan, Background or Foreground.",
    ),
];

/// The kind of request, which determines its parameters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestKind {
    Read,
    Write,
    Patch,
    List,
    Delete,
    DeleteCollection,
}

/// The query parameters of a kind of request.
pub(super) fn of(what: RequestKind) -> Vec<Value> {
    let rows: Vec<Row> = match what {
        RequestKind::Read => Vec::new(),
        RequestKind::Write => vec![DRY_RUN, MANAGER, VALIDATION],
        RequestKind::Patch => vec![DRY_RUN, MANAGER, VALIDATION, FORCE],
        RequestKind::List => [&LIST[..], &WATCH].concat(),
        RequestKind::Delete => [&[DRY_RUN][..], &DELETE].concat(),
        RequestKind::DeleteCollection => [&[DRY_RUN][..], &LIST, &DELETE].concat(),
    };
    rows.into_iter().map(query).collect()
}

/// The parameters of all requests of a path.
pub(super) fn of_path(path: &str, kind: &str, plain: bool) -> Vec<Value> {
    let mut result = Vec::new();
    if path.contains("{name}") {
        result.push(in_path("name", &format!("name of the {kind}")));
    }
    if path.contains("{namespace}") {
        result.push(in_path("namespace", "the namespace of the object"));
    }
    if plain {
        result.push(query(PRETTY));
    }
    result
}

/// The fields of an options type, as query parameters.
pub(super) fn of_options(options: &Type) -> Vec<Value> {
    let own = options
        .by_name()
        .filter(|field| !matches!(&*field.json, "kind" | "apiVersion"));
    let result = own.filter_map(|field| {
        let item = match &field.slot.shape {
            Shape::List(list) => &list.item.shape,
            shape => shape,
        };
        let kind = match item {
            Shape::Bool => "boolean",
            Shape::Int32 | Shape::Int64 => "integer",
            Shape::String | Shape::Time => "string",
            _ => return None,
        };
        Some(json!({
            "name": &*field.json, "in": "query", "schema": {"type": kind, "uniqueItems": true},
        }))
    });
    result.collect()
}

fn query((name, kind, description): Row) -> Value {
    json!({
        "name": name,
        "in": "query",
        "description": description,
        "schema": {"type": kind, "uniqueItems": true},
    })
}

fn in_path(name: &str, description: &str) -> Value {
    json!({
        "name": name,
        "in": "path",
        "required": true,
        "description": description,
        "schema": {"type": "string", "uniqueItems": true},
    })
}

//! OpenAPI documents, which clients use for validation, `kubectl explain` and patches: v3 per group version with an
//! index, and one v2 document for clients before 1.28.
//!
//! A document is expensive to build, so the server builds each on first use and caches it until the registry changes.

mod custom;
mod operations;
mod parameters;
mod protobuf;
mod schemas;
mod v2;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha512};

pub use custom::published_schema;
pub use protobuf::encode as v2_protobuf;
pub use v2::document as v2;

use crate::resources::{Registry, Resource};
use crate::schema::TypeId;

/// The media type of [`v2_protobuf`], as responses name it.
pub const PROTOBUF: &str = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";

/// The descriptions of types and fields.
pub trait Descriptions {
    /// The description of a type, by its OpenAPI name (`io.k8s.api.core.v1.Pod`).
    fn kind(&self, name: &str) -> Option<&str>;

    /// The description of a field.
    fn field(&self, name: &str, field: &str) -> Option<&str>;
}

/// Provides no descriptions.
#[derive(Clone, Copy, Debug, Default)]
pub struct Undescribed;

impl Descriptions for Undescribed {
    fn kind(&self, _: &str) -> Option<&str> {
        None
    }

    fn field(&self, _: &str, _: &str) -> Option<&str> {
        None
    }
}

/// The inputs of the OpenAPI documents.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    /// The served resources.
    pub registry: &'a Registry,
    /// The `openAPIV3Schema` of a custom resource in its version, if it has one.
    pub custom: &'a dyn Fn(&Resource) -> Option<Value>,
    /// The descriptions of types and fields.
    pub descriptions: &'a dyn Descriptions,
}

impl std::fmt::Debug for Source<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Source")
            .field("registry", self.registry)
            .finish_non_exhaustive()
    }
}

/// The path of a group version's document behind `/openapi/v3/`: `api/v1`, `apis/apps/v1`.
#[must_use]
pub fn path(group: &str, version: &str) -> String {
    if group.is_empty() {
        format!("api/{version}")
    } else {
        format!("apis/{group}/{version}")
    }
}

/// The hash of a document, which is its ETag and the `hash` parameter of its URL.
#[must_use]
pub fn hash(document: &[u8]) -> String {
    crate::discovery::etag(document)
}

/// A hash of the inputs of a group version's document, so that the index can be served without building the documents.
#[must_use]
pub fn fingerprint(source: Source<'_>, group: &str, version: &str) -> String {
    let mut digest = Sha512::new();
    digest.update(env!("CARGO_PKG_VERSION"));
    if let Some(found) = source.registry.version(group, version) {
        for resource in &found.resources {
            digest.update(format!("{resource:?}"));
            if resource.custom {
                let schema = (source.custom)(resource).unwrap_or_default();
                digest.update(schema.to_string());
            }
        }
    }
    data_encoding::HEXUPPER.encode(&digest.finalize())
}

/// The index `/openapi/v3`, from each document's [`path`] and hash. A URL with a hash is immutable.
#[must_use]
pub fn index<'a>(documents: impl IntoIterator<Item = (&'a str, &'a str)>) -> Value {
    let mut paths = Map::new();
    for (path, hash) in documents {
        let url = format!("/openapi/v3/{path}?hash={hash}");
        paths.insert(path.into(), json!({"serverRelativeURL": url}));
    }
    json!({"paths": paths})
}

/// The document of a group version; `None` if there is no such version.
#[must_use]
pub fn group_version(source: Source<'_>, group: &str, version: &str) -> Option<Value> {
    let found = source.registry.version(group, version)?;
    let mut paths = Map::new();
    let mut parts = Parts::new(source);
    for resource in &found.resources {
        operations::add(&mut paths, &mut parts, resource);
    }
    let mut schemas = parts.schemas();
    // `DeleteOptions` is also registered in each group version.
    let kinds = schemas
        .get_mut(&schemas::meta("DeleteOptions"))
        .and_then(|it| it.get_mut("x-kubernetes-group-version-kind"))
        .and_then(Value::as_array_mut);
    if let Some(kinds) = kinds.filter(|_| !group.is_empty()) {
        kinds.push(json!({"group": group, "version": version, "kind": "DeleteOptions"}));
    }
    Some(json!({
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": "unversioned"},
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {"BearerToken": {
                "type": "apiKey", "name": "authorization", "in": "header",
                "description": "Bearer Token authentication",
            }},
        },
    }))
}

/// The schemas that paths refer to.
struct Parts<'a> {
    source: Source<'a>,
    types: BTreeSet<TypeId>,
    generated: BTreeMap<String, Value>,
}

impl<'a> Parts<'a> {
    fn new(source: Source<'a>) -> Self {
        Self {
            source,
            types: BTreeSet::new(),
            generated: BTreeMap::new(),
        }
    }

    /// All of them, with those that they refer to.
    fn schemas(self) -> Map<String, Value> {
        let mut schemas = schemas::reached(&self.types, self.source.descriptions);
        schemas.extend(self.generated);
        schemas.into_iter().collect()
    }
}

#[cfg(test)]
mod tests;

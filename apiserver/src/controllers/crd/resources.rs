//! The served resources of one CRD.

use std::sync::Arc;

use api::crd::{self, SchemaError};
use serde_json::Value;

use crate::cache::Cache;
use crate::custom::{Custom, Shapes};
use crate::object;
use crate::registry::ServedResource;

/// A CRD of one of these names would share the keys of a built-in resource, and prune or delete its objects.
const BUILTIN: [&str; 2] = [
    "apiservices.apiregistration.k8s.io",
    "customresourcedefinitions.apiextensions.k8s.io",
];

/// The served versions of a CRD, and what they were built from.
pub(super) struct Resources {
    uid: Box<str>,
    generation: Value,
    /// The spec as JSON, which is far smaller than its tree.
    spec: Box<str>,
    names: Value,
    conditions: Vec<(Value, Value)>,
    pub(super) endpoints: Vec<Arc<ServedResource>>,
}

impl Resources {
    /// Builds the resources of a CRD in place of earlier ones, and sets the shape of its objects in the cache.
    pub(super) fn replace(cache: &Cache, before: Option<Self>, definition: &Value) -> Self {
        let mut kept = None;
        match before {
            // New conditions must not end watches: they report the deletions of a terminating CRD's objects.
            Some(before) if before.has_shape_of(definition) => kept = before.shapes().cloned(),
            Some(before) => before.retire(),
            None => {}
        }
        let endpoints = endpoints(definition, kept.clone()).unwrap_or_else(|error| {
            tracing::warn!(name = object::name(definition), %error, "failed to serve CRD");
            Vec::new()
        });
        match (endpoints.first(), kept) {
            (Some(first), None) => cache.set_shape(&first.folder, first.object_shape()),
            (None, Some(unused)) => unused.retire(),
            _ => {}
        }
        Self {
            uid: object::metadata_str(definition, "uid").into(),
            generation: definition["metadata"]["generation"].clone(),
            spec: definition["spec"].to_string().into(),
            names: definition["status"]["acceptedNames"].clone(),
            conditions: conditions(definition),
            endpoints,
        }
    }

    pub(super) fn is_built_from(&self, definition: &Value) -> bool {
        self.conditions == conditions(definition) && self.has_shape_of(definition)
    }

    /// Makes their watches end with the next change of the served resources.
    pub(super) fn retire(self) {
        if let Some(shapes) = self.shapes() {
            shapes.retire();
        }
    }

    fn shapes(&self) -> Option<&Arc<Shapes>> {
        Some(&self.endpoints.first()?.custom.as_ref()?.shapes)
    }

    fn has_shape_of(&self, definition: &Value) -> bool {
        let spec = definition["spec"].to_string();
        *self.uid == *object::metadata_str(definition, "uid")
            && self.generation == definition["metadata"]["generation"]
            && self.names == definition["status"]["acceptedNames"]
            && *self.spec == spec
    }
}

/// Builds the storage version of a CRD, served or not. `None` if the CRD can have no objects.
pub(super) fn storage_version(
    definition: &Value,
) -> Result<Option<Arc<ServedResource>>, SchemaError> {
    let mut definition = definition.clone();
    for version in definition["spec"]["versions"]
        .as_array_mut()
        .into_iter()
        .flatten()
    {
        version["served"] = version["storage"].clone();
    }
    Ok(endpoints(&definition, None)?.pop())
}

fn endpoints(
    definition: &Value,
    shapes: Option<Arc<Shapes>>,
) -> Result<Vec<Arc<ServedResource>>, SchemaError> {
    let resources = api::resources::custom(definition);
    if resources.is_empty() || BUILTIN.contains(&object::name(definition)) {
        return Ok(Vec::new());
    }
    let shapes = match shapes {
        Some(shapes) => shapes,
        None => Arc::new(Shapes::new(definition)?),
    };
    let selectable = Arc::new(crd::selectable(definition));
    let outline = Arc::new(without_schemas(definition));
    let built = resources.into_iter().map(|resource| {
        let custom = Custom::new(definition, &outline, &resource.version, &shapes)?;
        Ok(Arc::new(ServedResource::custom(
            resource,
            custom,
            selectable.clone(),
        )))
    });
    built.collect()
}

/// Returns the conditions that determine whether a CRD is served.
fn conditions(definition: &Value) -> Vec<(Value, Value)> {
    let all = definition["status"]["conditions"].as_array();
    let all = all.into_iter().flatten();
    all.filter(|it| it["type"] == "Established" || it["type"] == "Terminating")
        .map(|it| (it["type"].clone(), it["status"].clone()))
        .collect()
}

/// Also without annotations, in which `kubectl apply` repeats the schemas.
fn without_schemas(definition: &Value) -> Value {
    let mut outline = definition.clone();
    let versions = outline["spec"]["versions"]
        .as_array_mut()
        .into_iter()
        .flatten();
    for version in versions.filter_map(Value::as_object_mut) {
        version.remove("schema");
    }
    object::set(&mut outline, "annotations", None);
    outline
}

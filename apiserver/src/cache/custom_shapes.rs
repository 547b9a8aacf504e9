//! Pruning and defaulting of stored custom resources by their version's schema, which Kubernetes applies to everything
//! it reads from etcd.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};

use api::crd::{self, SchemaError};
use api::schema::{Schema, Shape, TypeId};
use api::wire::{self, DecodeError};
use serde_json::{Value, json};

/// The schemas of all versions of a CRD, and its storage version.
#[derive(Debug)]
pub struct Shapes {
    /// The `apiVersion` of the storage version.
    pub stored: String,
    /// By group and version.
    schemas: HashMap<String, (Schema, TypeId)>,
    is_retired: AtomicBool,
}

impl Shapes {
    /// Compiles the schemas of a CRD's versions.
    ///
    /// # Errors
    /// A schema nests too deeply.
    pub fn new(crd: &Value) -> Result<Self, SchemaError> {
        let group = crd["spec"]["group"].as_str().unwrap_or_default();
        let mut result = Self {
            stored: String::new(),
            schemas: HashMap::new(),
            is_retired: AtomicBool::new(false),
        };
        for version in crd["spec"]["versions"].as_array().into_iter().flatten() {
            let name = version["name"].as_str().unwrap_or_default();
            let api_version = format!("{group}/{name}");
            if version["storage"] == true {
                result.stored.clone_from(&api_version);
            }
            result
                .schemas
                .insert(api_version, crd::structure(crd, name)?);
        }
        Ok(result)
    }

    /// Records that the CRD was changed or deleted. This must precede any change of the cached objects.
    pub(crate) fn retire(&self) {
        self.is_retired.store(true, Ordering::SeqCst);
    }

    /// If not, all that was read from the cache before this call was shaped by these schemas.
    pub(crate) fn is_retired(&self) -> bool {
        self.is_retired.load(Ordering::SeqCst)
    }

    /// The name of the version that is stored.
    #[must_use]
    pub(crate) fn stored_version(&self) -> &str {
        self.stored
            .split_once('/')
            .map_or(&self.stored, |(_, version)| version)
    }

    /// Prunes and defaults a stored object by its version's schema.
    pub fn shape(&self, object: &mut Value) {
        let version = object["apiVersion"].as_str().unwrap_or_default();
        let found = self.schemas.get(version);
        let Some((schema, id)) = found.or_else(|| self.schemas.get(&self.stored)) else {
            return;
        };
        let result = pruned(schema, *id, object).or_else(|_| {
            drop_malformed_metadata(schema, &Shape::Object(*id), object);
            pruned(schema, *id, object)
        });
        // An object that still fails stays unpruned, and one beyond the limit gets no defaults. Its owner can then read and
        // repair it.
        let mut result = result.unwrap_or_else(|_| object.clone());
        if crd::defaults(schema, *id, &mut result).is_ok() {
            *object = result;
        } else if let Ok(result) = pruned(schema, *id, object) {
            *object = result;
        }
        // Early releases of Kubernetes stored no generation.
        if let Some(Value::Object(metadata)) = object.get_mut("metadata")
            && metadata.get("generation").is_none_or(|it| it == 0)
        {
            metadata.insert("generation".to_owned(), 1.into());
        }
    }

    /// Returns the schema of an `apiVersion` of the CRD, and the type of its objects.
    pub(crate) fn schema(&self, api_version: &str) -> Option<(&Schema, TypeId)> {
        self.schemas
            .get(api_version)
            .map(|(schema, id)| (schema, *id))
    }

    /// Prunes the fields that the version named by the object's `apiVersion` does not define.
    pub(crate) fn prune_by_own_version(&self, object: &mut Value) {
        let version = object["apiVersion"].as_str().unwrap_or_default();
        if let Some((schema, id)) = self.schemas.get(version)
            && let Ok(result) = pruned(schema, *id, object)
        {
            *object = result;
        }
    }

    /// Prunes the fields that the storage version does not define.
    pub fn prune(&self, object: &mut Value) {
        if let Some((schema, id)) = self.schemas.get(&self.stored)
            && let Ok(result) = pruned(schema, *id, object)
        {
            *object = result;
        }
    }
}

/// An object without the fields that a schema does not know.
///
/// # Errors
/// A value is not of its field's type.
pub(crate) fn pruned(schema: &Schema, id: TypeId, object: &Value) -> Result<Value, DecodeError> {
    let mut result = object.clone();
    wire::normalize(schema, id, &mut result)?;
    Ok(result)
}

/// Removes the mistyped fields from each `metadata`, which is the only strict type in a custom resource.
fn drop_malformed_metadata(schema: &Schema, shape: &Shape, value: &mut Value) {
    match (shape, value) {
        (Shape::Object(id), Value::Object(fields)) if schema.get(*id).loose => {
            for field in &schema.get(*id).fields {
                if let Some(value) = fields.get_mut(&*field.json) {
                    drop_malformed_metadata(schema, &field.slot.shape, value);
                }
            }
        }
        (Shape::Object(id), Value::Object(metadata)) => {
            metadata.retain(|key, value| {
                wire::normalize(schema, *id, &mut json!({key: value})).is_ok()
            });
        }
        (Shape::List(list), Value::Array(items)) => {
            for item in items {
                drop_malformed_metadata(schema, &list.item.shape, item);
            }
        }
        (Shape::Map(map), Value::Object(entries)) => {
            for value in entries.values_mut() {
                drop_malformed_metadata(schema, &map.value.shape, value);
            }
        }
        _ => {}
    }
}

//! Structural defaulting of custom resources from their CRD's schema.

use serde_json::Value;

use crate::schema::{Schema, Shape, Slot, TypeId};
use crate::status::Status;

/// What the defaults of one object may add: as much as a request may have.
const BYTES_MAX: usize = 3 << 20;
const VALUES_MAX: usize = 100_000;

/// An object's defaults exceed the limit. It then has only some of them.
#[derive(Debug, thiserror::Error)]
#[error("the defaults of the schema add more than 3 MiB or 100,000 values to the object")]
pub struct TooManyDefaults;

impl From<TooManyDefaults> for Status {
    fn from(error: TooManyDefaults) -> Self {
        Self::request_entity_too_large(error)
    }
}

type Result = std::result::Result<(), TooManyDefaults>;

/// What has been added to an object.
#[derive(Default)]
struct Added {
    bytes: usize,
    values: usize,
}

impl Added {
    fn count(&mut self, key: &str, value: &Value) -> Result {
        self.bytes += key.len() + value.as_str().map_or(0, str::len);
        self.values += 1;
        if self.bytes > BYTES_MAX || self.values > VALUES_MAX {
            return Err(TooManyDefaults);
        }
        match value {
            Value::Object(map) => map.iter().try_for_each(|(key, it)| self.count(key, it)),
            Value::Array(items) => items.iter().try_for_each(|it| self.count("", it)),
            _ => Ok(()),
        }
    }

    fn default_null(&mut self, slot: &Slot, value: &mut Value) -> Result {
        if value.is_null()
            && !slot.nullable
            && let Some(default) = &slot.default
        {
            self.count("", default)?;
            *value = default.clone();
        }
        Ok(())
    }
}

/// Defaults absent fields and non-nullable `null`s, also within default values, then removes the remaining non-nullable
/// `null`s. The root's `metadata` is left alone.
///
/// # Errors
/// The defaults exceed the limit.
pub fn defaults(schema: &Schema, id: TypeId, object: &mut Value) -> Result {
    defaults_keeping_nulls(schema, id, object)?;
    drop_nulls(schema, &Shape::Object(id), object);
    Ok(())
}

/// Like [`defaults`], for the result of a server-side apply: a `null` that is not allowed stays, and fails validation.
///
/// # Errors
/// As [`defaults`].
pub fn defaults_keeping_nulls(schema: &Schema, id: TypeId, object: &mut Value) -> Result {
    fill(schema, &Shape::Object(id), object, &mut Added::default())
}

fn fill(schema: &Schema, shape: &Shape, value: &mut Value, added: &mut Added) -> Result {
    match (shape, value) {
        (Shape::Object(id), Value::Object(map)) if schema.get(*id).loose => {
            for field in &schema.get(*id).fields {
                if let Some(value) = map.get_mut(&*field.json) {
                    added.default_null(&field.slot, value)?;
                } else if let Some(default) = field.slot.default.as_ref().filter(|it| !it.is_null())
                {
                    added.count(&field.json, default)?;
                    map.insert(field.key(), default.clone());
                }
                if let Some(value) = map.get_mut(&*field.json) {
                    fill(schema, &field.slot.shape, value, added)?;
                    if schema.get(*id).embedded && &*field.json == "metadata" {
                        fill_metadata(schema, &field.slot, value, added)?;
                    }
                }
            }
        }
        (Shape::Map(of), Value::Object(map)) => {
            for value in map.values_mut() {
                added.default_null(&of.value, value)?;
                fill(schema, &of.value.shape, value, added)?;
            }
        }
        (Shape::List(of), Value::Array(items)) => {
            for value in items {
                added.default_null(&of.item, value)?;
                fill(schema, &of.item.shape, value, added)?;
            }
        }
        _ => {}
    }
    Ok(())
}

/// Defaults the fields of an embedded resource's `metadata`, and prunes what the defaults have added.
fn fill_metadata(schema: &Schema, slot: &Slot, metadata: &mut Value, added: &mut Added) -> Result {
    let declared = slot.rules.as_ref().and_then(|rules| rules.schema.as_ref());
    if declared.is_none() && slot.default.is_none() {
        return Ok(());
    }
    let mut filled = metadata.clone();
    fill_declared(declared.unwrap_or(&Value::Null), &mut filled, added)?;
    if let Shape::Object(id) = slot.shape
        && crate::wire::normalize(schema, id, &mut filled).is_ok()
    {
        *metadata = filled;
    }
    Ok(())
}

/// Defaults absent fields by an OpenAPI schema.
fn fill_declared(declared: &Value, value: &mut Value, added: &mut Added) -> Result {
    match value {
        Value::Object(map) => {
            for (key, property) in declared["properties"].as_object().into_iter().flatten() {
                if !property["default"].is_null() && !map.contains_key(key) {
                    added.count(key, &property["default"])?;
                    map.insert(key.clone(), property["default"].clone());
                }
                if let Some(value) = map.get_mut(key) {
                    fill_declared(property, value, added)?;
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                fill_declared(&declared["items"], item, added)?;
            }
        }
        _ => {}
    }
    Ok(())
}

fn is_disallowed_null(slot: &Slot, value: &Value) -> bool {
    value.is_null() && !slot.nullable && slot.default.as_ref().is_none_or(Value::is_null)
}

fn drop_nulls(schema: &Schema, shape: &Shape, value: &mut Value) {
    match (shape, value) {
        (Shape::Object(id), Value::Object(map)) if schema.get(*id).loose => {
            for field in &schema.get(*id).fields {
                match map.get_mut(&*field.json) {
                    Some(value) if is_disallowed_null(&field.slot, value) => {
                        map.remove(&*field.json);
                    }
                    Some(value) => drop_nulls(schema, &field.slot.shape, value),
                    None => {}
                }
            }
        }
        (Shape::Map(of), Value::Object(map)) => {
            map.retain(|_, value| !is_disallowed_null(&of.value, value));
            for value in map.values_mut() {
                drop_nulls(schema, &of.value.shape, value);
            }
        }
        (Shape::List(of), Value::Array(items)) => {
            for value in items {
                drop_nulls(schema, &of.item.shape, value);
            }
        }
        _ => {}
    }
}

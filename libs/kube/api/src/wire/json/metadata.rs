//! Decoding errors in the metadata of custom resources and of the resources embedded in them.
//!
//! Kubernetes decodes each `metadata` on its own, so its errors start at `ObjectMeta`. They are worked out here, after
//! decoding has failed.

use serde_json::Value;

use super::decode;
use crate::schema::{Schema, Shape, TypeId};
use crate::status::field::{Error, Path};
use crate::wire::DecodeError;

/// The error of the first malformed `metadata` in a custom resource.
pub(super) fn error(schema: &Schema, id: TypeId, bytes: &[u8]) -> Option<DecodeError> {
    let object = decode::read_any(bytes).ok()?.value;
    let error = find(schema, &Shape::Object(id), &object, &Path::EMPTY)?;
    Some(DecodeError::Value(match error.path.as_str() {
        "metadata" => error.detail,
        _ => error.to_string(),
    }))
}

fn find(schema: &Schema, shape: &Shape, value: &Value, path: &Path<'_>) -> Option<Error> {
    match shape {
        Shape::Object(id) if schema.get(*id).loose => {
            // The root's own metadata comes first; it is the last field.
            let mut fields = schema.get(*id).fields.iter().rev();
            fields.find_map(|it| {
                find(
                    schema,
                    &it.slot.shape,
                    value.get(&*it.json)?,
                    &path.child(&it.json),
                )
            })
        }
        Shape::Object(id) => {
            let error = decode::read(schema, *id, value.to_string().as_bytes()).err()?;
            Some(Error::invalid(path, value.clone(), error.to_string()))
        }
        Shape::List(list) => {
            let mut items = value.as_array()?.iter().enumerate();
            items.find_map(|(index, item)| find(schema, &list.item.shape, item, &path.index(index)))
        }
        Shape::Map(map) => {
            let mut entries = value.as_object()?.iter();
            entries.find_map(|(key, value)| find(schema, &map.value.shape, value, &path.key(key)))
        }
        _ => None,
    }
}

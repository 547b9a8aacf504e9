//! The request and response objects of audit events. They are JSON, whatever encoding the client used.

use api::schema::builtin;
use api::wire::{envelope, json, yaml};
use bytes::Bytes;
use futures::StreamExt as _;
use http_body_util::BodyExt as _;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::chain::body;
use crate::serve::Body;

/// The largest response that is recorded. Lists are otherwise streamed, so this bounds the memory of an audited one.
const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Reads a response ahead of the client. Returns a body with the same content, and the bytes unless they are too many.
pub(super) async fn read_ahead(mut rest: Body) -> (Body, Option<Bytes>) {
    let mut bytes = Vec::new();
    while let Some(Ok(frame)) = rest.frame().await {
        bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
        if bytes.len() > RESPONSE_BYTES_MAX {
            let rest = rest.into_data_stream().map(|Ok(chunk)| chunk);
            let all = futures::stream::iter([Bytes::from(bytes)]).chain(rest);
            return (body::stream(all), None);
        }
    }
    let bytes = Bytes::from(bytes);
    (body::full(bytes.clone()), Some(bytes))
}

/// Decodes a body in any of the API's encodings.
pub(super) fn decode(bytes: &[u8], may_be_yaml: bool) -> Option<Value> {
    if bytes.starts_with(envelope::MAGIC) {
        return envelope::read(builtin(), bytes).ok();
    }
    match json::parse(bytes) {
        Err(_) if may_be_yaml => yaml::read_any(bytes).ok().map(|read| read.value),
        parsed => parsed.ok(),
    }
}

/// Serializes an object, a list or a table for an event.
pub(super) fn encode(mut object: Value, omit_managed_fields: bool) -> Option<Box<RawValue>> {
    if omit_managed_fields {
        let omit = |object: &mut Value| {
            let metadata = object.get_mut("metadata").and_then(Value::as_object_mut);
            if let Some(metadata) = metadata {
                metadata.remove("managedFields");
            }
        };
        omit(&mut object);
        if let Some(Value::Array(items)) = object.get_mut("items") {
            items.iter_mut().for_each(omit);
        }
        if let Some(Value::Array(rows)) = object.get_mut("rows") {
            let objects = rows.iter_mut().filter_map(|row| row.get_mut("object"));
            objects.for_each(omit);
        }
    }
    serde_json::value::to_raw_value(&object).ok()
}

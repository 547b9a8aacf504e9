//! Kubernetes' protobuf framing: the `runtime.Unknown` envelope of an object, and the frames of a watch stream.
//!
//! ```text
//! object   "k8s\0"  Unknown{ 1 TypeMeta{1 apiVersion, 2 kind}, 2 message, 3 contentEncoding, 4 contentType }
//! watch    length (4 bytes, big-endian)  WatchEvent{ 1 type, 2 RawExtension{ 1 object } }  length  …
//! ```

use serde_json::{Map, Value};

use super::protobuf::{Buffer, Input, Wire};
use super::{DecodeError, EncodeError, protobuf};
use crate::schema::{Gvk, Schema, Shape, TypeId};

/// The prefix of a protobuf-encoded object.
pub const MAGIC: &[u8] = b"k8s\0";

/// An object in its envelope.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Envelope<'a> {
    /// Group and version: `v1`, `apps/v1`.
    pub api_version: &'a str,
    /// The kind.
    pub kind: &'a str,
    /// The message, for [`protobuf::read`].
    pub raw: &'a [u8],
    /// The content encoding; empty for none.
    pub content_encoding: &'a str,
    /// The content type; empty for protobuf.
    pub content_type: &'a str,
}

/// Splits a protobuf envelope into its parts.
///
/// # Errors
///
/// With Kubernetes' message, if the bytes are none.
pub fn split(bytes: &[u8]) -> Result<Envelope<'_>, DecodeError> {
    if bytes.is_empty() {
        return Err(DecodeError::Protobuf("empty data".into()));
    }
    let body = bytes.strip_prefix(MAGIC).ok_or_else(|| {
        let text = "provided data does not appear to be a protobuf message, expected prefix \
                    [107 56 115 0]";
        DecodeError::Protobuf(text.into())
    })?;
    if body.is_empty() {
        return Err(DecodeError::Protobuf("empty body".into()));
    }
    let mut found = Envelope::default();
    let mut input = Input(body);
    while let Some((number, wire)) = input.tag()? {
        match (number, wire) {
            (1, Wire::Bytes) => {
                let mut inner = Input(input.bytes()?);
                while let Some((number, wire)) = inner.tag()? {
                    match (number, wire) {
                        (1, Wire::Bytes) => found.api_version = text(inner.bytes()?)?,
                        (2, Wire::Bytes) => found.kind = text(inner.bytes()?)?,
                        _ => inner.skip(wire)?,
                    }
                }
            }
            (2, Wire::Bytes) => found.raw = input.bytes()?,
            (3, Wire::Bytes) => found.content_encoding = text(input.bytes()?)?,
            (4, Wire::Bytes) => found.content_type = text(input.bytes()?)?,
            _ => input.skip(wire)?,
        }
    }
    Ok(found)
}

fn text(bytes: &[u8]) -> Result<&str, DecodeError> {
    std::str::from_utf8(bytes)
        .map_err(|_| DecodeError::Protobuf("invalid UTF-8 in the protobuf envelope".into()))
}

/// Puts a message into an envelope.
#[must_use]
pub fn join(api_version: &str, kind: &str, raw: &[u8]) -> Vec<u8> {
    let mut buffer = Buffer::new();
    tail(&mut buffer);
    buffer.bytes(2, raw);
    head(&mut buffer, api_version, kind);
    buffer.into_bytes()
}

fn tail(buffer: &mut Buffer) {
    buffer.bytes(4, b"");
    buffer.bytes(3, b"");
}

fn head(buffer: &mut Buffer, api_version: &str, kind: &str) {
    let end = buffer.len();
    buffer.bytes(2, kind.as_bytes());
    buffer.bytes(1, api_version.as_bytes());
    buffer.close(1, end);
    buffer.put(MAGIC);
}

/// Writes a canonical tree of a type as an object in its envelope, with the tree's own `apiVersion` and
/// `kind`. The message is not copied for it.
///
/// # Errors
///
/// If a value is not of its field's type.
pub fn write(schema: &Schema, id: TypeId, value: &Value) -> Result<Vec<u8>, EncodeError> {
    let mut buffer = Buffer::new();
    tail(&mut buffer);
    let end = buffer.len();
    protobuf::write_to(schema, id, value, &mut buffer)?;
    buffer.close(2, end);
    let named = |key| value.get(key).and_then(Value::as_str).unwrap_or_default();
    head(&mut buffer, named("apiVersion"), named("kind"));
    Ok(buffer.into_bytes())
}

/// Appends an item of a list of this type, as its message holds it.
///
/// # Errors
///
/// If a value is not of its field's type, or the type is no list.
pub fn list_item(
    schema: &Schema,
    list: TypeId,
    item: &Value,
    out: &mut Vec<u8>,
) -> Result<(), EncodeError> {
    let items = schema.get(list).field("items");
    let (number, id) = items
        .and_then(|field| match &field.slot.shape {
            Shape::List(of) => match of.item.shape {
                Shape::Object(id) => Some((field.number, id)),
                _ => None,
            },
            _ => None,
        })
        .ok_or_else(|| EncodeError::Mismatch {
            field: "items".into(),
            found: "array",
            wanted: "a field of a list",
        })?;
    let mut buffer = Buffer::new();
    protobuf::write_to(schema, id, item, &mut buffer)?;
    buffer.close(number, 0);
    out.extend_from_slice(&buffer.into_bytes());
    Ok(())
}

/// The bytes that [`write()`] puts before and after a list's items, whose length is `items`. `empty` is the list
/// without items, which are the last field of every list.
///
/// # Errors
///
/// If a value is not of its field's type.
pub fn around_items(
    schema: &Schema,
    list: TypeId,
    empty: &Value,
    items: usize,
) -> Result<(Vec<u8>, Vec<u8>), EncodeError> {
    let mut before = Buffer::new();
    protobuf::write_to(schema, list, empty, &mut before)?;
    before.varint((before.len() + items) as u64);
    before.tag(2, Wire::Bytes);
    let named = |key| empty.get(key).and_then(Value::as_str).unwrap_or_default();
    head(&mut before, named("apiVersion"), named("kind"));
    let mut after = Buffer::new();
    tail(&mut after);
    Ok((before.into_bytes(), after.into_bytes()))
}

/// Decodes an enveloped object into a canonical tree. The envelope's `apiVersion` and `kind` select the type, and are
/// included.
///
/// # Errors
///
/// The bytes are malformed, or the kind is not in the schema.
pub fn read(schema: &Schema, bytes: &[u8]) -> Result<Value, DecodeError> {
    let around = split(bytes)?;
    let kind = Gvk::parse(around.api_version, around.kind);
    let id = schema.kind(&kind).ok_or_else(|| unknown(&around))?;
    let value = protobuf::read(schema, id, around.raw)?;
    Ok(with_kind(value, &around))
}

/// The error of a kind that the schema does not have.
pub(super) fn unknown(around: &Envelope<'_>) -> DecodeError {
    DecodeError::Protobuf(format!(
        "no kind {:?} is registered for version {:?}",
        around.kind, around.api_version
    ))
}

/// Adds the envelope's `apiVersion` and `kind`.
pub(super) fn with_kind(value: Value, around: &Envelope<'_>) -> Value {
    let mut map = match value {
        Value::Object(map) => map,
        _ => Map::new(),
    };
    for (key, text) in [("apiVersion", around.api_version), ("kind", around.kind)] {
        if !text.is_empty() {
            map.insert(key.into(), text.into());
        }
    }
    Value::Object(map)
}

/// A frame of a watch: an event of this type (`ADDED`, …) about an object in its envelope.
#[must_use]
pub fn watch_frame(event: &str, object: &[u8]) -> Vec<u8> {
    let mut buffer = Buffer::new();
    buffer.bytes(1, object);
    buffer.close(2, 0);
    buffer.bytes(1, event.as_bytes());
    frame(buffer)
}

fn frame(mut buffer: Buffer) -> Vec<u8> {
    // Protobuf messages are smaller than 4 GiB.
    let length = u32::try_from(buffer.len()).unwrap_or(u32::MAX);
    buffer.put(&length.to_be_bytes());
    buffer.into_bytes()
}

/// An event of a watch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchEvent<'a> {
    /// `ADDED`, `MODIFIED`, `DELETED`, `BOOKMARK`, `ERROR`.
    pub event: &'a str,
    /// The object in its envelope.
    pub object: &'a [u8],
}

/// Decodes the first event of a watch stream, and returns it with the frame's length; `None` if the frame is
/// incomplete.
///
/// # Errors
///
/// The frame exceeds the size limit or is malformed.
pub fn watch_event(
    bytes: &[u8],
    max: usize,
) -> Result<Option<(WatchEvent<'_>, usize)>, DecodeError> {
    let Some((length, rest)) = bytes.split_first_chunk::<4>() else {
        return Ok(None);
    };
    let length = usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX);
    if length > max {
        let text = format!("watch frame of {length} bytes exceeds the limit of {max}");
        return Err(DecodeError::Protobuf(text));
    }
    let Some(body) = rest.get(..length) else {
        return Ok(None);
    };
    let mut found = WatchEvent::default();
    let mut input = Input(body);
    while let Some((number, wire)) = input.tag()? {
        match (number, wire) {
            (1, Wire::Bytes) => found.event = text(input.bytes()?)?,
            (2, Wire::Bytes) => {
                let mut inner = Input(input.bytes()?);
                while let Some((number, wire)) = inner.tag()? {
                    match (number, wire) {
                        (1, Wire::Bytes) => found.object = inner.bytes()?,
                        _ => inner.skip(wire)?,
                    }
                }
            }
            _ => input.skip(wire)?,
        }
    }
    Ok(Some((found, length + 4)))
}

#[cfg(test)]
mod tests;

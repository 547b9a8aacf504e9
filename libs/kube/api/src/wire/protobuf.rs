//! The protobuf codec of API objects, compatible with Kubernetes' generated Go code.
//!
//! A struct that JSON inlines is a nested message (`Field::within`). Go writes non-pointer fields even when they are
//! empty, and maps in key order, so the encoding is deterministic. `apiVersion` and `kind` are in the envelope
//! ([`super::envelope`]), not in the message.

mod buffer;
mod input;
mod read;
mod reread;
mod special;
mod write;

use serde_json::Value;

use super::{DecodeError, EncodeError};
use crate::schema::{Field, Schema, TypeId};

pub(super) use buffer::Buffer;
pub(super) use input::{Input, Wire};
pub(crate) use reread::reread;

/// Reads a message of a type into a canonical tree, without `apiVersion` and `kind`. Numbers that the
/// type does not know are skipped.
///
/// # Errors
///
/// A malformed protobuf message.
pub fn read(schema: &Schema, id: TypeId, bytes: &[u8]) -> Result<Value, DecodeError> {
    read::root(schema, id, bytes)
}

/// Writes a canonical tree as a message of its type.
///
/// # Errors
///
/// If a value is not of its field's type.
pub fn write(schema: &Schema, id: TypeId, value: &Value) -> Result<Vec<u8>, EncodeError> {
    let mut buffer = Buffer::new();
    write_to(schema, id, value, &mut buffer)?;
    Ok(buffer.into_bytes())
}

/// Prepends a message to the buffer.
pub(super) fn write_to(
    schema: &Schema,
    id: TypeId,
    value: &Value,
    buffer: &mut Buffer,
) -> Result<(), EncodeError> {
    write::root(schema, id, value, buffer)
}

/// How many of the fields of a message, `level` messages deep within its type, are not in a message that it inlines.
fn own_fields(fields: &[Field], level: usize) -> usize {
    let is_own = |field: &Field| field.within.len() == level;
    match fields.last().is_none_or(is_own) {
        true => fields.len(),
        false => fields.partition_point(is_own),
    }
}

#[cfg(test)]
mod tests;

//! The JSON codec of API objects.

mod any;
mod decode;
mod kind;
mod metadata;
mod path;
mod scan;
mod seen;
pub mod span;
mod unquote;

pub use kind::kind;

use super::{DecodeError, Read};
use crate::schema::{Schema, TypeId};

/// Reads an object of a type.
///
/// Field names are case-sensitive. A duplicate field is decoded into the earlier value, as in Go: objects and lists are
/// merged, and other values replaced.
///
/// # Errors
///
/// A syntax error, which takes precedence, or a type mismatch. The messages are Kubernetes'.
pub fn read(schema: &Schema, id: TypeId, bytes: &[u8]) -> Result<Read, DecodeError> {
    decode::read(schema, id, bytes).map_err(|error| match error {
        DecodeError::Value(_) if schema.get(id).loose => {
            metadata::error(schema, id, bytes).unwrap_or(error)
        }
        error => error,
    })
}

/// Decodes JSON without a schema. Duplicate keys are reported as problems.
///
/// # Errors
///
/// With Kubernetes' message, if the text is no JSON.
pub fn read_any(bytes: &[u8]) -> Result<Read, DecodeError> {
    decode::read_any(bytes)
}

/// Parses JSON that is part of an object, as deep as objects are stored; `serde_json` alone stops at 128 levels.
///
/// # Errors
///
/// If the text is no JSON, or nests deeper than [`super::nesting::STORED_NESTING`].
pub fn parse(bytes: &[u8]) -> serde_json::Result<serde_json::Value> {
    serde_json::from_slice(bytes).or_else(|error| match read_any(bytes) {
        Ok(read) => Ok(read.value),
        Err(_) => Err(error),
    })
}

#[cfg(test)]
mod tests;

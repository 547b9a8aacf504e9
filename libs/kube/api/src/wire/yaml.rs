//! The YAML codec: [`gocompat::yaml`] converts a document to JSON, which the JSON codec then decodes.

use serde_json::Value;

use super::{DecodeError, Read, json};
use crate::schema::{Schema, TypeId};

const _: () = assert!(gocompat::yaml::NESTING_MAX == super::nesting::STORED_NESTING);

/// Reads an object of a type.
///
/// Duplicate keys are reported as the first problem, with Kubernetes' messages. The last value wins.
///
/// # Errors
///
/// Malformed YAML or excessive aliasing, with Kubernetes' message, and the errors of [`json::read`].
pub fn read(schema: &Schema, id: TypeId, bytes: &[u8]) -> Result<Read, DecodeError> {
    strictly(bytes, |json| json::read(schema, id, json))
}

/// Decodes YAML without a schema.
///
/// # Errors
///
/// As [`read`], except for type mismatches.
pub fn read_any(bytes: &[u8]) -> Result<Read, DecodeError> {
    strictly(bytes, json::read_any)
}

fn strictly(
    bytes: &[u8],
    read: impl FnOnce(&[u8]) -> Result<Read, DecodeError>,
) -> Result<Read, DecodeError> {
    let (json, duplicates) = to_json(bytes)?;
    let mut read = read(&json)?;
    if !duplicates.is_empty() {
        let text = format!("yaml: unmarshal errors:\n  {}", duplicates.join("\n  "));
        read.problems.insert(0, text);
    }
    Ok(read)
}

/// Converts a document to JSON, and returns Kubernetes' messages about duplicate keys.
///
/// # Errors
///
/// Malformed YAML.
pub fn to_json(bytes: &[u8]) -> Result<(Vec<u8>, Vec<String>), DecodeError> {
    let document =
        gocompat::yaml::read(bytes).map_err(|error| DecodeError::Yaml(error.to_string()))?;
    let json = serde_json::to_vec(&document.value)
        .map_err(|error| DecodeError::Yaml(format!("yaml: {error}")))?;
    Ok((json, document.duplicates))
}

/// Prints a tree as sigs.k8s.io/yaml does: keys sorted, two spaces, items of lists not indented.
#[must_use]
pub fn write(value: &Value) -> String {
    gocompat::yaml::write(value)
}

#[cfg(test)]
mod tests;

//! Configuration files that may be in either dialect of YAML.
//!
//! Kubernetes reads YAML 1.1, where `yes` is a boolean and `<<` merges maps. Released versions of Pintle read YAML 1.2, and
//! take any scalar for a string. A file that is valid in their way keeps that meaning; any other is read as Kubernetes does.

use serde::de::DeserializeOwned;
use serde_json::Value;

/// A file, with and without its type.
pub struct Parsed<T> {
    /// The decoded settings.
    pub file: T,
    /// The document as it was written, with the fields that `T` lacks.
    pub tree: Value,
}

/// Reads a file.
///
/// # Errors
///
/// If it is valid in neither dialect. Duplicate keys are invalid.
pub fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<Parsed<T>, serde_norway::Error> {
    goyaml::check_aliases(bytes).map_err(<serde_norway::Error as serde::de::Error>::custom)?;
    let tree: Value = serde_norway::from_slice(bytes).unwrap_or_default();
    let error = match serde_norway::from_slice(bytes) {
        Ok(file) => return Ok(Parsed { file, tree }),
        Err(error) => error,
    };
    match api::wire::yaml::read_any(bytes) {
        // Where the dialects agree, the first error is the better one: it names the line.
        Ok(read) if read.problems.is_empty() && read.value != tree => Ok(Parsed {
            file: serde_norway::from_value(serde_norway::to_value(&read.value)?)?,
            tree: read.value,
        }),
        _ => Err(error),
    }
}

//! Configuration files, read as Kubernetes reads them: YAML 1.1, where `yes` is a boolean and `0644` a number.

use serde::de::DeserializeOwned;
use serde_json::Value;

/// How far the line of a mistake is sought, which takes quadratic time.
const LINES_SEARCHED_MAX: usize = 1000;

/// A file, with and without its type.
pub struct Parsed<T> {
    /// The decoded settings.
    pub file: T,
    /// The document, with the fields that `T` lacks.
    pub tree: Value,
}

/// Why a file is rejected.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It is not YAML.
    #[error(transparent)]
    Syntax(#[from] gocompat::yaml::Error),
    /// It sets a key twice.
    #[error("duplicate key: {0}")]
    Duplicate(String),
    /// It describes something else.
    #[error("expected kind {0}, found {1:?}")]
    Kind(&'static str, String),
    /// It does not match the schema, at the line that is given if it is known.
    #[error("{}{}", .0.map(|line| format!("line {line}: ")).unwrap_or_default(), .1)]
    Schema(Option<usize>, serde_json::Error),
}

/// Reads a file.
///
/// # Errors
///
/// If it is not YAML, has duplicate keys, or is no `T`.
pub fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<Parsed<T>, Error> {
    let document = read(bytes)?;
    match document.repeated {
        Some(duplicate) => Err(Error::Duplicate(duplicate)),
        None => decode(bytes, document.value),
    }
}

/// As [`parse`], for the kubelet's and kube-proxy's own files, in which the last of duplicate keys counts.
///
/// # Errors
///
/// If it is not YAML, has another kind, or is no `T`.
pub fn parse_kind<T: DeserializeOwned>(
    bytes: &[u8],
    kind: &'static str,
) -> Result<Parsed<T>, Error> {
    let tree = read(bytes)?.value;
    match tree["kind"].as_str().unwrap_or_default() {
        found if found == kind => decode(bytes, tree),
        found => Err(Error::Kind(kind, found.to_owned())),
    }
}

fn read(bytes: &[u8]) -> Result<gocompat::yaml::Document, Error> {
    let mut document = gocompat::yaml::read(bytes)?;
    remove_nulls(&mut document.value);
    Ok(document)
}

fn decode<T: DeserializeOwned>(bytes: &[u8], tree: Value) -> Result<Parsed<T>, Error> {
    match T::deserialize(&tree) {
        Ok(file) => Ok(Parsed { file, tree }),
        Err(error) => Err(Error::Schema(line_of::<T>(bytes, &error), error)),
    }
}

/// In Go, a key without a value is an unset field of any type.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, it| !it.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

/// A tree has no positions, so this finds the shortest beginning of the file that has the same mistake. Within brackets
/// that span lines, it is the line that closes them.
fn line_of<T: DeserializeOwned>(bytes: &[u8], error: &serde_json::Error) -> Option<usize> {
    let message = error.to_string();
    // Every beginning lacks fields.
    if message.starts_with("missing field") {
        return None;
    }
    let mut end = 0;
    let lines = bytes.split_inclusive(|it| *it == b'\n');
    let index = lines.take(LINES_SEARCHED_MAX).position(|line| {
        end += line.len();
        let found = read(&bytes[..end]).map(|it| T::deserialize(&it.value).err());
        matches!(found, Ok(Some(found)) if found.to_string() == message)
    });
    index.map(|index| index + 1)
}

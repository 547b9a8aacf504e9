//! Accessors for the `metadata` of unstructured objects.

use serde_json::{Map, Value};

/// Returns a string field of the metadata; empty if it is missing.
#[must_use]
pub(crate) fn metadata_str<'a>(object: &'a Value, field: &str) -> &'a str {
    object["metadata"][field].as_str().unwrap_or_default()
}

/// The object's name.
#[must_use]
pub(crate) fn name(object: &Value) -> &str {
    metadata_str(object, "name")
}

/// The object's namespace; empty if it has none.
#[must_use]
pub(crate) fn namespace(object: &Value) -> &str {
    metadata_str(object, "namespace")
}

/// Whether the object is being deleted.
#[must_use]
pub(crate) fn is_deleting(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

/// Iterates over the object's finalizers.
pub(crate) fn finalizers(object: &Value) -> impl Iterator<Item = &str> {
    let list = object["metadata"]["finalizers"].as_array();
    list.into_iter().flatten().filter_map(Value::as_str)
}

/// Returns the metadata, creating it if necessary.
///
/// # Panics
/// If the value is not a JSON object. Request decoding guarantees that it is.
pub(crate) fn metadata(object: &mut Value) -> &mut Map<String, Value> {
    let object = object
        .as_object_mut()
        .expect("an API object is a JSON object");
    let metadata = object
        .entry("metadata")
        .or_insert_with(|| Value::Object(Map::new()));
    if !metadata.is_object() {
        *metadata = Value::Object(Map::new());
    }
    metadata
        .as_object_mut()
        .expect("metadata was just set to an object")
}

/// Sets a metadata field, or removes it if `value` is `None`.
pub(crate) fn set(object: &mut Value, field: &str, value: Option<Value>) {
    let metadata = metadata(object);
    match value {
        Some(value) => {
            metadata.insert(field.to_owned(), value);
        }
        None => {
            metadata.remove(field);
        }
    }
}

/// Replaces the finalizers.
pub(crate) fn set_finalizers(object: &mut Value, finalizers: Vec<String>) {
    let list = (!finalizers.is_empty()).then(|| finalizers.into());
    set(object, "finalizers", list);
}

/// Formats a time as objects hold it: RFC 3339, to the second.
#[must_use]
pub(crate) fn time(at: jiff::Timestamp) -> String {
    format!("{at:.0}")
}

/// Sets `apiVersion` and `kind`.
pub(crate) fn set_kind(object: &mut Value, kind: &api::schema::Gvk) {
    if let Some(object) = object.as_object_mut() {
        object.insert("apiVersion".to_owned(), kind.api_version().into());
        object.insert("kind".to_owned(), (*kind.kind).into());
    }
}

/// Generates a name from a prefix and five random characters. The result fits a DNS label.
#[must_use]
pub(crate) fn generate_name(prefix: &str) -> String {
    /// No vowels, so that no word is spelled.
    const ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    const SUFFIX: usize = 5;
    let fits = |(at, c): &(usize, char)| at + c.len_utf8() + SUFFIX <= 63;
    let mut name: String = prefix
        .char_indices()
        .take_while(fits)
        .map(|(_, c)| c)
        .collect();
    name.extend((0..SUFFIX).map(|_| char::from(ALPHABET[rand::random_range(..ALPHABET.len())])));
    name
}

/// Generates a version 4 UUID from the thread's CSPRNG. `Uuid::new_v4` would make a system call.
pub(crate) fn generate_uid() -> String {
    uuid::Builder::from_random_bytes(rand::random())
        .into_uuid()
        .to_string()
}

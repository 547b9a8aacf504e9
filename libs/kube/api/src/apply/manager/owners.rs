//! Decoding, validation and encoding of the entries of `metadata.managedFields`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::{Map, Value, json};

use crate::apply::fields::{FieldSet, FieldsError};
use crate::go;

/// A malformed `managedFields` entry, with Kubernetes' message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ManagedFieldsError {
    /// Its operation is unknown.
    #[error("operation must be `Apply` or `Update`")]
    Operation,
    /// It has no API version.
    #[error("apiVersion must not be empty")]
    NoVersion,
    /// The entry at this index has no `fieldsType`.
    #[error("missing fieldsType in managed fields entry {0}")]
    NoType(usize),
    /// The entry at this index has this unknown `fieldsType`.
    #[error("invalid fieldsType {} in managed fields entry {}", go::quote(.1), .0)]
    UnknownType(usize, String),
    /// The fields of this entry are malformed.
    #[error("error decoding versioned set from {0}: error decoding set: {1}")]
    Fields(String, FieldsError),
}

/// The identity of a `managedFields` entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ManagerKey {
    pub(super) manager: String,
    pub(super) operation: String,
    /// Empty for `Apply`, which has one entry across all versions.
    pub(super) api_version: String,
    pub(super) subresource: String,
}

impl ManagerKey {
    /// The JSON by which Kubernetes identifies and sorts managers.
    pub(super) fn id(&self) -> String {
        let fields = [
            ("manager", &self.manager),
            ("operation", &self.operation),
            ("apiVersion", &self.api_version),
            ("subresource", &self.subresource),
        ];
        let mut id = String::with_capacity(128);
        id.push('{');
        for (name, value) in fields.into_iter().filter(|(_, value)| !value.is_empty()) {
            id.extend([if id.len() == 1 { "\"" } else { ",\"" }, name, "\":"]);
            go::json_text(&mut id, value);
        }
        id + "}"
    }
}

/// A decoded `managedFields` entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ManagerEntry {
    pub(super) owner: ManagerKey,
    pub(super) set: FieldSet,
    /// The API version that the paths refer to.
    pub(super) version: String,
    /// Whether the operation was `Apply` rather than `Update`.
    pub(super) applied: bool,
}

/// The decoded `managedFields` of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ManagedFields {
    /// The entries, keyed by [`ManagerKey::id`].
    pub(super) owners: BTreeMap<String, ManagerEntry>,
    /// Each manager's last write. May include managers that no longer have an entry.
    pub(super) times: BTreeMap<String, Option<String>>,
}

/// The object's `metadata.managedFields`, if it is a list.
pub(super) fn entries(object: &Value) -> Option<&Vec<Value>> {
    object.get("metadata")?.get("managedFields")?.as_array()
}

/// Whether the list requests that the managed fields be cleared.
pub(super) fn is_reset(entries: &[Value]) -> bool {
    let blank = |value: &Value| match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        _ => false,
    };
    match entries {
        [] => true,
        [Value::Object(entry)] => entry.values().all(blank),
        _ => false,
    }
}

/// Checks that managed fields can be decoded, as Kubernetes does after admission.
///
/// # Errors
/// A `managedFields` entry is malformed.
pub fn validate_managed_fields(entries: &[Value]) -> Result<(), ManagedFieldsError> {
    ManagedFields::decode(entries).map(drop)
}

impl ManagedFields {
    /// Reads the entries of an object.
    pub(super) fn decode(entries: &[Value]) -> Result<Self, ManagedFieldsError> {
        let mut managed = Self::default();
        for (at, entry) in entries.iter().enumerate() {
            let text = |name: &str| entry.get(name).and_then(Value::as_str).unwrap_or_default();
            let applied = match text("operation") {
                "Apply" => true,
                "Update" => false,
                _ => return Err(ManagedFieldsError::Operation),
            };
            let version = text("apiVersion");
            if version.is_empty() {
                return Err(ManagedFieldsError::NoVersion);
            }
            match text("fieldsType") {
                "FieldsV1" => {}
                "" => return Err(ManagedFieldsError::NoType(at)),
                other => return Err(ManagedFieldsError::UnknownType(at, other.into())),
            }
            let set = match entry.get("fieldsV1") {
                None | Some(Value::Null) => FieldSet::new(),
                Some(fields) => FieldSet::from_value(fields)
                    .map_err(|error| ManagedFieldsError::Fields(go::plain(entry), error))?,
            };
            let owner = ManagerKey {
                manager: text("manager").into(),
                operation: text("operation").into(),
                api_version: if applied {
                    String::new()
                } else {
                    version.into()
                },
                subresource: text("subresource").into(),
            };
            let id = owner.id();
            let time = entry.get("time").and_then(Value::as_str).map(String::from);
            managed.times.insert(id.clone(), time);
            managed.owners.insert(
                id,
                ManagerEntry {
                    owner,
                    set,
                    version: version.into(),
                    applied,
                },
            );
        }
        Ok(managed)
    }

    /// The Unix time of a manager's last write.
    pub(super) fn seconds(&self, id: &str) -> i64 {
        self.times
            .get(id)
            .and_then(Option::as_deref)
            .map_or(0, seconds)
    }

    /// Writes the entries into an object, sorted by operation and then by time.
    pub(super) fn encode(&self, object: &mut Value) {
        let mut entries: Vec<(&String, &ManagerEntry)> = self.owners.iter().collect();
        entries.sort_by_cached_key(|&(id, owned)| {
            (
                owned.operation(),
                self.seconds(id),
                &owned.owner.manager,
                &owned.version,
                &owned.owner.subresource,
            )
        });
        let entries: Vec<Value> = entries
            .into_iter()
            .map(|(id, owned)| owned.entry(self.times.get(id)))
            .collect();
        set_entries(object, (!entries.is_empty()).then_some(entries));
    }
}

fn seconds(time: &str) -> i64 {
    time.parse::<Timestamp>().map_or(0, Timestamp::as_second)
}

impl ManagerEntry {
    fn operation(&self) -> &str {
        if self.applied {
            "Apply"
        } else {
            &self.owner.operation
        }
    }

    fn entry(&self, time: Option<&Option<String>>) -> Value {
        let mut entry = Map::new();
        let mut put = |name: &str, text: &str| {
            if !text.is_empty() {
                entry.insert(name.into(), json!(text));
            }
        };
        put("manager", &self.owner.manager);
        put("operation", self.operation());
        put("apiVersion", &self.version);
        put("time", time.and_then(Option::as_deref).unwrap_or_default());
        put("fieldsType", "FieldsV1");
        put("subresource", &self.owner.subresource);
        entry.insert("fieldsV1".into(), self.set.to_value());
        Value::Object(entry)
    }
}

/// Sets or removes `metadata.managedFields`.
pub(super) fn set_entries(object: &mut Value, entries: Option<Vec<Value>>) {
    let Value::Object(object) = object else {
        return;
    };
    match entries {
        Some(entries) => {
            let meta = object.entry("metadata").or_insert_with(|| json!({}));
            if !meta.is_object() {
                *meta = json!({});
            }
            meta["managedFields"] = Value::Array(entries);
        }
        None => {
            if let Some(Value::Object(meta)) = object.get_mut("metadata") {
                meta.remove("managedFields");
            }
        }
    }
}

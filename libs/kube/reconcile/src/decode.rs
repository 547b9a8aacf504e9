//! Decoding of single objects that the API server accepts but k8s-openapi or serde_json reject.
//!
//! - Go's dates end with the year 9999, jiff's a day earlier. A later time is read as [`LATEST`]. Only fields
//!   of type `Time` and `MicroTime` are affected, not strings that look like dates.
//! - serde_json reads 127 levels of nesting. `metadata.managedFields` is deeper than the object it describes and
//!   no component reads it, so it is dropped from an object that is too deep.
//! - Go writes a zero time and a nil slice as `null`, also where k8s-openapi requires a value: in a condition's
//!   `lastTransitionTime`, or as the value of a map. Such a `null` is read as Go's zero value.
//!
//! These apply only after plain decoding has failed.

mod clamp;
#[cfg(not(test))]
mod instances;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::BTreeMap;

use api::wire::json::span;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::Resource;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Error, Value, json};

/// The latest time that a typed object can hold, without its zone, which is UTC.
pub const LATEST: &str = "9999-12-30T22:00:00";

/// The members of a JSON object, not yet decoded. Reading this has no nesting limit.
type Members<'a> = BTreeMap<String, &'a RawValue>;

#[derive(Deserialize)]
struct Outline<T> {
    metadata: T,
}

/// Decodes one object.
///
/// # Errors
///
/// If it is not a `K` even with the allowances described in the module.
#[inline(never)]
pub fn object<K: DeserializeOwned>(text: &str) -> Result<K, Error> {
    serde_json::from_str(text).or_else(|_| from_value(value(text)?))
}

/// Decodes one object without `metadata.managedFields`, which take longer to decode than the rest of a pod.
///
/// # Errors
///
/// As [`object`].
pub fn without_managed_fields<K: DeserializeOwned>(text: &str) -> Result<K, Error> {
    match span::find(text.as_bytes(), &["metadata", "managedFields"]) {
        Some(span) if &text[span.clone()] != "null" => {
            object(&[&text[..span.start], "null", &text[span.end..]].concat())
        }
        _ => object(text),
    }
}

/// Decodes an object from a JSON tree.
///
/// # Errors
///
/// As [`object`].
#[inline(never)]
pub fn from_value<K: DeserializeOwned>(value: Value) -> Result<K, Error> {
    K::deserialize(clamp::Clamping(value))
}

/// Puts the times that decoding replaced by [`LATEST`] back into `object`, from the server's version of it.
pub fn restore_times(object: &mut Value, live: &Value) {
    match object {
        Value::String(time) if time.starts_with(LATEST) => {
            if let Some(original) = live.as_str().filter(|live| clamp::is_late(live)) {
                original.clone_into(time);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                restore_times(item, &live[index]);
            }
        }
        Value::Object(members) => {
            for (name, member) in members {
                restore_times(member, &live[name]);
            }
        }
        _ => {}
    }
}

/// Name, namespace, UID, resource version and owners of an object, whatever else it contains.
///
/// # Errors
///
/// If `text` is not an object with metadata.
pub fn identity(text: &str) -> Result<ObjectMeta, Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Identity {
        name: Option<String>,
        namespace: Option<String>,
        uid: Option<String>,
        resource_version: Option<String>,
        owner_references: Option<Vec<OwnerReference>>,
    }
    let metadata: Identity = match span::find(text.as_bytes(), &["metadata"]) {
        Some(span) => serde_json::from_str(&text[span])?,
        None => serde_json::from_str::<Outline<_>>(text)?.metadata,
    };
    Ok(ObjectMeta {
        name: metadata.name,
        namespace: metadata.namespace,
        uid: metadata.uid,
        resource_version: metadata.resource_version,
        owner_references: metadata.owner_references,
        ..ObjectMeta::default()
    })
}

/// An object as a JSON tree.
pub(crate) fn value(text: &str) -> Result<Value, Error> {
    serde_json::from_str(text).or_else(|error| {
        let Ok(metadata) = metadata(text).and_then(|metadata| to_raw_value(&metadata)) else {
            return Err(error);
        };
        let mut members: Members<'_> = serde_json::from_str(text)?;
        members.insert("metadata".to_owned(), &metadata);
        serde_json::from_str(&serde_json::to_string(&members)?)
    })
}

/// An object reduced to its metadata.
pub(crate) fn metadata_only(text: &str) -> Result<Value, Error> {
    Ok(json!({"metadata": metadata(text)?}))
}

/// The metadata of an object without `managedFields`.
fn metadata(text: &str) -> Result<Value, Error> {
    let Outline::<Members<'_>> { mut metadata } = serde_json::from_str(text)?;
    metadata.remove("managedFields");
    serde_json::from_str(&serde_json::to_string(&metadata)?)
}

/// One page of a list whose items are not yet decoded.
#[derive(Deserialize)]
pub(crate) struct Page<'a> {
    #[serde(default)]
    pub(crate) metadata: kube::core::ListMeta,
    #[serde(borrow)]
    pub(crate) items: Option<Vec<&'a RawValue>>,
}

/// A `K` that is decoded by [`object`], for single requests through a [`kube::Api`].
#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub struct Lenient<K>(pub K);

impl<'de, K: DeserializeOwned> Deserialize<'de> for Lenient<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = Box::<RawValue>::deserialize(deserializer)?;
        object(raw.get()).map(Self).map_err(D::Error::custom)
    }
}

impl<K: Resource> Resource for Lenient<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn kind(dynamic: &Self::DynamicType) -> Cow<'_, str> {
        K::kind(dynamic)
    }

    fn group(dynamic: &Self::DynamicType) -> Cow<'_, str> {
        K::group(dynamic)
    }

    fn version(dynamic: &Self::DynamicType) -> Cow<'_, str> {
        K::version(dynamic)
    }

    fn plural(dynamic: &Self::DynamicType) -> Cow<'_, str> {
        K::plural(dynamic)
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.meta_mut()
    }
}

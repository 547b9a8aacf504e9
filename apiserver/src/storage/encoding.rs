//! The storage encoding of objects, as in Kubernetes: `k8s\0` protobuf for built-in kinds, JSON for custom resources,
//! CRDs and APIServices.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use api::resources::{Registry, Resource};
use api::schema::{Gvk, TypeId, builtin};
use api::versions::stored;
use api::wire::nesting::{STORED_NESTING, exceeds};
use api::wire::{DecodeError, envelope, json, yaml};
use bytes::Bytes;
use serde_json::Value;

use super::{Stored, keys};

/// The tag that self-described CBOR begins with.
const CBOR: &[u8] = b"\xd9\xd9\xf7";

/// An object cannot be encoded for storage.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct EncodeError(String);

/// Why a stored value is no object. The cache keeps this in the object's place.
#[derive(Clone, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum Unreadable {
    /// No key decrypts it. Kubernetes calls such an object corrupt.
    #[error("{0}")]
    Undecryptable(Box<str>),
    /// It is damaged, or in an encoding or version that cannot be read.
    #[error("{0}")]
    Undecodable(Box<str>),
}

impl Unreadable {
    pub(crate) fn undecodable(cause: impl std::fmt::Display) -> Self {
        Self::Undecodable(cause.to_string().into())
    }

    pub(crate) fn is_undecryptable(&self) -> bool {
        matches!(self, Self::Undecryptable(_))
    }
}

/// Encodes an object of a built-in kind as protobuf, in the `k8s\0` envelope.
///
/// # Errors
/// The kind is not built in, or the object is not canonical.
pub fn seal(object: &Value) -> Result<Vec<u8>, EncodeError> {
    let id = protobuf_type(object)?;
    envelope::write(builtin(), id, object).map_err(|error| EncodeError(error.to_string()))
}

/// Returns the built-in type for an object's `apiVersion` and `kind`.
pub(crate) fn protobuf_type(object: &Value) -> Result<TypeId, EncodeError> {
    let text = |key: &str| object[key].as_str().unwrap_or_default();
    let kind = Gvk::parse(text("apiVersion"), text("kind"));
    let id = match &*kind.group {
        // These kinds are not registered in any group, and are the same in all versions.
        "meta.k8s.io" => builtin().named(&format!(
            "io.k8s.apimachinery.pkg.apis.meta.v1.{}",
            kind.kind
        )),
        _ => builtin().kind(&kind),
    };
    id.ok_or_else(|| EncodeError(format!("{} has no protobuf form", kind.kind)))
}

/// Whether the built-in kinds of a group are stored as protobuf.
#[must_use]
pub(crate) fn is_protobuf(group: &str) -> bool {
    !matches!(group, "apiextensions.k8s.io" | "apiregistration.k8s.io")
}

/// Encodes an object for storage. Its resource version, which the store tracks, is removed from it.
///
/// # Errors
/// It has no such form, which means that it is not canonical; it nests too deeply to be read back.
pub fn encode(object: &mut Value, as_protobuf: bool) -> Result<Bytes, EncodeError> {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("resourceVersion");
    }
    if exceeds(object, STORED_NESTING) {
        let why = format!("the object is nested deeper than {STORED_NESTING} levels");
        return Err(EncodeError(why));
    }
    if as_protobuf {
        return seal(object).map(Bytes::from);
    }
    let bytes = serde_json::to_vec(object).map_err(|error| EncodeError(error.to_string()))?;
    Ok(bytes.into())
}

/// Decodes a stored object, with `apiVersion` and `kind` and without a resource version. An object of a built-in kind
/// is converted to the current storage version and defaulted.
///
/// # Errors
/// The bytes are damaged, or in an encoding or version that cannot be read.
pub fn decode(bytes: &[u8]) -> Result<Value, DecodeError> {
    decode_with(bytes, |kind| stored::is_builtin(&kind.group, &kind.kind))
}

/// Decodes a stored value under a resource prefix (see [`keys::resource_prefix`]), which decides whether the object
/// is of a built-in kind.
///
/// # Errors
/// As [`decode`], or the object is not of the resource's kind. The message names the key.
pub(crate) fn decode_stored(prefix: &str, stored: &Stored) -> Result<Value, Unreadable> {
    let key = || String::from_utf8_lossy(&stored.key);
    if let Some(cause) = super::encryption::failure(&stored.value) {
        let message = format!(
            "StorageError: corrupt object, Code: 7, Key: {}, ResourceVersion: 0, AdditionalErrorMsg: data from the \
             storage is not transformable revision=0: {cause}",
            key()
        );
        return Err(Unreadable::Undecryptable(message.into()));
    }
    let object = decode_in(prefix, &stored.value);
    object.map_err(|error| Unreadable::undecodable(format!("failed to decode {}: {error}", key())))
}

fn decode_in(prefix: &str, bytes: &[u8]) -> Result<Value, DecodeError> {
    static KINDS: LazyLock<HashMap<String, Box<str>>> = LazyLock::new(|| {
        let kind = |it: &Arc<Resource>| {
            (
                keys::resource_prefix(&it.group, &it.plural),
                it.kind.clone(),
            )
        };
        Registry::builtin().resources().map(kind).collect()
    });
    let expected = KINDS.get(prefix);
    let object = decode_with(bytes, |_| expected.is_some())?;
    match expected {
        Some(kind) if object["kind"] != **kind => Err(DecodeError::Value(format!(
            "the stored object is of kind {}, not {kind:?}",
            object["kind"]
        ))),
        _ => Ok(object),
    }
}

fn decode_with(bytes: &[u8], is_builtin: impl FnOnce(&Gvk) -> bool) -> Result<Value, DecodeError> {
    let unreadable = |why: &str| Err(DecodeError::Value(format!("the stored value {why}")));
    if bytes.starts_with(envelope::MAGIC) {
        let object = stored::from_protobuf(bytes)?;
        // Embedded JSON is parsed by itself, so its nesting adds to that of its place.
        if exceeds(&object, STORED_NESTING) {
            return unreadable(&format!("is nested deeper than {STORED_NESTING} levels"));
        }
        return Ok(with_claim_kinds(object));
    }
    if super::encryption::failure(bytes).is_some() {
        return unreadable("is still encrypted");
    }
    if bytes.starts_with(CBOR) {
        return unreadable("is CBOR, which is not supported");
    }
    let object = match bytes.trim_ascii_start().first() {
        Some(b'{') => json::read_any(bytes)?.value,
        _ => yaml::read_any(bytes)?.value,
    };
    if !object["metadata"].is_object() {
        return unreadable("is not an object with metadata");
    }
    let text = |key: &str| object[key].as_str().unwrap_or_default();
    if is_builtin(&Gvk::parse(text("apiVersion"), text("kind"))) {
        return stored::from_tree(object).map(with_claim_kinds);
    }
    Ok(object)
}

fn with_claim_kinds(mut object: Value) -> Value {
    if object["kind"] == "StatefulSet" {
        super::claim_templates::set_claim_kinds(&mut object);
    }
    object
}

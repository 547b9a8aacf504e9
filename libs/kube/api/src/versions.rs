//! API version conversion for kinds that are served in two different shapes, and their storage version.
//!
//! Sources: the conversions in Kubernetes' `pkg/apis/autoscaling/v1` and `pkg/apis/events/v1`, and the version that its
//! storage factory prefers.

mod autoscaling;
mod behavior;
mod event;
mod metric;
pub mod stored;

use std::borrow::Cow;

use serde_json::Value;

use crate::schema::{Gvk, TypeId, builtin};
use crate::wire::{self, DecodeError};

/// The kinds with two versions: kind, storage version, other version.
const MULTI_VERSION_KINDS: [(&str, &str, &str); 2] = [
    ("Event", "v1", "events.k8s.io/v1"),
    (
        "HorizontalPodAutoscaler",
        "autoscaling/v2",
        "autoscaling/v1",
    ),
];

/// The kind's storage version, if it differs from `api_version`.
#[must_use]
pub fn storage_version(api_version: &str, kind: &str) -> Option<&'static str> {
    let mut twins = MULTI_VERSION_KINDS.iter();
    let found = twins.find(|(known, _, other)| *known == kind && *other == api_version);
    found.map(|(_, kept, _)| *kept)
}

/// Whether the versions of a kind differ only in the names of fields, so that a round trip changes nothing.
#[must_use]
pub fn is_lossless(kind: &str) -> bool {
    kind == "Event"
}

/// The type that a kind has in a version, if its objects can be converted to it.
#[must_use]
pub fn type_of(api_version: &str, kind: &str) -> Option<TypeId> {
    let mut twins = MULTI_VERSION_KINDS.iter();
    let is_one = twins.any(|(known, kept, other)| {
        *known == kind && (*kept == api_version || *other == api_version)
    });
    let kind = Gvk::parse(api_version, kind);
    is_one.then(|| builtin().kind(&kind)).flatten()
}

/// Converts an object with `apiVersion` and `kind` to its storage version. Usually a no-op.
///
/// # Errors
/// A value does not match its field's type. The object is left partly converted.
pub(crate) fn to_storage_version(object: &mut Value) -> Result<(), DecodeError> {
    let text = |key: &str| object[key].as_str().unwrap_or_default();
    match storage_version(text("apiVersion"), text("kind")) {
        Some(kept) => convert(object, kept),
        None => Ok(()),
    }
}

/// Converts a canonical object with `apiVersion` and `kind`. If no conversion to that version exists, only `apiVersion`
/// changes.
///
/// # Errors
/// A value does not match its field's type. The object is left partly converted.
pub fn convert(object: &mut Value, to: &str) -> Result<(), DecodeError> {
    let text = |key: &str| object[key].as_str().unwrap_or_default().to_owned();
    let (from, kind) = (text("apiVersion"), text("kind"));
    if from == to {
        return Ok(());
    }
    match (&*kind, &*from, to) {
        ("Event", "events.k8s.io/v1", "v1") => event::to_core(object),
        ("Event", "v1", "events.k8s.io/v1") => event::to_events(object),
        ("HorizontalPodAutoscaler", "autoscaling/v1", "autoscaling/v2") => {
            autoscaling::to_v2(object);
        }
        ("HorizontalPodAutoscaler", "autoscaling/v2", "autoscaling/v1") => {
            autoscaling::to_v1(object);
        }
        _ => {}
    }
    if let Some(id) = type_of(to, &kind) {
        if to == "autoscaling/v2" {
            crate::defaults::apply(id, object);
        }
        wire::normalize(builtin(), id, object)?;
    }
    if let Some(object) = object.as_object_mut() {
        object.insert("apiVersion".to_owned(), to.into());
        object.insert("kind".to_owned(), kind.into());
    }
    Ok(())
}

/// Returns an Event of either group with the field names of the core group.
pub(crate) fn core_event(event: &Value) -> Cow<'_, Value> {
    let mut core = Cow::Borrowed(event);
    if event.get("regarding").is_some() {
        event::to_core(core.to_mut());
    }
    core
}

/// Moves a field of an object to another name.
fn rename(object: &mut Value, from: &str, to: &str) {
    if let Some(object) = object.as_object_mut()
        && let Some(value) = object.remove(from)
    {
        object.insert(to.to_owned(), value);
    }
}

#[cfg(test)]
mod tests;

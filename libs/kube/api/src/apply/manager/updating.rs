//! Field tracking for writes other than apply: create, update and patch.

use std::borrow::Cow;

use serde_json::Value;

use super::change::Baseline;
use super::conflict::TrackError;
use super::owners::{ManagedFields, ManagerEntry, ManagerKey, entries, is_reset, set_entries};
use super::versions::Versioned;
use super::{Request, STRIPPED, STRIPPED_METADATA, cap, empty};
use crate::apply::STORED_DEPTH;
use crate::apply::fields::FieldSet;
use crate::apply::typed::{Duplicates, SchemaNode, Typed, added};
use crate::patch::{MAX_DEPTH, is_deep};
use crate::unstructured::map;

/// Sets the managed fields of `new` after a create, update or non-apply patch.
///
/// `live` is the stored object, or [`super::empty()`] for a create. Valid, non-empty managed fields in `new` replace
/// those of `live`, and `[]` or `[{}]` clears them; neither applies to a subresource. An object that was stored without
/// managed fields is not tracked.
///
/// This never fails: where Kubernetes logs an error, the managed fields stay those of `live`.
#[must_use]
pub fn update(request: &Request<'_>, live: &Value, mut new: Value) -> Value {
    let mut managed = before(request, live, &new);
    set_entries(&mut new, None);
    let is_too_deep = is_deep(live, STORED_DEPTH) || is_deep(&new, MAX_DEPTH);
    if is_too_deep || track(request, live, &new, &mut managed).is_err() {
        set_entries(&mut new, entries(live).cloned());
    } else {
        managed.encode(&mut new);
    }
    new
}

/// As [`update`] for the create of a canonical pod, but leaves `fieldsV1` of the only entry empty, and returns its JSON.
/// If the result is `None`, the pod is unchanged.
#[must_use]
pub fn create_pod(request: &Request<'_>, new: &mut Value) -> Option<String> {
    if entries(new).is_some() {
        return None;
    }
    let root = SchemaNode::root(request.schema, request.id);
    let mut fields = added::Writer::new();
    // The other members are the kind, which is stripped, and the status, which is reset.
    let metadata = map(&new["metadata"]).filter(|it| !STRIPPED_METADATA.contains(&it.0.as_str()));
    fields.member(root, "metadata", &Value::Null, metadata)?;
    let zero = &empty(request)["spec"];
    fields.member(root, "spec", zero, map(&new["spec"]))?;

    let mut managed = ManagedFields::default();
    let encoded = fields.finish()?;
    assign(request, &mut managed, request.manager, FieldSet::new());
    managed.encode(new);
    Some(encoded)
}

/// The managed fields that the write starts from.
fn before(request: &Request<'_>, live: &Value, new: &Value) -> ManagedFields {
    if request.subresource.is_empty()
        && let Some(given) = entries(new)
    {
        if is_reset(given) {
            return ManagedFields::default();
        }
        if let Ok(managed) = ManagedFields::decode(given)
            && !managed.owners.is_empty()
        {
            return managed;
        }
    }
    let live = entries(live).map(Vec::as_slice).unwrap_or_default();
    ManagedFields::decode(live).unwrap_or_default()
}

fn track(
    request: &Request<'_>,
    live: &Value,
    new: &Value,
    managed: &mut ManagedFields,
) -> Result<(), TrackError> {
    let stored = live
        .get("metadata")
        .and_then(|meta| meta.get("uid"))
        .and_then(Value::as_str)
        .is_some_and(|uid| !uid.is_empty());
    if managed.owners.is_empty() && stored {
        return Ok(());
    }
    record_update(request, live, new, managed, request.manager)
}

/// Makes `manager` the sole owner of the fields that `new` adds or modifies.
pub(super) fn record_update(
    request: &Request<'_>,
    live: &Value,
    new: &Value,
    managed: &mut ManagedFields,
    manager: &str,
) -> Result<(), TrackError> {
    let untyped = |role, value, source| TrackError::UpdateSchema {
        role,
        name: describe_object(request, value),
        source,
    };
    let new_typed = Typed::new(
        request.schema,
        request.id,
        Cow::Borrowed(new),
        Duplicates::Allowed,
    )
    .map_err(|errors| untyped("new", new, errors))?;
    let live_typed = new_typed
        .other_version(live)
        .map_err(|errors| untyped("live", live, errors))?;
    let [before, after] = [live_typed, new_typed].map(|typed| Versioned::new(request, typed));
    let change = Baseline::load(request, &before, managed)
        .and_then(|baseline| baseline.change_to(&after, managed))
        .map_err(|error| TrackError::Update {
            name: describe_object(request, new),
            source: Box::new(error),
        })?;
    let mut written = change.commit(managed);
    written.subtract(&STRIPPED);
    if !written.is_empty() {
        assign(request, managed, manager, written);
    }
    cap::cap(managed);
    Ok(())
}

/// Adds fields to the `Update` entry of `manager`.
fn assign(request: &Request<'_>, managed: &mut ManagedFields, manager: &str, written: FieldSet) {
    let owner = owner(request, manager, "Update");
    let id = owner.id();
    managed.times.insert(id.clone(), Some(request.now.into()));
    let entry = managed.owners.entry(id).or_insert_with(|| ManagerEntry {
        owner,
        set: FieldSet::new(),
        version: request.api_version.into(),
        applied: false,
    });
    entry.set.extend(written);
}

/// The identity of the request's entry.
pub(super) fn owner(request: &Request<'_>, manager: &str, operation: &str) -> ManagerKey {
    let applies = operation == "Apply";
    ManagerKey {
        manager: if manager.is_empty() {
            "unknown"
        } else {
            manager
        }
        .into(),
        operation: operation.into(),
        api_version: if applies { "" } else { request.api_version }.into(),
        subresource: request.subresource.into(),
    }
}

/// Formats an object for messages: `default/x; apps/v1, Kind=Deployment`.
pub(super) fn describe_object(request: &Request<'_>, object: &Value) -> String {
    let meta = |name: &str| {
        let value = object.get("metadata").and_then(|meta| meta.get(name));
        value.and_then(Value::as_str).unwrap_or_default().to_owned()
    };
    let kind = kind_text(request.api_version, request.kind);
    format!("{}/{}; {kind}", meta("namespace"), meta("name"))
}

/// Formats a group, version and kind for messages.
pub(super) fn kind_text(api_version: &str, kind: &str) -> String {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    format!("{group}/{version}, Kind={kind}")
}

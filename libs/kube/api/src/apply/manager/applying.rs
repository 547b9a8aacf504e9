//! Server-side apply requests: checks the apply patch, merges it and updates `managedFields`.

use std::borrow::Cow;

use serde_json::Value;

use super::change::Baseline;
use super::conflict::{ApplyError, ManagerConflict, TrackError};
use super::owners::{ManagedFields, ManagerEntry, entries, set_entries};
use super::prune::prune;
use super::updating::{describe_object, kind_text, owner, record_update};
use super::versions::Versioned;
use super::{Request, STRIPPED, empty, last_applied};
use crate::apply::STORED_DEPTH;
use crate::apply::typed::{Duplicates, Typed};
use crate::apply::value::equal;
use crate::patch::{MAX_DEPTH, is_deep};

/// Merges an apply patch into the live object, and updates its managed fields.
///
/// `live` is `None` on create. Without `force`, changing another manager's field is a conflict. Fields that the manager
/// no longer applies are pruned, unless another one owns them. The fields of an object without managed fields are
/// attributed to `before-first-apply`. A no-op keeps the timestamps of the managed fields. The result is not defaulted.
///
/// The manager `kubectl` takes over the fields in the last-applied annotation without conflict, and that annotation is
/// kept up to date.
///
/// # Errors
/// [`ApplyError`], with Kubernetes' messages.
pub fn apply(
    request: &Request<'_>,
    live: Option<&Value>,
    applied: &Value,
    force: bool,
) -> Result<Value, ApplyError> {
    if is_deep(applied, MAX_DEPTH) || live.is_some_and(|live| is_deep(live, STORED_DEPTH)) {
        return Err(ApplyError::Malformed(format!(
            "nested deeper than {MAX_DEPTH} levels"
        )));
    }
    let fresh = empty::empty(request);
    let live = live.unwrap_or(&fresh);
    let decoded = ManagedFields::decode(entries(live).map(Vec::as_slice).unwrap_or_default());
    let mut managed = decoded
        .map_err(|error| ApplyError::Failed(format!("failed to decode managed fields: {error}")))?;
    check_kind(request, applied)?;
    if managed.owners.is_empty() {
        record_update(request, &fresh, live, &mut managed, "before-first-apply")
            .map_err(|error| TrackError::FirstApply(Box::new(error)))?;
    }
    if entries(applied).is_some() {
        return Err(ApplyError::Malformed(
            "metadata.managedFields must be nil".into(),
        ));
    }
    let mut object = merge(request, live, applied, &mut managed, force)?;
    set_entries(&mut object, None);
    if request.manager == last_applied::MANAGER && last_applied::has(&object) {
        last_applied::refresh(&mut object, applied);
    }
    managed.encode(&mut object);
    Ok(object)
}

fn check_kind(request: &Request<'_>, applied: &Value) -> Result<(), ApplyError> {
    let text = |name: &str| {
        applied
            .get(name)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    let (api_version, kind) = (text("apiVersion"), text("kind"));
    if api_version == request.api_version && kind == request.kind {
        return Ok(());
    }
    let kind = if api_version.matches('/').count() > 1 {
        kind_text("", "")
    } else {
        kind_text(api_version, kind)
    };
    Err(ApplyError::Malformed(format!(
        "invalid object type: {kind}"
    )))
}

/// Returns the merged and pruned object, and replaces the manager's entry in `managed` by the applied fields.
fn merge(
    request: &Request<'_>,
    live: &Value,
    applied: &Value,
    managed: &mut ManagedFields,
    force: bool,
) -> Result<Value, ApplyError> {
    let typed = |role, value, duplicates| {
        Typed::new(request.schema, request.id, Cow::Borrowed(value), duplicates).map_err(|source| {
            TrackError::ApplySchema {
                role,
                name: describe_object(request, value),
                source,
            }
        })
    };
    let applied = typed("patch", applied, Duplicates::Refused)?;
    let before = Versioned::new(request, typed("live", live, Duplicates::Allowed)?);
    let baseline = Baseline::load(request, &before, managed)?;

    let mut entry = ManagerEntry {
        owner: owner(request, request.manager, "Apply"),
        set: applied.to_set().map_err(TrackError::FieldSet)?,
        version: request.api_version.into(),
        applied: true,
    };
    entry.set.subtract_recursively(request.reset);
    let id = entry.owner.id();
    // Until the entry is put back, `managed` holds only the other managers.
    let previous = managed.owners.remove(&id).filter(|it| !it.set.is_empty());
    let mut after = Versioned::new(request, before.typed.merge(&applied));
    if let Some(previous) = &previous {
        let managers = managed.owners.values().chain([&entry]);
        after = prune(request, after, previous, managers).map_err(TrackError::Prune)?;
    }

    let change = baseline.change_to(&after, managed)?;
    if !force {
        reject_conflicts(request, live, change.conflicts(managed))?;
    }
    change.commit(managed);
    entry.set.subtract(&STRIPPED);
    if !entry.set.is_empty() {
        managed.owners.insert(id.clone(), entry);
    }
    if equal(live, &after.typed.value) {
        // Equal numbers may be spelled differently, as in 1 and 1.0.
        return Ok(live.clone());
    }
    managed.times.insert(id, Some(request.now.into()));
    Ok(after.typed.value.into_owned())
}

/// Fails if there are conflicts, except for those of `kubectl` with its own client-side apply.
fn reject_conflicts(
    request: &Request<'_>,
    live: &Value,
    mut conflicts: Vec<ManagerConflict>,
) -> Result<(), ApplyError> {
    if !conflicts.is_empty()
        && request.manager == last_applied::MANAGER
        && let Some(allowed) = last_applied::allowed(request, live)
    {
        conflicts.retain_mut(|conflict| {
            conflict.fields.subtract(&allowed);
            !conflict.fields.is_empty()
        });
    }
    if conflicts.is_empty() {
        return Ok(());
    }
    Err(ApplyError::Conflicts(conflicts.as_slice().into()))
}

//! The effect of a write on field ownership.
//!
//! A manager owns a field until another write sets it to a different value or removes it. Each manager's paths refer to
//! the API version that it wrote, so a [`Change`] describes the write once for each version in use.

use std::collections::BTreeMap;
use std::mem;

use super::Request;
use super::conflict::{ManagerConflict, TrackError};
use super::owners::ManagedFields;
use super::versions::Versioned;
use crate::apply::fields::FieldSet;
use crate::apply::typed::Typed;

/// The object before a write, in each version that its managers use.
pub(super) struct Baseline<'a> {
    request: &'a Request<'a>,
    live: &'a Versioned<'a>,
    other_versions: BTreeMap<String, Typed<'a>>,
}

impl<'a> Baseline<'a> {
    /// Converts `live` once per version, and fits `managed` to the current schemas. Managers of a version that no longer
    /// exists are dropped.
    pub(super) fn load(
        request: &'a Request<'a>,
        live: &'a Versioned<'a>,
        managed: &mut ManagedFields,
    ) -> Result<Self, TrackError> {
        let mut other_versions = BTreeMap::new();
        for entry in managed.owners.values() {
            if entry.version != live.version
                && !other_versions.contains_key(&entry.version)
                && let Some(converted) = live.convert(request, &entry.version)?
            {
                other_versions.insert(entry.version.clone(), converted);
            }
        }
        managed.owners.retain(|_, entry| {
            let same = (entry.version == live.version).then_some(&live.typed);
            let Some(object) = same.or_else(|| other_versions.get(&entry.version)) else {
                return false;
            };
            entry.set = object.reconcile(mem::take(&mut entry.set));
            true
        });
        Ok(Self {
            request,
            live,
            other_versions,
        })
    }

    /// The change from the live object to `new`, as the managers in `managed` see it.
    pub(super) fn change_to(
        mut self,
        new: &Versioned<'_>,
        managed: &ManagedFields,
    ) -> Result<Change, TrackError> {
        let ignored = self.request.reset;
        let mut change = Change {
            request_version: Diff::between(&self.live.typed, &new.typed, ignored)?,
            other_versions: BTreeMap::new(),
        };
        for entry in managed.owners.values() {
            if let Some((version, old)) = self.other_versions.remove_entry(&entry.version) {
                let new = new
                    .convert_existing(self.request, &entry.version)
                    .map_err(TrackError::ConvertNew)?;
                change
                    .other_versions
                    .insert(version, Diff::between(&old, &new.typed, ignored)?);
            }
        }
        Ok(change)
    }
}

/// The fields that a write touches.
pub(super) struct Change {
    request_version: Diff,
    other_versions: BTreeMap<String, Diff>,
}

impl Change {
    /// The owned fields that the write overwrites, by manager. Removing a field is never a conflict.
    pub(super) fn conflicts(&self, managed: &ManagedFields) -> Vec<ManagerConflict> {
        let conflicts = managed.owners.iter().filter_map(|(id, entry)| {
            let fields = entry.set.intersection(&self.diff(&entry.version).written);
            (!fields.is_empty()).then(|| ManagerConflict {
                id: id.clone(),
                owner: entry.owner.clone(),
                fields,
            })
        });
        conflicts.collect()
    }

    /// Ends all ownership of the touched fields, and returns the written ones in the request's version.
    pub(super) fn commit(self, managed: &mut ManagedFields) -> FieldSet {
        managed.owners.retain(|_, entry| {
            let diff = self.diff(&entry.version);
            entry.set.subtract(&diff.written);
            entry.set.subtract(&diff.removed);
            !entry.set.is_empty()
        });
        self.request_version.written
    }

    fn diff(&self, version: &str) -> &Diff {
        self.other_versions
            .get(version)
            .unwrap_or(&self.request_version)
    }
}

/// A change in one API version.
struct Diff {
    /// Added or modified.
    written: FieldSet,
    removed: FieldSet,
}

impl Diff {
    fn between(old: &Typed<'_>, new: &Typed<'_>, ignored: &FieldSet) -> Result<Self, TrackError> {
        let comparison = old
            .compare(new)
            .map_err(TrackError::Compare)?
            .without(ignored);
        let mut written = comparison.added;
        written.extend(comparison.modified);
        Ok(Self {
            written,
            removed: comparison.removed,
        })
    }
}

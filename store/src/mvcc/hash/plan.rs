//! Selects the records that HashKV covers. The index is scanned in batches, so that a long scan does not block other
//! users of the store.
//!
//! A record at or below the compact revision counts only if it is kept at the hashed revision (all count if nothing is
//! kept there), and a tombstone exactly at the compact revision never counts. Kept means visible; a compaction's own
//! hash also treats a tombstone at the hashed revision as kept.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::HashJob;
use crate::backend::Backend;
use crate::mvcc::entry::Entry;
use crate::mvcc::revision::{Revision, Version};
use crate::mvcc::state::Store;
use crate::mvcc::tree::Skip;

/// Versions in one slice, about: a fraction of a millisecond. Tests use several slices, too.
const SLICE_VERSIONS: usize = if cfg!(test) { 2 } else { 4_000 };

/// Whether a deletion in the hashed revision counts as kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Deletions {
    /// As for HashKV (etcd's `Keep`).
    Go,
    /// As for the hash of a compaction, which keeps it (etcd's `Compact`).
    Stay,
}

/// Decides which versions are hashed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rule {
    /// The revision that is hashed.
    pub(super) revision: i64,
    /// The compact revision of the hash.
    pub(super) compacted: i64,
    pub(super) deletions: Deletions,
}

/// The records selected by the index scan so far.
pub(super) struct Counted<T> {
    chosen: Vec<T>,
    /// Versions that are hashed only if none is kept.
    hidden: Vec<T>,
    is_something_kept: bool,
}

impl<T> Default for Counted<T> {
    fn default() -> Self {
        Self {
            chosen: Vec::new(),
            hidden: Vec::new(),
            is_something_kept: false,
        }
    }
}

impl<T> Counted<T> {
    /// Adds a key's hashed versions, each mapped by `map`.
    pub(super) fn add<'a>(
        &mut self,
        entry: Entry<'a>,
        rule: &Rule,
        map: impl Fn(&'a Version) -> T,
    ) {
        let kept = entry.versions.kept_at(rule.revision);
        let kept = kept
            .filter(|version| rule.deletions == Deletions::Stay || !version.is_tombstone())
            .map(Version::rev);
        self.is_something_kept |= kept.is_some();
        let dead = entry.versions.dead_at(rule.compacted);
        for version in &entry.versions.as_slice()[dead..] {
            let main = version.main();
            if main > rule.revision || (main == rule.compacted && version.is_tombstone()) {
                continue;
            }
            match main > rule.compacted || kept == Some(version.rev()) {
                true => self.chosen.push(map(version)),
                false => self.hidden.push(map(version)),
            }
        }
    }

    /// Returns all hashed versions, unordered.
    pub(super) fn all(mut self) -> Vec<T> {
        if !self.is_something_kept {
            self.chosen.append(&mut self.hidden);
        }
        self.chosen
    }
}

/// A hash that is being prepared; see [`Store::plan_hash`] and [`Store::plan_compaction_hash`].
pub(crate) struct HashPlan {
    rule: Rule,
    counted: Counted<Revision>,
    /// The key to resume from; `None` when the scan is complete.
    next: Option<Box<[u8]>>,
    /// Identifies the scanned store, which a snapshot may replace.
    backend: Arc<dyn Backend>,
    /// The value of [`Store::removed`] at the start.
    removed: u64,
}

/// Result of [`HashPlan::begin`].
pub(crate) enum Begun {
    /// The job that computes the hash.
    Job(HashJob),
    /// A checkpoint is in progress; retry later.
    Busy(HashPlan),
    /// The store has removed versions since the plan began, so a new plan is needed.
    Stale,
}

impl HashPlan {
    pub(super) fn new(store: &Store, rule: Rule) -> Self {
        Self {
            rule,
            counted: Counted::default(),
            next: Some(Box::default()),
            backend: Arc::clone(&store.backend),
            removed: store.removed,
        }
    }

    /// Scans the next batch of keys. Returns true when none is left.
    pub(crate) fn step(&mut self, store: &Store) -> bool {
        let Some(from) = self.next.take() else {
            return true;
        };
        let mut seen = 0;
        store.tree.visit(&from, None, Skip::Nothing, |entry| {
            if seen >= SLICE_VERSIONS {
                self.next = Some(entry.key.into());
                return ControlFlow::Break(());
            }
            seen += entry.versions.as_slice().len();
            self.counted.add(entry, &self.rule, Version::rev);
            ControlFlow::Continue(())
        });
        self.next.is_none()
    }

    /// Turns the plan into a job once [`HashPlan::step`] has finished.
    ///
    /// # Panics
    /// If the scan is not complete.
    pub(crate) fn begin(self, store: &mut Store) -> Begun {
        assert!(self.next.is_none(), "a hash is begun before it is planned");
        if !Arc::ptr_eq(&self.backend, &store.backend) || self.removed != store.removed {
            return Begun::Stale;
        }
        match store.begin_export() {
            Some(view) => Begun::Job(HashJob {
                view,
                revs: self.counted.all(),
                rule: self.rule,
            }),
            None => Begun::Busy(self),
        }
    }
}

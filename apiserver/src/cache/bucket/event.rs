//! A change to one cached object.

use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use api::wire::json::span;

use super::shared_frames::SharedFrames;
use crate::cache::Entry;

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// The object was created.
    Added,
    /// The object was modified.
    Modified,
    /// The object was deleted.
    Deleted,
}

/// An event of one object.
#[derive(Debug)]
pub struct Event {
    /// The event type.
    pub kind: EventKind,
    /// The revision of the event.
    pub revision: i64,
    /// The object after it; for a deletion, its last state with the revision of the deletion.
    pub object: Arc<Entry>,
    /// The object before it.
    pub before: Option<Arc<Entry>>,
    /// When the cache applied it.
    pub(super) at: Instant,
    pub(super) fingerprints: OnceLock<(u64, u64)>,
    pub(super) managed_fields: OnceLock<Option<Range<usize>>>,
    pub(crate) frames: SharedFrames,
}

impl Event {
    pub(crate) fn put(object: Arc<Entry>, before: Option<Arc<Entry>>) -> Self {
        Self {
            kind: match before {
                Some(_) => EventKind::Modified,
                None => EventKind::Added,
            },
            revision: object.revision,
            object,
            before,
            at: Instant::now(),
            fingerprints: OnceLock::new(),
            managed_fields: OnceLock::new(),
            frames: SharedFrames::default(),
        }
    }

    pub(crate) fn deletion(before: Arc<Entry>, revision: i64) -> Self {
        Self {
            kind: EventKind::Deleted,
            ..Self::put(Arc::new(before.as_of(revision)), Some(before))
        }
    }

    /// The object after the event, unless it was deleted.
    pub(in crate::cache) fn after(&self) -> Option<&Entry> {
        (self.kind != EventKind::Deleted).then_some(&*self.object)
    }

    /// Returns the same event with its objects in another form.
    pub(crate) fn with_objects(&self, object: Arc<Entry>, before: Option<Arc<Entry>>) -> Self {
        Self {
            object,
            before,
            fingerprints: OnceLock::new(),
            managed_fields: OnceLock::new(),
            frames: SharedFrames::default(),
            ..*self
        }
    }

    /// The [fingerprints](Entry::fingerprint) of the object before and after the event, computed once for all watchers.
    pub(crate) fn fingerprints(&self) -> (u64, u64) {
        let of = |entry: Option<&Entry>| entry.map_or(0, Entry::fingerprint);
        *self
            .fingerprints
            .get_or_init(|| (of(self.before.as_deref()), of(self.after())))
    }

    /// The object's JSON before and after the value of `metadata.managedFields`, which is found once for all watchers.
    pub(crate) fn around_managed_fields(&self) -> Option<(&[u8], &[u8])> {
        let json = self.object.bare.as_ref().ok()?;
        let find = || span::find(json, &["metadata", "managedFields"]);
        let value = self.managed_fields.get_or_init(find).as_ref()?;
        Some((&json[..value.start], &json[value.end..]))
    }

    pub(in crate::cache) fn memory(&self) -> usize {
        self.object.memory() + self.before.as_ref().map_or(0, |before| before.memory())
    }

    /// Returns the previous object with the event's revision, which a watcher receives when the object stops matching
    /// its selector.
    #[must_use]
    pub(crate) fn before_as_of(&self) -> Option<Arc<Entry>> {
        let before = self.before.as_ref()?;
        Some(Arc::new(before.as_of(self.revision)))
    }
}

//! Objects that were read from the store ahead of a lagging watch. Lookups see them; lists and watches do not, because
//! those show exactly one revision.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Bucket, Snapshot, State};
use crate::cache::Object;

/// By key. An entry lasts until the watch has reached it.
pub(super) type Ahead = BTreeMap<Arc<str>, Read>;

#[derive(Debug)]
pub(super) struct Read {
    /// `None` if the object was deleted.
    object: Option<Object>,
    /// The object's revision, or one at which it was absent.
    revision: i64,
}

impl Bucket {
    /// Records what the store held at `revision`, unless the bucket knows better or has left the [epoch](Self::epoch).
    pub(in crate::cache) fn set_ahead(
        &self,
        key: &str,
        object: Option<Object>,
        revision: i64,
        epoch: u64,
    ) {
        let state = &mut *self.state.lock();
        let reached = state.last.max(state.floor);
        state.ahead.retain(|_, read| read.revision > reached);
        let written = object.as_ref().map(Object::revision);
        let revision = written.unwrap_or(revision);
        let known = state.ahead.get(key).map_or(reached, |read| read.revision);
        let differs = state.newest(key).map(Object::revision) != written;
        if differs && revision > known && state.epoch == Some(epoch) {
            state.ahead.insert(key.into(), Read { object, revision });
        }
    }

    /// The newest known state of each object, for lookups. No watch can follow on it.
    pub(crate) fn newest(&self) -> Snapshot {
        let state = self.state.lock();
        let mut objects = state.objects.clone();
        for (key, read) in &state.ahead {
            match &read.object {
                Some(object) => objects.insert_mut(key.clone(), object.clone()),
                None => _ = objects.remove_mut(key),
            }
        }
        state.snapshot(objects, 0)
    }
}

impl State {
    pub(super) fn newest(&self, key: &str) -> Option<&Object> {
        match self.ahead.get(key) {
            Some(read) => read.object.as_ref(),
            None => self.objects.get(key),
        }
    }

    /// Forgets what was read ahead of an event, unless it is still newer.
    pub(super) fn overtake(&mut self, key: &str, revision: i64) {
        let read = self.ahead.get(key);
        if read.is_some_and(|read| read.revision <= revision) {
            self.ahead.remove(key);
        }
    }
}

//! Event history of the v2 store, for watches that start at a past index.

use std::collections::VecDeque;
use std::sync::Arc;

use prost::Message as _;

use super::store::FIRST_INDEX;
use super::{Code, Error, Event, path};

/// Events that are kept, as many as etcd keeps.
const EVENTS_MAX: usize = 1_000;
/// Fewer are kept if they are large.
const BYTES_MAX: usize = 64 << 20;

/// The most recent events. Each index has one event.
#[derive(Default)]
pub(super) struct History {
    events: VecDeque<Arc<Event>>,
    bytes: usize,
}

impl History {
    pub(super) fn restore(events: Vec<Event>) -> Self {
        let mut history = Self::default();
        events.into_iter().for_each(|it| history.add(Arc::new(it)));
        history
    }

    pub(super) fn add(&mut self, event: Arc<Event>) {
        self.bytes += event.encoded_len();
        while (self.events.len() == EVENTS_MAX || self.bytes > BYTES_MAX)
            && let Some(oldest) = self.events.pop_front()
        {
            self.bytes -= oldest.encoded_len();
        }
        self.events.push_back(event);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Event> {
        self.events.iter().map(|event| &**event)
    }

    /// Returns the first event from an index on that matches a watch.
    ///
    /// # Errors
    /// The index is older than the history; `at` is the store's index.
    pub(super) fn find(
        &self,
        key: &str,
        recursive: bool,
        from: u64,
        at: u64,
    ) -> Result<Option<Arc<Event>>, Error> {
        let first = self.events.front().map_or(at + 1, |event| event.index());
        // No event precedes that of the first change.
        let from = match first == FIRST_INDEX + 1 && self.events.len() < EVENTS_MAX {
            true => from.max(first),
            false => from,
        };
        if from < first {
            let cause = format!("the requested history has been cleared [{first}/{from}]");
            return Err(Error::new(Code::EventIndexCleared, cause, at));
        }
        let skipped = usize::try_from(from - first).unwrap_or(usize::MAX);
        let matches = |event: &&Arc<Event>| {
            let changed = &event.node.key;
            let was_removed = event
                .previous
                .as_ref()
                .filter(|_| event.removes_directory());
            !event.is_refresh
                && (changed == key
                    || recursive && changed.starts_with(&path::below(key))
                    || was_removed.is_some_and(|was_removed| key.starts_with(&was_removed.key)))
        };
        Ok(self.events.iter().skip(skipped).find(matches).cloned())
    }
}

//! A batch: the encoded events of one watch that go into its next response.
//!
//! Most gRPC clients end a stream whose message exceeds 4 MiB, and some then skip its events. So revisions share a
//! response only while it stays small, previous values included. A larger revision is sent whole and alone, as in etcd.

use proto::encoded::Event;

/// The size up to which a response holds several revisions.
pub(super) const MERGED_BYTES_MAX: usize = 256 * 1024;

/// Events in revision order.
#[derive(Default)]
pub(super) struct Batch {
    events: Vec<Event>,
    bytes: usize,
    /// The revision of the last event.
    revision: i64,
    /// How many events belong to earlier revisions.
    earlier: usize,
}

impl Batch {
    /// Adds an event. If its revision does not fit beside the earlier ones, they are returned as a response.
    pub(super) fn push(&mut self, revision: i64, event: Event) -> Option<Vec<Event>> {
        if revision != self.revision {
            (self.revision, self.earlier) = (revision, self.events.len());
        }
        self.bytes += event.size();
        self.events.push(event);
        if self.earlier == 0 || self.bytes <= MERGED_BYTES_MAX {
            return None;
        }
        let last = self.events.split_off(std::mem::take(&mut self.earlier));
        self.bytes = last.iter().map(Event::size).sum();
        Some(std::mem::replace(&mut self.events, last))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Takes all events, as a response. The last revision must be complete.
    pub(super) fn take(&mut self) -> Vec<Event> {
        std::mem::take(self).events
    }
}

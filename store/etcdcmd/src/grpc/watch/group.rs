//! Watch coalescing for one key range: which watchers share an upstream watch, and which events each receives. No I/O.

use std::collections::HashMap;

use proto::etcdserverpb as pb;
use proto::mvccpb::Event;
use proto::mvccpb::event::EventType;

/// An upstream watch with this many watchers is not merged into another.
const MERGED_BELOW: usize = 5;

/// Identifies a watcher within the proxy.
pub(super) type Id = u64;
/// Identifies an upstream watch within its range.
pub(super) type BroadcastId = u64;

/// A client's watch on a range.
#[derive(Debug, Clone, Default)]
pub(super) struct Watcher {
    /// The watch ID on the client's stream.
    pub(super) watch_id: i64,
    /// The first revision not yet sent to it; zero starts from now.
    pub(super) next: i64,
    /// Whether it wants progress notifications.
    pub(super) wants_progress: bool,
    /// Whether it requested `prev_kv`.
    pub(super) wants_previous: bool,
    /// The event types that it filters out.
    pub(super) filtered_types: Vec<EventType>,
    /// The header that was last sent to it.
    pub(super) header: Option<pb::ResponseHeader>,
}

impl Watcher {
    /// Filters a response for this watcher; `None` if there is nothing to send.
    fn take(&mut self, response: &pb::WatchResponse) -> Option<pb::WatchResponse> {
        let revision = response.header.as_ref().map_or(0, |h| h.revision);
        let is_progress = is_progress(response);
        if is_progress && (!self.wants_progress || revision < self.next - 1) {
            return None;
        }
        if self.next == 0 {
            self.next = revision + 1;
        }
        let new = response.events.iter().filter(|event| {
            let at = event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
            at >= self.next
        });
        let new: Vec<&Event> = new.collect();
        let events: Vec<Event> = new
            .iter()
            .filter(|event| !self.filtered_types.contains(&event.r#type()))
            .map(|event| Event {
                prev_kv: event.prev_kv.clone().filter(|_| self.wants_previous),
                ..(*event).clone()
            })
            .collect();
        let last = new.last().and_then(|event| event.kv.as_ref());
        if let Some(last) = last {
            self.next = last.mod_revision + 1;
        }
        let is_new = is_progress || response.created || response.canceled;
        if !is_new && events.is_empty() {
            return None;
        }
        self.header.clone_from(&response.header);
        Some(pb::WatchResponse {
            watch_id: self.watch_id,
            events,
            ..response.clone()
        })
    }
}

/// An upstream watch and its watchers.
struct Shared {
    broadcast: BroadcastId,
    /// The first revision not yet received; zero before the first response.
    next: i64,
    has_begun: bool,
    header: Option<pb::ResponseHeader>,
    watchers: HashMap<Id, Watcher>,
}

/// The responses to send, each with its watcher.
pub(super) type Deliveries = Vec<(Id, pb::WatchResponse)>;

/// The state of an upstream watch after a response.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The upstream watch stays open.
    On,
    /// The upstream watch has ended.
    Over,
}

/// All watches of one range.
#[derive(Default)]
pub(super) struct Group {
    shared: Vec<Shared>,
    broadcasts: BroadcastId,
}

impl Group {
    /// Adds a watcher. It either shares an upstream watch, and gets its created response if that is established, or
    /// needs a new one from its start revision.
    pub(super) fn add(
        &mut self,
        id: Id,
        watcher: Watcher,
    ) -> Result<Option<pb::WatchResponse>, BroadcastId> {
        let fits = |shared: &&mut Shared| {
            shared.next <= watcher.next && (shared.next != 0 || watcher.next == 0)
        };
        if let Some(shared) = self.shared.iter_mut().find(fits) {
            let created = shared.has_begun.then(|| pb::WatchResponse {
                header: shared.header,
                watch_id: watcher.watch_id,
                created: true,
                ..Default::default()
            });
            shared.watchers.insert(id, watcher);
            return Ok(created);
        }
        self.broadcasts += 1;
        self.shared.push(Shared {
            broadcast: self.broadcasts,
            next: watcher.next,
            has_begun: false,
            header: None,
            watchers: HashMap::from([(id, watcher)]),
        });
        Err(self.broadcasts)
    }

    /// The revision at which a watch resumes after its member is lost.
    pub(super) fn next(&self, broadcast: BroadcastId) -> Option<i64> {
        let shared = self
            .shared
            .iter()
            .find(|shared| shared.broadcast == broadcast);
        shared.map(|shared| shared.next)
    }

    /// Fans out an upstream response to its watchers.
    pub(super) fn deliver(
        &mut self,
        broadcast: BroadcastId,
        response: &pb::WatchResponse,
    ) -> (Deliveries, Outcome) {
        let Some(at) = self
            .shared
            .iter()
            .position(|shared| shared.broadcast == broadcast)
        else {
            return (Vec::new(), Outcome::Over);
        };
        let shared = &mut self.shared[at];
        if response.created && shared.has_begun {
            // The watch resumed on another member, which clients need not notice.
            return (Vec::new(), Outcome::On);
        }
        let last = response.events.last().and_then(|event| event.kv.as_ref());
        let revision = response.header.as_ref().map_or(0, |h| h.revision);
        match last {
            Some(last) => shared.next = shared.next.max(last.mod_revision + 1),
            None if shared.has_begun || shared.next == 0 => {
                shared.next = shared.next.max(revision + 1);
            }
            // A watch with a start revision begins there, regardless of the current revision.
            None => {}
        }
        shared.has_begun = true;
        shared.header.clone_from(&response.header);
        let deliveries = shared
            .watchers
            .iter_mut()
            .filter_map(|(id, watcher)| Some((*id, watcher.take(response)?)))
            .collect();
        if response.canceled {
            self.shared.swap_remove(at);
            return (deliveries, Outcome::Over);
        }
        (deliveries, self.merge(at))
    }

    /// Has the watchers of a watch share one that is not ahead of it, and returns whether it did.
    fn merge(&mut self, at: usize) -> Outcome {
        let (next, broadcast) = (self.shared[at].next, self.shared[at].broadcast);
        if self.shared[at].watchers.len() >= MERGED_BELOW {
            return Outcome::On;
        }
        let other = |shared: &Shared| {
            shared.broadcast != broadcast && shared.has_begun && shared.next <= next
        };
        let Some(other) = self.shared.iter().position(other) else {
            return Outcome::On;
        };
        let watchers = std::mem::take(&mut self.shared[at].watchers);
        self.shared[other].watchers.extend(watchers);
        self.shared.swap_remove(at);
        Outcome::Over
    }

    /// Removes a watcher; returns it, and the upstream watch if that is now unused.
    pub(super) fn remove(&mut self, id: Id) -> (Option<Watcher>, Option<BroadcastId>) {
        for at in 0..self.shared.len() {
            if let Some(watcher) = self.shared[at].watchers.remove(&id) {
                let is_empty = self.shared[at].watchers.is_empty();
                let over = is_empty.then(|| self.shared.swap_remove(at).broadcast);
                return (Some(watcher), over);
            }
        }
        (None, None)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.shared.is_empty()
    }

    /// The number of coalesced watchers: all but the first of each upstream watch.
    pub(super) fn sharing(&self) -> usize {
        let sharing = |shared: &Shared| shared.watchers.len().saturating_sub(1);
        self.shared.iter().map(sharing).sum()
    }

    /// How many watchers a watch has.
    pub(super) fn size(&self, broadcast: BroadcastId) -> usize {
        let shared = self
            .shared
            .iter()
            .find(|shared| shared.broadcast == broadcast);
        shared.map_or(0, |shared| shared.watchers.len())
    }
}

/// Whether a response is a progress notification.
fn is_progress(response: &pb::WatchResponse) -> bool {
    response.events.is_empty()
        && !response.canceled
        && !response.created
        && response.compact_revision == 0
}

#[cfg(test)]
mod tests;

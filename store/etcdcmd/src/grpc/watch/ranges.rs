//! The proxy's watch groups by key range, and the dispatch of responses to client streams.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message as _;
use proto::etcdserverpb as pb;
use store::metrics::Metrics;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::AbortHandle;

use super::super::caller::Caller;
use super::super::kv::Kv;
use super::broadcast;
use super::group::{BroadcastId, Group, Id, Outcome, Watcher};

/// The maximum size of the responses queued for a client.
const WAITING_BYTES_MAX: u32 = 64 << 20;

/// A key range, as clients specify it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Range {
    pub(super) key: Bytes,
    pub(super) end: Bytes,
}

impl Range {
    /// Whether the range is non-empty.
    pub(super) fn is_valid(&self) -> bool {
        self.end.is_empty() || self.end > self.key || self.end == b"\0"[..]
    }
}

/// Sends a watcher's responses to its client.
#[derive(Clone)]
pub(super) struct ClientSender {
    /// The client's stream.
    pub(super) responses: mpsc::Sender<Queued>,
    /// Notified when the channel is full: a client that does not read loses its stream.
    pub(super) full: Arc<Notify>,
    /// The bytes that may still be queued. It is closed with the first response that is left out.
    room: Arc<Semaphore>,
}

/// A response, and its share of its client's queue.
pub(super) type Queued = (pb::WatchResponse, OwnedSemaphorePermit);

impl ClientSender {
    pub(super) fn new(responses: mpsc::Sender<Queued>) -> Self {
        Self {
            responses,
            full: Arc::default(),
            room: Arc::new(Semaphore::new(WAITING_BYTES_MAX as usize)),
        }
    }

    pub(super) fn send(&self, response: pb::WatchResponse) {
        // A response of any size passes alone, or its client would ask for it forever.
        let bytes = u32::try_from(response.encoded_len()).unwrap_or(u32::MAX);
        let share = Arc::clone(&self.room).try_acquire_many_owned(bytes.min(WAITING_BYTES_MAX / 2));
        if !share.is_ok_and(|it| self.responses.try_send((response, it)).is_ok()) {
            self.room.close();
            self.full.notify_one();
        }
    }
}

/// All watch groups of the proxy, by key range.
pub(super) struct Ranges {
    pub(super) kv: Arc<Kv>,
    metrics: Arc<Metrics>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    groups: HashMap<Range, Group>,
    broadcasts: HashMap<(Range, BroadcastId), AbortHandle>,
    senders: HashMap<Id, ClientSender>,
    ids: Id,
}

impl Ranges {
    pub(super) fn new(kv: Arc<Kv>, metrics: Arc<Metrics>) -> Self {
        Self {
            kv,
            metrics,
            state: Mutex::default(),
        }
    }

    /// Adds a watcher, and opens a watch on behalf of `caller` if there is none to share.
    pub(super) fn add(
        self: &Arc<Self>,
        range: &Range,
        watcher: Watcher,
        sender: ClientSender,
        caller: &Caller,
    ) -> Id {
        let mut state = self.state.lock();
        state.ids += 1;
        let id = state.ids;
        let group = state.groups.entry(range.clone()).or_default();
        let before = group.sharing();
        let added = group.add(id, watcher);
        self.count(before, group.sharing());
        match added {
            Ok(Some(created)) => sender.send(created),
            Ok(None) => {}
            Err(broadcast) => {
                let fed =
                    broadcast::run(Arc::clone(self), range.clone(), broadcast, caller.clone());
                let task = tokio::spawn(fed).abort_handle();
                state.broadcasts.insert((range.clone(), broadcast), task);
            }
        }
        state.senders.insert(id, sender);
        id
    }

    /// Removes a watcher; returns the header that was last sent to it.
    pub(super) fn remove(&self, range: &Range, id: Id) -> Option<pb::ResponseHeader> {
        let mut state = self.state.lock();
        state.senders.remove(&id);
        let group = state.groups.get_mut(range)?;
        let before = group.sharing();
        let (watcher, over) = group.remove(id);
        self.count(before, group.sharing());
        if let Some(broadcast) = over {
            state.end(range, broadcast);
        }
        watcher.and_then(|watcher| watcher.header)
    }

    /// The revision at which a watch resumes; `None` if it has no watchers.
    pub(super) fn next(&self, range: &Range, broadcast: BroadcastId) -> Option<i64> {
        let state = self.state.lock();
        state.groups.get(range)?.next(broadcast)
    }

    /// Fans out an upstream response to its watchers.
    pub(super) fn deliver(
        &self,
        range: &Range,
        broadcast: BroadcastId,
        response: &pb::WatchResponse,
    ) -> Outcome {
        let mut state = self.state.lock();
        let State {
            groups, senders, ..
        } = &mut *state;
        let Some(group) = groups.get_mut(range) else {
            return Outcome::Over;
        };
        let before = group.sharing();
        if !response.events.is_empty() {
            let others = group.size(broadcast).saturating_sub(1);
            let others = u64::try_from(others).unwrap_or(u64::MAX);
            self.metrics.proxy.events_coalescing.inc_by(others);
        }
        let (deliveries, outcome) = group.deliver(broadcast, response);
        self.count(before, group.sharing());
        for (id, response) in deliveries {
            if let Some(sender) = senders.get(&id) {
                sender.send(response);
            }
        }
        if outcome == Outcome::Over {
            state.forget(range, broadcast);
        }
        outcome
    }

    fn count(&self, before: usize, after: usize) {
        let change = after as i64 - before as i64;
        self.metrics.proxy.watchers_coalescing.add(change);
    }
}

impl State {
    /// Stops an upstream watch without watchers.
    fn end(&mut self, range: &Range, broadcast: BroadcastId) {
        if let Some(task) = self.broadcasts.get(&(range.clone(), broadcast)) {
            task.abort();
        }
        self.forget(range, broadcast);
    }

    /// Removes an ended upstream watch, and its range if it was the last.
    fn forget(&mut self, range: &Range, broadcast: BroadcastId) {
        self.broadcasts.remove(&(range.clone(), broadcast));
        if self.groups.get(range).is_some_and(Group::is_empty) {
            self.groups.remove(range);
        }
    }
}

#[test]
fn a_full_queue_takes_nothing_after_the_response_that_it_left_out() {
    let response = |bytes| pb::WatchResponse {
        cancel_reason: "x".repeat(bytes),
        ..Default::default()
    };
    let (sender, mut queue) = mpsc::channel(100);
    let sender = ClientSender::new(sender);
    sender.send(response(70 << 20));
    assert!(queue.try_recv().is_ok());
    (0..7).for_each(|_| sender.send(response(10 << 20)));
    sender.send(response(1));
    assert_eq!(queue.len(), 6);
}

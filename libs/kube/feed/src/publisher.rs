//! The server's side: fills the journal while nodes subscribe, and decides when each of them reads it.
//!
//! A message costs far more than its bytes, so changes go out in rounds, at most one for each tick. A round wakes the
//! nodes group by group and always in the same order, so no node waits longer than a tick. A node's stream holds only a
//! cursor and is read by its own connection, so one that stalls delays no other.

use std::convert::Infallible;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::{self, BoxStream};
use http::HeaderMap;
use kube::Client;
use parking_lot::Mutex;
use prometheus::{Gauge, IntCounter};
use reconcile::informer::{self, Key};
use reconcile::list_watch::{Event, json};
use reconcile::metrics::{self, NO_LABELS};
use reconcile::{call, decode};
use serde_json::Value;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::journal::Journal;
use crate::kind::Kind;
use crate::position::{InvalidPosition, Position};
use crate::projection::project;
use crate::urgency::Urgency;

const TICK_PER_NODE: Duration = Duration::from_millis(2);
/// Leaves half a second of the two within which an endpoint's removal should reach the nodes.
const MAX_TICK: Duration = Duration::from_millis(1500);
/// For changes of low urgency. With thousands of nodes, a round for each tick takes a fifth of the server's CPU time.
const SLOW_TICK_PER_NODE: Duration = Duration::from_micros(600);
const MAX_SLOW_TICK: Duration = Duration::from_secs(3);
/// A round takes several times what its writes need, so that requests are served meanwhile.
const ROUND_PER_NODE: Duration = Duration::from_micros(200);
const GROUPS: u32 = 32;
/// How often the publisher checks whether all nodes have left.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);

static SUBSCRIBERS: LazyLock<Gauge> = LazyLock::new(|| {
    let help = "Nodes that follow this server's feed.";
    metrics::gauge("pintle_node_feed_subscribers", help, &[]).with_label_values(NO_LABELS)
});
static SNAPSHOTS: LazyLock<IntCounter> = LazyLock::new(|| {
    let help = "Subscriptions to the node feed that needed the snapshot or a part of it.";
    metrics::counter("pintle_node_feed_snapshots_total", help, &[]).with_label_values(NO_LABELS)
});

/// The feed of one server.
#[derive(Default)]
pub struct Publisher {
    journal: Mutex<Journal>,
    /// Each has the number of the journal's next batch as of its last turn. Each stream holds one receiver.
    groups: [watch::Sender<usize>; GROUPS as usize],
    subscribed: Notify,
    changed: Notify,
}

impl Publisher {
    /// Returns the response body for a request with these headers. It starts once [`Self::run`] has all objects.
    ///
    /// # Errors
    ///
    /// If the request has a malformed position.
    pub fn subscribe(
        self: &Arc<Self>,
        headers: &HeaderMap,
    ) -> Result<BoxStream<'static, Bytes>, InvalidPosition> {
        let position = Position::of_request(headers)?;
        let smallest = self
            .groups
            .iter()
            .min_by_key(|group| group.receiver_count());
        let mut reader = Reader {
            publisher: self.clone(),
            turns: smallest.unwrap_or(&self.groups[0]).subscribe(),
            cursor: 0,
        };
        SUBSCRIBERS.inc();
        self.subscribed.notify_one();
        let start = async move {
            let first = reader.catch_up(&position).await;
            let rest = stream::unfold(reader, |mut reader| async move {
                Some((reader.next_batches().await?, reader))
            });
            stream::iter(first).chain(rest)
        };
        Ok(stream::once(start).flatten().boxed())
    }

    /// Publishes what `client` reads, for as long as it is polled. Without subscribers it watches and keeps nothing.
    pub async fn run(self: Arc<Self>, client: Client) {
        loop {
            while self.subscribers() == 0 {
                self.subscribed.notified().await;
            }
            let watches = Kind::ALL.map(|kind| {
                let path = kind.path().to_owned();
                json::run(client.clone(), path, informer::config(), self.input(kind))
            });
            tokio::select! {
                _ = join_all(watches) => {}
                () = self.send_rounds() => {}
                () = self.clear_when_idle() => {}
            }
        }
    }

    pub(crate) fn input(self: &Arc<Self>, kind: Kind) -> Arc<dyn json::Handler> {
        let publisher = self.clone();
        Arc::new(Input { publisher, kind })
    }

    pub(crate) async fn send_rounds(&self) {
        loop {
            let sent = *self.groups[0].borrow();
            while !self.journal.lock().has_changed_since(sent) {
                self.changed.notified().await;
            }
            self.journal.lock().urgency = Urgency::Low;
            let start = Instant::now();
            let nodes = self.subscribers();
            let spacing = MAX_TICK.min(ROUND_PER_NODE * nodes) / GROUPS;
            for (number, group) in (0..GROUPS).zip(&self.groups) {
                sleep_until(start + spacing * number).await;
                let end = self.journal.lock().flush();
                group.send_if_modified(|known| std::mem::replace(known, end) != end);
            }
            self.next_tick(start, nodes).await;
        }
    }

    /// Waits for the tick after the round that began at `start`. More urgent changes bring it forward.
    async fn next_tick(&self, start: Instant, nodes: u32) {
        let tick = MAX_TICK.min(TICK_PER_NODE * nodes);
        loop {
            let due = match self.journal.lock().urgency {
                Urgency::Low => start + (SLOW_TICK_PER_NODE * nodes).clamp(tick, MAX_SLOW_TICK),
                Urgency::Normal => start + tick,
                Urgency::High => start,
            };
            if due <= Instant::now() {
                return;
            }
            _ = timeout_at(due, self.changed.notified()).await;
        }
    }

    async fn clear_when_idle(&self) {
        loop {
            sleep(IDLE_INTERVAL).await;
            // The lock keeps a new stream from reading a journal that is about to go.
            let mut journal = self.journal.lock();
            if self.subscribers() == 0 {
                *journal = Journal::default();
                for group in &self.groups {
                    group.send_replace(0);
                }
                return;
            }
        }
    }

    fn subscribers(&self) -> u32 {
        let count: usize = self.groups.iter().map(watch::Sender::receiver_count).sum();
        count.try_into().unwrap_or(u32::MAX)
    }
}

/// The state of one node's stream.
struct Reader {
    publisher: Arc<Publisher>,
    turns: watch::Receiver<usize>,
    cursor: usize,
}

impl Reader {
    async fn catch_up(&mut self, from: &Position) -> Vec<Bytes> {
        loop {
            if let Some(catch_up) = self.publisher.journal.lock().catch_up(from) {
                SNAPSHOTS.inc_by(catch_up.has_shards.into());
                self.cursor = catch_up.cursor;
                return catch_up.frames;
            }
            // The sender lives in the publisher, so waiting cannot fail.
            _ = self.turns.changed().await;
        }
    }

    /// Returns `None` if the node has fallen too far behind. It then subscribes again with its position.
    async fn next_batches(&mut self) -> Option<Bytes> {
        self.turns.wait_for(|end| *end > self.cursor).await.ok()?;
        self.publisher.journal.lock().read(&mut self.cursor)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        SUBSCRIBERS.dec();
    }
}

/// Passes the events of one kind's watch to the journal.
struct Input {
    publisher: Arc<Publisher>,
    kind: Kind,
}

impl json::Handler for Input {
    fn apply(&self, json: &str) -> serde_json::Result<String> {
        let object: Value = decode::object(json)?;
        let version = call::text(&object, "/metadata/resourceVersion").to_owned();
        let key = self.kind.key(&Key {
            namespace: call::text(&object, "/metadata/namespace").to_owned(),
            name: call::text(&object, "/metadata/name").to_owned(),
        });
        let projection = project(self.kind, object);
        let mut journal = self.publisher.journal.lock();
        journal.set(self.kind, key, Some(projection));
        journal.reach(self.kind, &version);
        self.publisher.changed.notify_one();
        Ok(version)
    }

    fn notify(&self, event: Event<Infallible>) {
        let kind = self.kind;
        let mut journal = self.publisher.journal.lock();
        match event {
            Event::ListStarted => journal.start_list(kind),
            Event::ListDone(version) => journal.finish_list(kind, &version),
            Event::Undecodable(metadata) => journal.confirm(kind, &kind.key(&Key::of(&metadata))),
            Event::Deleted(metadata) => {
                journal.set(kind, kind.key(&Key::of(&metadata)), None);
                journal.reach(kind, &metadata.resource_version.unwrap_or_default());
            }
        }
        self.publisher.changed.notify_one();
    }
}

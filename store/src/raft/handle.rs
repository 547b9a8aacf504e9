//! Handle through which other components submit proposals, reads and peer messages to the Raft driver.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::driver::{Event, Progress, Received};
use super::engine::Engine;
use super::persist::Job;
use super::{Change, Link};
use crate::cluster::Conf;
use crate::outcome::{ProposalWaiter, ReadWaiter};
use crate::wal::SnapshotMark;

/// The way to the driver; cheap to clone.
#[derive(Clone)]
pub struct Handle {
    pub(super) engine: Arc<Engine>,
    pub(super) link: Arc<Link>,
}

impl Handle {
    /// What is known of raft.
    pub fn link(&self) -> &Link {
        &self.link
    }

    /// Hands over a command to be ordered.
    pub fn propose(&self, data: Bytes, waiter: ProposalWaiter) {
        // A driver that is gone drops the waiter, which tells the other end.
        self.engine.push_and_run(Event::Propose { data, waiter });
    }

    /// Requests a notification when everything committed by now is applied.
    pub fn read(&self, waiter: ReadWaiter) {
        self.engine.push_and_run(Event::Read(waiter));
    }

    /// Tells raft how far the state machine has come.
    pub(crate) fn applied(&self, index: u64) {
        // Nothing waits for it.
        self.engine.push(Event::Applied(index));
    }

    /// The state machine decided on the change of the configuration at `index`: what it is from
    /// then on, or nothing if it was refused. To be told before [`Handle::applied`].
    pub(crate) fn changed(&self, index: u64, conf: Option<Conf>) {
        self.engine.push_and_wake(Event::Changed { index, conf });
    }

    /// Lets go of the log before `mark`, which a durable checkpoint covers, as far as no other
    /// member may need it.
    pub(crate) fn checkpointed(&self, mark: SnapshotMark) {
        self.engine.push_and_wake(Event::Checkpointed(mark));
    }

    /// Proposes a configuration change; `data` is the corresponding command for the state machine.
    pub fn change(&self, changes: Vec<Change>, data: Bytes, waiter: ProposalWaiter) {
        self.engine.push_and_wake(Event::Change {
            changes,
            data,
            waiter,
        });
    }

    /// Another member's message has arrived.
    pub fn step(&self, message: Bytes) {
        self.engine.push_and_run(Event::Message(message));
    }

    /// Messages have arrived on a thread that may wait for the disk, and do whatever else follows from them.
    pub fn step_and_stay(&self, messages: Vec<Bytes>) {
        self.engine
            .push_and_run_blocking(messages.into_iter().map(Event::Message));
    }

    /// Returns whether this member has many requests in flight.
    pub fn is_busy(&self) -> bool {
        self.engine.is_busy()
    }

    /// Messages to this member were lost.
    pub fn unreachable(&self, id: u64) {
        self.engine.push_and_wake(Event::Unreachable(id));
    }

    /// The process of this member is gone: its system refuses connections.
    pub fn vanished(&self, id: u64) {
        self.engine.push_and_wake(Event::Vanished(id));
    }

    /// The transfer of a snapshot ended.
    pub fn snapshot_sent(&self, to: u64, ok: bool) {
        self.engine.push_and_wake(Event::SnapshotSent { to, ok });
    }

    /// A snapshot has been received.
    pub fn install(&self, received: Received) {
        self.engine.push_and_wake(Event::Install(received));
    }

    /// Requests a leadership transfer; [`Link`] shows whether it happened.
    pub fn transfer_leader(&self, to: u64) {
        self.engine.push_and_wake(Event::Transfer(to));
    }

    /// How far the members are; empty unless this member leads.
    pub async fn progress(&self) -> BTreeMap<u64, Progress> {
        let (waiter, progress) = tokio::sync::oneshot::channel();
        self.engine.push_and_wake(Event::Progress(waiter));
        progress.await.unwrap_or_default()
    }

    /// Lets this many ticks pass at once.
    pub(crate) fn advance(&self, ticks: usize) {
        for _ in 0..ticks {
            self.engine.push_and_wake(Event::Tick);
        }
    }

    /// Ends both threads once they have done what they were given.
    pub fn stop(&self) {
        self.link.is_stopping.store(true, Ordering::Release);
        self.engine.wake();
        self.engine.log.push_and_wake(Job::Stop);
    }
}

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
use crate::disk_space::DefragError;
use crate::outcome::{ProposalWaiter, ReadWaiter};
use crate::wal::SnapshotMark;

/// A handle to the Raft driver. Cheap to clone.
#[derive(Clone)]
pub struct Handle {
    pub(super) engine: Arc<Engine>,
    pub(super) link: Arc<Link>,
}

impl Handle {
    /// The current Raft status.
    pub fn link(&self) -> &Link {
        &self.link
    }

    /// Proposes a command.
    pub fn propose(&self, data: Bytes, waiter: ProposalWaiter) {
        // A stopped driver drops the waiter, which fails the receiver.
        self.engine.push_and_run(Event::Propose { data, waiter });
    }

    /// Requests a notification when everything committed by now is applied.
    pub fn read(&self, waiter: ReadWaiter) {
        self.engine.push_read(Event::Read(waiter));
    }

    /// Reports the applied index to Raft.
    pub(crate) fn applied(&self, index: u64) {
        // Nothing waits for it.
        self.engine.push(Event::Applied(index));
    }

    /// Reports the result of the configuration change at `index`: the new configuration, or `None` if it was rejected.
    /// Must precede [`Handle::applied`].
    pub(crate) fn changed(&self, index: u64, conf: Option<Conf>) {
        self.engine.push_and_wake(Event::Changed { index, conf });
    }

    /// Compacts the log up to `mark`, which a durable checkpoint covers, except for entries that followers may need.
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

    /// Steps a peer's message.
    pub fn step(&self, message: Bytes) {
        self.engine.push_and_run(Event::Message(message));
    }

    /// Steps messages on a thread that may block, so that their WAL write and apply can run inline.
    pub(crate) fn step_and_stay(&self, messages: Vec<Bytes>) {
        self.engine
            .push_and_run_blocking(messages.into_iter().map(Event::Message));
    }

    /// Returns whether this member has many requests in flight.
    pub(crate) fn is_busy(&self) -> bool {
        self.engine.is_busy()
    }

    /// Reports a peer as unreachable: messages to it are dropped.
    pub(crate) fn unreachable(&self, id: u64) {
        self.engine.push_and_wake(Event::Unreachable(id));
    }

    /// Reports that a peer's process seems to be down: connections to it are refused.
    pub(crate) fn vanished(&self, id: u64) {
        self.engine.push_and_wake(Event::Vanished(id));
    }

    /// The transfer of a snapshot ended.
    pub(crate) fn snapshot_sent(&self, to: u64, ok: bool) {
        self.engine.push_and_wake(Event::SnapshotSent { to, ok });
    }

    /// A snapshot has been received.
    pub fn install(&self, received: Received) {
        self.engine.push_and_wake(Event::Install(received));
    }

    /// Requests a leadership transfer; [`Link`] shows whether it happened.
    pub(crate) fn transfer_leader(&self, to: u64) {
        self.engine.push_and_wake(Event::Transfer(to));
    }

    /// Returns the members' replication progress; empty unless this member is the leader.
    pub async fn progress(&self) -> BTreeMap<u64, Progress> {
        let (waiter, progress) = tokio::sync::oneshot::channel();
        self.engine.push_and_wake(Event::Progress(waiter));
        progress.await.unwrap_or_default()
    }

    /// Has the apply loop return all unused disk space, and waits for that.
    pub(crate) async fn defragment(&self) -> Result<(), DefragError> {
        let (waiter, result) = tokio::sync::oneshot::channel();
        self.link.disk_space.defrag_requests.lock().push(waiter);
        self.engine.apply_queue.unpark();
        let stopped = |_| Err(DefragError("the member is stopping".to_owned()));
        result.await.unwrap_or_else(stopped)
    }

    /// Has the WAL writer look at the state of the disk space.
    pub(crate) fn wake_wal(&self) {
        self.engine.log.unpark();
    }

    /// Fast-forwards by this many ticks.
    pub(crate) fn advance(&self, ticks: usize) {
        for _ in 0..ticks {
            self.engine.push_and_wake(Event::Tick);
        }
    }

    /// Stops both threads after their queued work.
    pub fn stop(&self) {
        self.link.is_stopping.store(true, Ordering::Release);
        self.engine.wake();
        self.engine.log.push_and_wake(Job::Stop);
    }
}

//! The events that a simulated member handles.

use bytes::Bytes;
use store::cluster::MemberChange;
use store::raft::Received;

/// Addresses a member in any incarnation.
pub(crate) const ANY_INCARNATION: u64 = u64::MAX;

/// An event for a member.
#[derive(Clone, Debug)]
pub(crate) enum Input {
    /// It starts.
    Boot,
    /// A tick of raft's clock.
    Tick,
    /// The driver handles its inbox.
    Round,
    /// The inbox has been idle since this round.
    Quiet(u64),
    /// The batching delay of reads has elapsed.
    Gathered,
    /// It campaigns before its election timeout.
    Stand,
    /// A WAL write completes.
    Written,
    /// The apply worker runs.
    Work,
    /// A checkpoint is written.
    Checkpoint,
    /// Checks for expired leases.
    Leases,
    /// A client request arrives.
    Ask(u64),
    /// Another member forwards a lease renewal.
    Renew(u64),
    /// A message of another member.
    Message(Bytes),
    /// The transfer of a snapshot to another member ended.
    SnapshotSent(u64, bool),
    /// A snapshot has arrived.
    SnapshotArrived(Received),
    /// A membership change is requested.
    Change(Vec<MemberChange>),
    /// A client opens or resumes a watch.
    Watch(usize),
    /// A watch is polled for updates.
    Look(usize),
}

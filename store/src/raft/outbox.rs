//! The [`Outbox`] trait, through which Raft sends messages and snapshots to peers.

use bytes::Bytes;

/// The encoded size from which the transport may let smaller proposals overtake a forwarded one.
pub(crate) const BULK_PROPOSAL_BYTES: usize = 128 * 1024;

/// The transport of Raft messages. They are opaque, and may be lost, duplicated or reordered, but not corrupted.
pub trait Outbox: Send + Sync {
    /// Sends messages to a peer, in order. Never blocks: on a full queue they are dropped, since Raft retransmits, and
    /// reported with [`super::Handle::unreachable`].
    fn send(&self, to: u64, messages: Vec<Bytes>);

    /// Sends a snapshot to a peer in the background. `message` is the encoded `MsgSnapshot`. The result is reported
    /// with [`super::Handle::snapshot_sent`].
    fn send_snapshot(&self, to: u64, message: Bytes);
}

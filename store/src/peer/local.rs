//! The [`Local`] trait, through which the peer transport calls into the local member.

use bytes::Bytes;
use futures::future::BoxFuture;
use proto::etcdserverpb as pb;
use proto::peer::{LeaseRenewResponse, MembersResponse};
use tokio::sync::mpsc;
use tonic::Status;

use crate::snapshot_transfer::Error as TransferError;

/// The two channels of a snapshot transfer, for blocking use on a thread. They close when the peer disconnects.
pub struct Frames {
    /// To the other member.
    pub outgoing: mpsc::Sender<Bytes>,
    /// Frames from the peer.
    pub incoming: mpsc::Receiver<Bytes>,
}

/// The local member, as the transport calls it. A returned [`Status`] is passed on to the calling peer's client.
pub trait Local: Send + Sync + 'static {
    /// Steps a peer's Raft messages, in order. Never blocks.
    fn step(&self, from: u64, messages: Vec<Bytes>);

    /// Steps messages from a thread that may block on the disk.
    fn step_and_stay(&self, from: u64, messages: Vec<Bytes>) {
        self.step(from, messages);
    }

    /// Whether this member has many requests in flight.
    fn is_busy(&self) -> bool {
        false
    }

    /// Reports a peer as unreachable: messages to it are dropped.
    fn unreachable(&self, id: u64);

    /// Reports that a peer's process seems to be down: connections to it are refused.
    fn vanished(&self, id: u64) {
        let _ = id;
    }

    /// The transfer that `Outbox::send_snapshot` began has ended.
    fn snapshot_sent(&self, to: u64, ok: bool);

    /// Whether the member of this ID was removed from the cluster. Never blocks.
    fn is_removed(&self, id: u64) -> bool;

    /// Called once per peer that reports this member as removed.
    fn removed_by(&self, peer: u64);

    /// Sends a Raft snapshot, with its `MsgSnapshot`, to a peer. Runs on a dedicated thread until the transfer ends.
    ///
    /// # Errors
    /// The transfer failed.
    fn send_snapshot(&self, to: u64, message: Bytes, frames: Frames) -> Result<(), TransferError> {
        let _ = (to, message, frames);
        Err(TransferError::Broken)
    }

    /// Receives a Raft snapshot from a peer. Runs on a dedicated thread until the transfer ends.
    ///
    /// # Errors
    /// The transfer failed; the message is returned to the sender.
    fn receive_snapshot(&self, from: u64, frames: Frames) -> Result<(), TransferError> {
        let _ = (from, frames);
        Err(TransferError::Broken)
    }

    /// Renews leases. Leader only.
    fn renew(&self, ids: Vec<i64>) -> BoxFuture<'_, Result<LeaseRenewResponse, Status>> {
        let _ = ids;
        not_implemented()
    }

    /// Returns a lease's remaining TTL. Leader only.
    fn time_to_live(
        &self,
        request: pb::LeaseTimeToLiveRequest,
    ) -> BoxFuture<'_, Result<pb::LeaseTimeToLiveResponse, Status>> {
        let _ = request;
        not_implemented()
    }

    /// Promotes a learner. Leader only, since only it knows whether the learner is in sync.
    fn promote(
        &self,
        request: pb::MemberPromoteRequest,
    ) -> BoxFuture<'_, Result<pb::MemberPromoteResponse, Status>> {
        let _ = request;
        not_implemented()
    }

    /// Hashes this member's keys.
    fn hash_kv(
        &self,
        request: pb::HashKvRequest,
    ) -> BoxFuture<'_, Result<pb::HashKvResponse, Status>> {
        let _ = request;
        not_implemented()
    }

    /// The members as this one knows them.
    fn members(&self) -> Result<MembersResponse, Status> {
        Err(unimplemented())
    }

    /// The cluster version, such as `3.7.0`; `None` until it is decided.
    fn cluster_version(&self) -> Option<String> {
        None
    }
}

fn unimplemented() -> Status {
    Status::unimplemented("not implemented by this member")
}

fn not_implemented<T: Send + 'static>() -> BoxFuture<'static, Result<T, Status>> {
    Box::pin(std::future::ready(Err(unimplemented())))
}

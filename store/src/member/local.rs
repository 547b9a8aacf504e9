//! Implements the peer transport's `Local` trait: handles Raft messages, snapshots and forwarded requests from peers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::etcdserverpb as pb;
use proto::peer::{LeaseRenewResponse, MembersResponse};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::peer::{self, Frames};
use crate::raft;
use crate::rpc::Member;
use crate::snapshot_transfer::{self, Error, Greeting, Inbox};

/// The timeout for a follower's Raft to acknowledge a received snapshot.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The poll interval for that acknowledgement.
const INSTALL_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long a snapshot transfer may seem to stand still. The transport detects a dead receiver; this has to cover the
/// 10 MiB that can be in flight on a slow link.
const SNAPSHOT_STALL_TIMEOUT: Duration = Duration::from_secs(600);

/// The local member as the peer transport calls it.
pub(super) struct Local {
    pub(super) member: Arc<Member>,
    /// Receives Raft snapshots.
    pub(super) inbox: Inbox,
    /// The peers that report that this member was removed.
    pub(super) removed: super::removal::Reports,
    /// Whether peers' HashKV requests are served. Before its own check, a corrupt member could keep healthy ones from
    /// starting.
    pub(super) is_hashing: Arc<AtomicBool>,
}

impl peer::Local for Local {
    fn step(&self, _from: u64, messages: Vec<Bytes>) {
        for message in messages {
            self.member.raft.step(message);
        }
    }

    fn step_and_stay(&self, _from: u64, messages: Vec<Bytes>) {
        self.member.raft.step_and_stay(messages);
    }

    fn is_busy(&self) -> bool {
        self.member.raft.is_busy()
    }

    fn unreachable(&self, id: u64) {
        self.member.raft.unreachable(id);
    }

    fn vanished(&self, id: u64) {
        self.member.raft.vanished(id);
    }

    fn snapshot_sent(&self, to: u64, ok: bool) {
        self.member.raft.snapshot_sent(to, ok);
    }

    fn is_removed(&self, id: u64) -> bool {
        self.member.members.borrow().is_removed(id)
    }

    fn removed_by(&self, peer: u64) {
        self.removed.send_modify(|peers| _ = peers.insert(peer));
    }

    fn send_snapshot(&self, to: u64, message: Bytes, frames: Frames) -> Result<(), Error> {
        if self.member.raft.link().damage.is_halted() {
            return Err(Error::Damaged);
        }
        let greeting = Greeting {
            cluster_id: self.member.identity.cluster_id,
            message,
        };
        let sending = snapshot_transfer::send(
            self.member.state.clone(),
            greeting,
            snapshot_transfer::Options {
                stall: SNAPSHOT_STALL_TIMEOUT,
                ..Default::default()
            },
            frames.outgoing,
            frames.incoming,
        );
        Handle::current().block_on(async {
            let sent = sending.await?;
            // If success were reported now, Raft would resume from the index at which the transfer began, find it
            // compacted, and send another snapshot. So wait for the follower to report its index.
            let deadline = Instant::now() + INSTALL_TIMEOUT;
            while Instant::now() < deadline {
                let progress = self.member.raft.progress().await;
                if progress.get(&to).is_none_or(|to| to.matched >= sent.index) {
                    break;
                }
                sleep(INSTALL_POLL_INTERVAL).await;
            }
            Ok(())
        })
    }

    fn receive_snapshot(&self, _from: u64, frames: Frames) -> Result<(), Error> {
        let receiving = snapshot_transfer::receive(&self.inbox, frames.incoming, frames.outgoing);
        let received = Handle::current().block_on(receiving)?;
        self.member.raft.install(raft::Received {
            message: received.message,
            index: received.index,
            term: received.term,
            conf: received.meta.conf(),
            path: received.path,
        });
        Ok(())
    }

    fn renew(&self, ids: Vec<i64>) -> BoxFuture<'_, Result<LeaseRenewResponse, Status>> {
        async move {
            let ttls = self.member.renew_all_here(&ids).await?;
            let term = self.member.raft.link().term();
            Ok(LeaseRenewResponse { ttls, term })
        }
        .boxed()
    }

    fn time_to_live(
        &self,
        request: pb::LeaseTimeToLiveRequest,
    ) -> BoxFuture<'_, Result<pb::LeaseTimeToLiveResponse, Status>> {
        async move { self.member.time_to_live_here(&request).await }.boxed()
    }

    fn promote(
        &self,
        request: pb::MemberPromoteRequest,
    ) -> BoxFuture<'_, Result<pb::MemberPromoteResponse, Status>> {
        async move {
            let members = self.member.promote_here(request.id).await?;
            Ok(pb::MemberPromoteResponse {
                members,
                ..Default::default()
            })
        }
        .boxed()
    }

    fn hash_kv(
        &self,
        request: pb::HashKvRequest,
    ) -> BoxFuture<'_, Result<pb::HashKvResponse, Status>> {
        async move {
            if !self.is_hashing.load(Ordering::Acquire) {
                let why = "member has not finished its initial corruption check";
                return Err(Status::failed_precondition(why));
            }
            // An empty stand-in for the state would raise the CORRUPT alarm.
            if let Some(cause) = self.member.raft.link().damage.cause() {
                return Err(Status::failed_precondition(cause));
            }
            let hash = self.member.hash_kv(request.revision).await?;
            Ok(pb::HashKvResponse {
                header: self.member.header_now(),
                hash: hash.hash,
                compact_revision: hash.compact_revision,
                hash_revision: hash.hash_revision,
            })
        }
        .boxed()
    }

    fn members(&self) -> Result<MembersResponse, Status> {
        let state = self.member.state.read();
        Ok(MembersResponse {
            cluster_id: self.member.identity.cluster_id,
            member_id: self.member.identity.member_id,
            members: state.members.iter().map(pb::Member::from).collect(),
            removed: state.members.removed().collect(),
            founders: self.member.identity.members.clone(),
        })
    }

    fn cluster_version(&self) -> Option<String> {
        Some(self.member.state.read().versions.cluster.to_string())
    }
}

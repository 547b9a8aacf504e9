//! The [`Others`] trait, through which the gRPC services query peers and forward requests to them.

use std::time::Instant;

use futures::FutureExt;
use futures::future::BoxFuture;
use proto::etcdserverpb as pb;
use tonic::Status;

use super::status;
use crate::metrics::Latency;
use crate::peer::Peers;

/// The peer operations that the services need.
pub trait Others: Send + Sync {
    /// Since when a member has been connected without a break; `None` if it is not.
    fn active_since(&self, id: u64) -> Option<Instant>;

    /// Forwards a learner's promotion to the leader, which alone knows its progress. Returns the members, or the
    /// leader's error.
    fn promote(&self, leader: u64, id: u64) -> BoxFuture<'_, Result<Vec<pb::Member>, Status>>;

    /// Forwards renewals to the leader. Returns the TTLs, with 0 for a lease that does not exist.
    fn renew_all(&self, leader: u64, ids: Vec<i64>) -> BoxFuture<'_, Result<Vec<i64>, Status>>;

    /// Requests a lease's remaining TTL from the leader.
    fn time_to_live(
        &self,
        leader: u64,
        request: pb::LeaseTimeToLiveRequest,
    ) -> BoxFuture<'_, Result<pb::LeaseTimeToLiveResponse, Status>>;

    /// Returns a peer's latency and dropped message count; `None` for an unknown peer.
    fn exchanged(&self, id: u64) -> Option<(Latency, u64)>;

    /// Requests a peer's KV hash at a revision.
    fn hash_kv(&self, id: u64, revision: i64) -> BoxFuture<'_, Result<pb::HashKvResponse, Status>>;
}

impl Others for Peers {
    fn active_since(&self, id: u64) -> Option<Instant> {
        Peers::active_since(self, id)
    }

    fn promote(&self, leader: u64, id: u64) -> BoxFuture<'_, Result<Vec<pb::Member>, Status>> {
        let client = self.client(leader);
        async move {
            let mut client = client.ok_or_else(status::no_leader)?;
            let reply = client.promote(pb::MemberPromoteRequest { id }).await?;
            Ok(reply.into_inner().members)
        }
        .boxed()
    }

    fn renew_all(&self, leader: u64, ids: Vec<i64>) -> BoxFuture<'_, Result<Vec<i64>, Status>> {
        Peers::renew_all(self, leader, ids).boxed()
    }

    fn time_to_live(
        &self,
        leader: u64,
        request: pb::LeaseTimeToLiveRequest,
    ) -> BoxFuture<'_, Result<pb::LeaseTimeToLiveResponse, Status>> {
        let client = self.client(leader);
        async move {
            let mut client = client.ok_or_else(status::no_leader)?;
            Ok(client.lease_time_to_live(request).await?.into_inner())
        }
        .boxed()
    }

    fn exchanged(&self, id: u64) -> Option<(Latency, u64)> {
        Peers::exchanged(self, id)
    }

    fn hash_kv(&self, id: u64, revision: i64) -> BoxFuture<'_, Result<pb::HashKvResponse, Status>> {
        let client = self.client(id);
        async move {
            let not_connected = || Status::unavailable("peer is not connected");
            let mut client = client.ok_or_else(not_connected)?;
            Ok(client
                .hash_kv(pb::HashKvRequest { revision })
                .await?
                .into_inner())
        }
        .boxed()
    }
}

//! Lease renewal and time-to-live queries. Only the leader tracks deadlines, so followers forward these to it.

use proto::etcdserverpb as pb;
use tonic::Status;

use super::credentials::Credentials;
use super::{Member, status};
use crate::apply::permit;
use crate::lease::RenewError;

impl Member {
    /// Cuts `ids` before the first lease with a key that the caller may not write.
    ///
    /// # Errors
    /// Why that lease may not be renewed.
    pub(super) async fn retain_renewable(
        &self,
        by: &Credentials,
        ids: &mut Vec<i64>,
    ) -> Result<(), Status> {
        if !self.tokens.is_enabled() {
            return Ok(());
        }
        let requested = std::mem::take(ids);
        let caller = self.require_user(by).await?;
        for id in requested {
            permit::may_write_keys(&self.state.read(), &caller, id)?;
            ids.push(id);
        }
        Ok(())
    }

    /// Renews leases at the leader and returns their TTLs, 0 for a lease that does not exist.
    pub(super) async fn renew(&self, ids: &[i64]) -> Result<Vec<i64>, Status> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        self.on_leader(
            || self.renew_all_here(ids),
            |leader| self.others.renew_all(leader, ids.to_vec()),
        )
        .await
    }

    /// Returns a lease's remaining TTL, forwarding to the leader if needed.
    pub(super) async fn time_to_live(
        &self,
        request: &pb::LeaseTimeToLiveRequest,
    ) -> Result<pb::LeaseTimeToLiveResponse, Status> {
        self.on_leader(
            || self.time_to_live_here(request),
            |leader| self.others.time_to_live(leader, *request),
        )
        .await
    }

    /// Renews leases with one quorum round, if this member leads.
    pub(crate) async fn renew_all_here(&self, ids: &[i64]) -> Result<Vec<i64>, Status> {
        if self.raft.link().is_leader() {
            self.leases.extend(ids);
        }
        let term = self.lead().await?;
        let ttls = match self.leases.renew_all(ids, &self.proposer).await {
            Ok(ttls) => ttls,
            Err(RenewError::Propose(error)) => return Err(error.into()),
            Err(RenewError::LeaderChanged) => return Err(status::not_leader()),
            Err(RenewError::NotFound) => return Err(status::lease_not_found()),
        };
        // Another leader may have taken over while checkpoints were cleared.
        self.still_leads(term)?;
        Ok(ttls)
    }

    /// Returns a lease's remaining TTL, if this member is the leader.
    ///
    /// # Errors
    /// This member is not the leader, or cannot confirm it.
    pub(crate) async fn time_to_live_here(
        &self,
        request: &pb::LeaseTimeToLiveRequest,
    ) -> Result<pb::LeaseTimeToLiveResponse, Status> {
        self.lead().await?;
        let state = self.state.read();
        let header = self.header(state.store.revision());
        let lease = state.leases.get(request.id);
        let left = self.leases.seconds_left(request.id);
        let Some((lease, left)) = lease.zip(left) else {
            return Ok(pb::LeaseTimeToLiveResponse {
                header,
                id: request.id,
                ttl: -1,
                ..Default::default()
            });
        };
        let keys = match request.keys {
            true => lease.keys().cloned().collect(),
            false => Vec::new(),
        };
        Ok(pb::LeaseTimeToLiveResponse {
            header,
            id: request.id,
            ttl: left,
            granted_ttl: lease.ttl,
            keys,
        })
    }

    /// Confirms that this member is the leader and tracks all leases. Returns the term.
    async fn lead(&self) -> Result<u64, Status> {
        let term = self.raft.link().term();
        if !self.raft.link().is_leader() {
            return Err(status::not_leader());
        }
        // Needs a quorum, since a partitioned leader must not renew leases.
        self.linearizable().await?;
        self.still_leads(term)?;
        self.leases.take_over(&self.state, term);
        Ok(term)
    }

    fn still_leads(&self, term: u64) -> Result<(), Status> {
        let link = self.raft.link();
        match link.is_leader() && link.term() == term {
            true => Ok(()),
            false => Err(status::not_leader()),
        }
    }
}

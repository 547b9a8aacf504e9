//! The one request that the closed target of a live migration serves differently: granting a lease that exists sets its
//! remaining TTL, for which etcd's API has no call.

use proto::etcdserverpb as pb;
use tonic::Status;

use super::credentials::Credentials;
use super::{Member, status};
use crate::apply::Reply;
use crate::command::{Command, LeaseCheckpoint, LeaseLeft};

impl Member {
    /// Sets the remaining TTL of a lease. Returns `None` if the request is an ordinary grant.
    pub(super) async fn import_remaining_ttl(
        &self,
        by: &Credentials,
        request: &pb::LeaseGrantRequest,
    ) -> Result<Option<pb::LeaseGrantResponse>, Status> {
        if !self.tokens.is_enabled() || !self.state.read().auth.is_migration_target() {
            return Ok(None);
        }
        self.linearizable().await?;
        let lease = {
            let state = self.state.read();
            if !state.auth.is_migration_target() {
                return Ok(None);
            }
            let lease = state.leases.get(request.id);
            lease.map(|lease| (lease.granted, lease.ttl))
        };
        self.require_root(by).await?;
        let Some((granted, ttl)) = lease else {
            return Ok(None);
        };
        let left = LeaseLeft {
            id: request.id,
            granted,
            seconds: request.ttl.min(ttl).max(1),
        };
        let checkpoint = LeaseCheckpoint {
            term: self.raft.link().term(),
            leases: vec![left],
        };
        match self
            .propose(by, Command::LeaseCheckpoint(checkpoint))
            .await?
        {
            Reply::Fenced => Err(status::leader_changed()),
            _ => Ok(Some(pb::LeaseGrantResponse {
                header: self.header_now(),
                id: request.id,
                ttl,
                error: String::new(),
            })),
        }
    }
}

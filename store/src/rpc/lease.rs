//! The Lease gRPC service: LeaseGrant, LeaseRevoke, LeaseKeepAlive, LeaseTimeToLive and LeaseLeases.

use std::sync::Arc;

use proto::etcdserverpb as pb;
use tonic::{Request, Response, Status, Streaming};

use super::credentials::Credentials;
use super::inline_stream::InlineStream;
use super::leaderless::Guarded;
use super::{Member, keep_alive, mismatched};
use crate::apply::{Reply, permit};
use crate::command::Command;

pub(super) struct Service(pub(super) Arc<Member>);

#[tonic::async_trait]
impl pb::lease_server::Lease for Service {
    async fn lease_grant(
        &self,
        request: Request<pb::LeaseGrantRequest>,
    ) -> Result<Response<pb::LeaseGrantResponse>, Status> {
        let by = self.0.credentials(&request);
        let mut response = self.0.grant(&by, request.into_inner()).await?;
        response.header = self.0.complete(response.header);
        Ok(Response::new(response))
    }

    async fn lease_revoke(
        &self,
        request: Request<pb::LeaseRevokeRequest>,
    ) -> Result<Response<pb::LeaseRevokeResponse>, Status> {
        let by = self.0.credentials(&request);
        self.0.require_user(&by).await?;
        let command = Command::LeaseRevoke(request.into_inner());
        match self.0.propose(&by, command).await? {
            Reply::LeaseRevoke(mut response) => {
                response.header = self.0.complete(response.header);
                Ok(Response::new(response))
            }
            other => mismatched(&other),
        }
    }

    type LeaseKeepAliveStream = Guarded<InlineStream<pb::LeaseKeepAliveResponse>>;

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<pb::LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let by = self.0.lasting_credentials(&request);
        let member = self.0.clone();
        let (metadata, _, requests) = request.into_parts();
        let responses = InlineStream::new(|outbox| async move {
            keep_alive::serve(&member, &by, requests, outbox).await;
        });
        Ok(Response::new(self.0.guard(&metadata, responses)))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<pb::LeaseTimeToLiveRequest>,
    ) -> Result<Response<pb::LeaseTimeToLiveResponse>, Status> {
        let by = self.0.credentials(&request);
        let request = request.into_inner();
        let caller = self.0.require_user(&by).await?;
        if request.keys {
            permit::may_read_keys(&self.0.state.read(), &caller, request.id)?;
        }
        let mut response = self.0.time_to_live(&request).await?;
        if request.keys {
            self.0.state.read().auth.is_current(&caller)?;
        }
        response.header = self.0.header_now();
        Ok(Response::new(response))
    }

    async fn lease_leases(
        &self,
        request: Request<pb::LeaseLeasesRequest>,
    ) -> Result<Response<pb::LeaseLeasesResponse>, Status> {
        let by = self.0.credentials(&request);
        let caller = self.0.require_user(&by).await?;
        let leases = self.0.leases.by_expiry();
        if self.0.tokens.is_enabled() {
            for id in &leases {
                permit::may_read_keys(&self.0.state.read(), &caller, *id)?;
                tokio::task::consume_budget().await;
            }
        }
        let leases = leases
            .into_iter()
            .map(|id| pb::LeaseStatus { id })
            .collect();
        Ok(Response::new(pb::LeaseLeasesResponse {
            header: self.0.header_now(),
            leases,
        }))
    }
}

impl Member {
    /// Grants a lease, choosing an ID if none is given and enforcing the minimum TTL.
    pub(super) async fn grant(
        &self,
        by: &Credentials,
        mut request: pb::LeaseGrantRequest,
    ) -> Result<pb::LeaseGrantResponse, Status> {
        self.require_user(by).await?;
        if let Some(response) = self.import_remaining_ttl(by, &request).await? {
            return Ok(response);
        }
        while request.id == 0 {
            // A positive number, as clients expect of IDs that they did not choose.
            request.id = (rand_u64() >> 1) as i64;
        }
        request.ttl = request.ttl.max(self.limits.lease_ttl_min);
        match self.propose(by, Command::LeaseGrant(request)).await? {
            Reply::LeaseGrant(response) => Ok(response),
            other => mismatched(&other),
        }
    }
}

fn rand_u64() -> u64 {
    getrandom::u64().unwrap_or_else(|error| panic!("failed to get random bytes: {error}"))
}

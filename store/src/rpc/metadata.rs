//! gRPC interceptor that checks the `hasleader` and `client-api-version` metadata, and rejects RPCs that a learner does
//! not serve.

use std::sync::Arc;

use tonic::service::Interceptor;
use tonic::{Request, Status};

use super::{Member, leaderless, status};

/// How a service treats calls made to a learner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Learners {
    /// Learners reject every call of the service.
    Rejected,
    /// Each handler decides for itself.
    PerCall,
}

/// Interceptor that checks each call's metadata.
#[derive(Clone)]
pub(super) struct Check {
    member: Arc<Member>,
    learners: Learners,
}

impl Check {
    pub(super) fn new(member: Arc<Member>, learners: Learners) -> Self {
        Self { member, learners }
    }
}

impl Interceptor for Check {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        if self.learners == Learners::Rejected {
            self.member.reject_on_learner()?;
        }
        let metadata = request.metadata();
        if let Some(version) = metadata.get("client-api-version")
            && version.to_str().is_err()
        {
            return Err(status::invalid_client_api_version());
        }
        if leaderless::requires_leader(metadata) && self.member.raft.link().leader() == 0 {
            return Err(status::no_leader());
        }
        Ok(request)
    }
}

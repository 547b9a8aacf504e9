//! Endpoint auto-sync (`--endpoints-auto-sync-interval`): refreshes the endpoints from the member list.

use std::sync::Arc;
use std::time::Duration;

use proto::etcdserverpb as pb;
use store::logging::Json;
use tokio::time::{MissedTickBehavior, interval};

use super::super::caller::Caller;
use super::{Repeat, Upstream};

/// Refreshes the endpoints periodically, forever.
pub(crate) async fn sync(upstream: Arc<Upstream>, period: Duration) {
    let anonymous = Caller::default();
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let request = pb::MemberListRequest { linearizable: true };
        let path = "/etcdserverpb.Cluster/MemberList";
        let call =
            upstream.unary::<_, pb::MemberListResponse>(&anonymous, path, request, Repeat::Safe);
        match call.await {
            Ok(reply) => adopt(&upstream, reply.into_inner().members),
            Err(error) => tracing::info!(%error, "Auto sync endpoints failed."),
        }
    }
}

/// Members that have not started, and learners, serve no clients.
fn adopt(upstream: &Upstream, members: Vec<pb::Member>) {
    let serving = members
        .into_iter()
        .filter(|member| !member.name.is_empty() && !member.is_learner);
    let mut endpoints: Vec<String> = serving.flat_map(|member| member.client_ur_ls).collect();
    endpoints.sort();
    let mut before = upstream.endpoints();
    before.sort();
    if endpoints.is_empty() || endpoints == before {
        return;
    }
    tracing::info!(endpoints = ?Json(&endpoints), "cluster endpoints changed");
    upstream.set(&endpoints);
}

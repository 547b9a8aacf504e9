//! Requests to single members: leadership, membership and health.

use std::time::Duration;

use harness::{Cluster, wait_for_async};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// How long one request may take.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

async fn connect(cluster: &Cluster, member: usize) -> Result<Channel, Status> {
    let endpoint = Channel::from_shared(cluster.client_url(member)).expect("the URL is one");
    let endpoint = endpoint
        .connect_timeout(REQUEST_TIMEOUT)
        .timeout(REQUEST_TIMEOUT);
    let connected = endpoint.connect().await;
    connected.map_err(|error| Status::unavailable(error.to_string()))
}

/// A member's Status response.
pub(crate) async fn status(cluster: &Cluster, member: usize) -> Result<pb::StatusResponse, Status> {
    let mut client = MaintenanceClient::new(connect(cluster, member).await?);
    let reply = client.status(pb::StatusRequest::default()).await?;
    Ok(reply.into_inner())
}

/// A member's id.
pub(crate) async fn id(cluster: &Cluster, member: usize) -> u64 {
    let status = eventually("a status", async || status(cluster, member).await.ok()).await;
    status.header.unwrap().member_id
}

/// Waits until one of `members` is leader in the highest term that any of them knows, and returns its index.
pub(crate) async fn leader(cluster: &Cluster, members: &[usize]) -> usize {
    eventually("a leader", async || {
        let mut newest = (0, None);
        for member in members {
            let Ok(status) = status(cluster, *member).await else {
                continue;
            };
            let leads = status.leader != 0 && Some(status.leader) == own_id(&status);
            if status.raft_term > newest.0 || status.raft_term == newest.0 && leads {
                newest = (status.raft_term, leads.then_some(*member));
            }
        }
        newest.1
    })
    .await
}

fn own_id(status: &pb::StatusResponse) -> Option<u64> {
    Some(status.header.as_ref()?.member_id)
}

/// Waits until each of `members` serves a linearizable read.
pub(crate) async fn healthy(cluster: &Cluster, members: &[usize]) {
    for member in members {
        let what = format!("member {member} to respond");
        eventually(&what, async || read(cluster, *member).await.ok()).await;
    }
}

/// A linearizable read of one member.
async fn read(cluster: &Cluster, member: usize) -> Result<(), Status> {
    let mut client = KvClient::new(connect(cluster, member).await?);
    let request = pb::RangeRequest {
        key: "health".into(),
        ..Default::default()
    };
    client.range(request).await?;
    Ok(())
}

/// Transfers leadership. Losing it meanwhile is not a failure.
pub(crate) async fn move_leader(cluster: &Cluster, from: usize, to: usize) -> Result<(), Status> {
    let target_id = id(cluster, to).await;
    let mut client = MaintenanceClient::new(connect(cluster, from).await?);
    client
        .move_leader(pb::MoveLeaderRequest { target_id })
        .await?;
    Ok(())
}

/// Replaces a dead member with an empty one at the same address, by requests to `other`.
pub(crate) async fn replace(cluster: &Cluster, member: usize, dead: u64, other: usize) {
    // Retry on rejection, for example because the cluster was unhealthy a moment ago.
    eventually("the dead member to be removed", async || {
        let mut client = ClusterClient::new(connect(cluster, other).await.ok()?);
        let request = pb::MemberRemoveRequest { id: dead };
        match client.member_remove(request).await {
            Ok(_) => Some(()),
            Err(status) => (status.code() == Code::NotFound).then_some(()),
        }
    })
    .await;
    let url = cluster.peer_url(member).to_owned();
    eventually("the new member to be added", async || {
        let mut client = ClusterClient::new(connect(cluster, other).await.ok()?);
        let request = pb::MemberAddRequest {
            peer_ur_ls: vec![url.clone()],
            is_learner: false,
        };
        match client.member_add(request).await {
            Ok(_) => Some(()),
            // An earlier attempt that seemed to fail was applied.
            Err(status) => status
                .message()
                .contains("URLs already exists")
                .then_some(()),
        }
    })
    .await;
}

/// Retries until `attempt` returns a value.
///
/// # Panics
/// There is none within the deadline.
pub(crate) async fn eventually<T: std::fmt::Debug>(
    what: &str,
    attempt: impl AsyncFnMut() -> Option<T>,
) -> T {
    let found = wait_for_async(what, attempt, Option::is_some).await;
    found.unwrap()
}

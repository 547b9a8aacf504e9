//! Leases that are kept alive through all members, a share through each.
//!
//! A share is renewed in rounds. When its member is down, the next member takes the round.

use std::time::Duration;

use harness::DEADLINE;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::lease_client::LeaseClient;
use tokio::task::JoinSet;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::client;

/// Leases for each member.
const SHARE: i64 = 100;
/// Renewals on one stream. Release a2a9516 spends a quorum round on each, in series, which is slow on a busy machine.
const PER_STREAM: usize = 5;
/// In seconds, with a margin for a slow machine. A new leader extends all leases anyway, so it is the rounds that show
/// whether renewals work.
const TTL: i64 = 60;
/// The pause between two rounds.
const INTERVAL: Duration = Duration::from_secs(1);
/// How long a round waits for its next response.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The leases and the tasks that renew them. Dropping it ends the renewals.
pub(super) struct Leases {
    members: Vec<Channel>,
    tasks: JoinSet<()>,
}

impl Leases {
    /// Grants the leases and starts to renew them.
    pub(super) async fn start(members: Vec<Channel>) -> Leases {
        let mut grants = JoinSet::new();
        for (member, channel) in members.iter().enumerate() {
            for id in share(member) {
                grants.spawn(grant(channel.clone(), id));
            }
        }
        grants.join_all().await;
        let tasks = (0..members.len()).map(|member| keep_alive(members.clone(), member));
        let tasks = tasks.collect();
        Leases { members, tasks }
    }

    /// Renews every share through its own member, and checks that no earlier round has found a lease missing.
    pub(super) async fn assert_renewed(&mut self) {
        client::eventually("renewals through every member", async || {
            let members = self.members.iter().cloned().enumerate();
            let rounds =
                members.map(|(member, channel)| async move { renew(&channel, member).await });
            let results = rounds.collect::<JoinSet<_>>().join_all().await;
            results.iter().all(Result::is_ok).then_some(())
        })
        .await;
        let ended = self.tasks.try_join_next();
        assert!(ended.is_none(), "the renewals have ended: {ended:?}");
    }

    /// Checks that every member has every lease, and can report its remaining TTL.
    pub(super) async fn assert_present(&self) {
        for (member, channel) in self.members.iter().enumerate() {
            let mut lease = LeaseClient::new(channel.clone());
            let list = client::eventually("the list of leases", async || {
                lease.lease_leases(pb::LeaseLeasesRequest {}).await.ok()
            });
            let list = list.await.into_inner().leases;
            let mut lost: Vec<i64> = (0..self.members.len()).flat_map(share).collect();
            lost.retain(|id| list.iter().all(|lease| lease.id != *id));
            assert!(lost.is_empty(), "member {member} lacks the leases {lost:?}");

            let request = pb::LeaseTimeToLiveRequest { id: 1, keys: false };
            let left = client::eventually("a lease's time to live", async || {
                lease.lease_time_to_live(request).await.ok()
            });
            let left = left.await.into_inner();
            assert!(left.ttl >= 0 && left.granted_ttl == TTL, "{left:?}");
        }
    }
}

/// The IDs of a member's leases.
fn share(member: usize) -> std::ops::RangeInclusive<i64> {
    let before = i64::try_from(member).unwrap() * SHARE;
    before + 1..=before + SHARE
}

async fn grant(channel: Channel, id: i64) {
    let mut lease = LeaseClient::new(channel);
    let deadline = tokio::time::Instant::now() + DEADLINE;
    while let Err(status) = lease
        .lease_grant(pb::LeaseGrantRequest { id, ttl: TTL })
        .await
    {
        // An attempt that seemed to fail was applied.
        if status.code() == Code::FailedPrecondition && status.message().contains("exists") {
            return;
        }
        assert!(tokio::time::Instant::now() < deadline, "{status}");
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn keep_alive(members: Vec<Channel>, member: usize) {
    loop {
        if renew(&members[member], member).await.is_err() {
            // If this fails too, the next round repeats it.
            drop(renew(&members[(member + 1) % members.len()], member).await);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Renews the share of `owner` through `channel`.
async fn renew(channel: &Channel, owner: usize) -> Result<(), Status> {
    let ids: Vec<i64> = share(owner).collect();
    let streams = ids.chunks(PER_STREAM);
    let streams = streams.map(|ids| renew_on_one_stream(channel.clone(), ids.to_vec()));
    let results = streams.collect::<JoinSet<_>>().join_all().await;
    results.into_iter().collect()
}

/// # Panics
/// A lease is reported as expired, or a response is for another lease.
async fn renew_on_one_stream(channel: Channel, ids: Vec<i64>) -> Result<(), Status> {
    let requests = ids.clone().into_iter();
    let requests = tokio_stream::iter(requests.map(|id| pb::LeaseKeepAliveRequest { id }));
    let mut lease = LeaseClient::new(channel);
    let mut responses = in_time(lease.lease_keep_alive(requests))
        .await?
        .into_inner();
    for id in ids {
        let response = in_time(responses.message()).await?;
        let response = response.ok_or_else(|| Status::unavailable("the stream ended early"))?;
        assert_eq!((response.id, response.ttl), (id, TTL), "lease ID and TTL");
    }
    Ok(())
}

async fn in_time<T>(response: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let response = tokio::time::timeout(TIMEOUT, response).await;
    response.map_err(|_| Status::deadline_exceeded("no response"))?
}

//! Keeps a server's entry in the store's member list correct: its peer URL, and its promotion from learner to voter.
//!
//! Neither can always go through the server's own member: a learner refuses the requests, and a member whose address
//! has changed hears from no leader. They then go to the other servers, whose URLs the data directory records.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use apiserver::storage::Route;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::{self as pb};
use tokio::time::{Instant, sleep};

use super::members;
use crate::admin;
use crate::data_dir::membership::{Membership, Peer};

const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// How long a start may wait for a leader before the other servers are contacted, and the interval after that.
const LEADER_WAIT: Duration = Duration::from_secs(1);
/// The interval of warnings while a start is held up.
const WARNING_INTERVAL: Duration = Duration::from_secs(15);
/// How often the record of the other servers is compared with the member list.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

/// Whether a learner has caught up far enough to request its promotion.
#[derive(Clone, Copy, PartialEq)]
enum Promote {
    Yes,
    No,
}

/// Runs while the local member waits for a leader.
pub(crate) async fn while_leaderless(data_dir: &Path, peer: &Peer) -> Infallible {
    let mut warned = Instant::now();
    loop {
        sleep(LEADER_WAIT).await;
        // The usual cause of a failure is that the others are starting, too.
        let _ = at_others(data_dir, peer, Promote::No).await;
        if warned.elapsed() >= WARNING_INTERVAL {
            warned = Instant::now();
            tracing::warn!(
                others = peer.others.join(","),
                "waiting for a majority of the servers; if they are lost for good, stop this one and run \
                 `pintle server recover`"
            );
        }
    }
}

/// Returns once the local member is a voter with the right peer URL.
pub(crate) async fn ensure(data_dir: &Path, peer: &Peer, local: Route) {
    let mut warned = Instant::now();
    while let Err(error) = at(local.clone(), peer, None, Promote::Yes).await {
        let error = at_others(data_dir, peer, Promote::Yes)
            .await
            .err()
            .unwrap_or(error);
        if warned.elapsed() >= WARNING_INTERVAL {
            warned = Instant::now();
            tracing::warn!(
                error = format!("{error:#}"),
                "failed to become a voting member, retrying"
            );
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// Keeps the data directory's record of this member's ID and of the other servers up to date.
pub(crate) async fn record_members(data_dir: &Path, local: Route) -> Infallible {
    let failures = reconcile::FailureLog::default();
    loop {
        if let Ok(list) = members::read(local.clone()).await {
            let recorded = record(data_dir, &list);
            failures.track(
                "record the servers in",
                data_dir.display().to_string(),
                &recorded,
            );
        }
        sleep(REFRESH_INTERVAL).await;
    }
}

/// The store URLs of all members but one.
pub(super) fn others(members: &[pb::Member], own: u64) -> Vec<String> {
    let others = members.iter().filter(|member| member.id != own);
    others
        .flat_map(|member| member.client_ur_ls.clone())
        .collect()
}

fn record(data_dir: &Path, list: &pb::MemberListResponse) -> anyhow::Result<()> {
    let own = responder(list)?;
    Membership::update(data_dir, |membership| {
        if let Some(peer) = &mut membership.peer {
            (peer.id, peer.others) = (Some(own), others(&list.members, own));
        }
    })
}

async fn at_others(data_dir: &Path, peer: &Peer, promote: Promote) -> anyhow::Result<()> {
    // By its name, a removed server would take over the entry of its replacement.
    let Some(id) = peer.id else { return Ok(()) };
    let mut result = Ok(());
    for url in &peer.others {
        let route = admin::store_at(data_dir, std::slice::from_ref(url))?;
        result = at(route, peer, Some(id), promote).await;
        if result.is_ok() {
            break;
        }
    }
    result
}

/// Corrects the entry of member `id`, by default the one behind `route`.
async fn at(route: Route, peer: &Peer, id: Option<u64>, promote: Promote) -> anyhow::Result<()> {
    let list = members::read(route.clone()).await?;
    let id = id.map_or_else(|| responder(&list), Ok)?;
    let own = list.members.iter().find(|member| member.id == id);
    let own = own.context("this server is not a member of the cluster")?;
    let mut client = ClusterClient::new(route);
    let peer_ur_ls = vec![peer.url()];
    if own.peer_ur_ls != peer_ur_ls {
        members::change(client.member_update(pb::MemberUpdateRequest { id, peer_ur_ls })).await?;
    }
    if own.is_learner && promote == Promote::Yes {
        members::change(client.member_promote(pb::MemberPromoteRequest { id })).await?;
    }
    Ok(())
}

/// The ID of the member that sent a response.
pub(super) fn responder(list: &pb::MemberListResponse) -> anyhow::Result<u64> {
    let header = list.header.as_ref();
    Ok(header
        .context("the store's response has no header")?
        .member_id)
}

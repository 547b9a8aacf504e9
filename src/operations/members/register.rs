//! Keeps a server's entry in the store's member list correct: its peer URL, and its promotion from learner to voter.
//!
//! Neither can always go through the server's own member: a learner refuses the requests, and a member whose address
//! has changed is cut off from the leader. They then go to the other servers, whose URLs the data directory records.
//!
//! No two members may have the same URL. A server that has got the address of another one first gives that one a
//! placeholder, which it replaces itself as soon as it runs.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use apiserver::storage::Route;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::{self as pb};
use tokio::time::{Instant, sleep};

use crate::clients::store::store_at;
use crate::operations::admin::{self, Obstacle};
use crate::operations::members;
use crate::state::data_dir::HERE;
use crate::state::data_dir::membership::{Membership, Peer};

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
        // The usual cause of a failure is that the others are starting, too.
        attempt_at_others(data_dir, peer, &mut warned).await;
    }
}

/// Returns once another server lists this one with the right peer URL.
pub(crate) async fn at_any_other(data_dir: &Path, peer: &Peer) {
    let mut warned = Instant::now();
    while !attempt_at_others(data_dir, peer, &mut warned).await {}
}

async fn attempt_at_others(data_dir: &Path, peer: &Peer, warned: &mut Instant) -> bool {
    if warned.elapsed() >= WARNING_INTERVAL {
        warn_of_wait(data_dir, peer).await;
        *warned = Instant::now();
    }
    sleep(LEADER_WAIT).await;
    at_others(data_dir, peer, Promote::No).await.is_ok()
}

/// A recovery is advised only if no other server shows signs of life.
async fn warn_of_wait(data_dir: &Path, peer: &Peer) {
    let others = peer.others.join(",");
    match admin::other_server_in_the_way(data_dir).await {
        Some(Obstacle::Unverified { url, cause }) => tracing::warn!(
            url,
            cause,
            "failed to connect to a running server; check this machine's clock and certificates"
        ),
        Some(Obstacle::HasLeader(_)) => tracing::warn!(
            others,
            "the other servers have a leader, which does not reach this one; allow the peer port between them"
        ),
        None => tracing::warn!(
            others,
            "waiting for a majority of the servers; if they are lost for good, or all servers have new addresses, \
             stop this one and run `pintle server recover{HERE}`"
        ),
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

/// Keeps the data directory's record of this member's ID and of the other servers up to date, and replaces a
/// placeholder that this member has been given late.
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
            if let Some(peer) = displaced(data_dir, &list) {
                let corrected = at(local.clone(), &peer, None, Promote::No).await;
                failures.track("update the peer URL of", peer.name, &corrected);
            }
        }
        sleep(REFRESH_INTERVAL).await;
    }
}

/// The store URLs of all members but one.
pub(crate) fn others(members: &[pb::Member], own: u64) -> Vec<String> {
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

/// This server, if the list has it under its placeholder.
fn displaced(data_dir: &Path, list: &pb::MemberListResponse) -> Option<Peer> {
    let id = responder(list).ok()?;
    let mut members = list.members.iter();
    members.find(|it| it.id == id && it.peer_ur_ls == [placeholder(id)])?;
    Membership::read(data_dir).ok()?.peer
}

/// A URL of this member alone, at which dialling fails at once.
fn placeholder(id: u64) -> String {
    let [.., a, b, c] = id.to_be_bytes();
    format!("https://127.{a}.{b}.{c}:0")
}

async fn at_others(data_dir: &Path, peer: &Peer, promote: Promote) -> anyhow::Result<()> {
    // By its name, a removed server would take over the entry of its replacement.
    let Some(id) = peer.id else { return Ok(()) };
    let mut result = Ok(());
    for url in &peer.others {
        let route = store_at(data_dir, std::slice::from_ref(url))?;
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
        let mut others = list.members.iter().filter(|member| member.id != id);
        if let Some(former) = others.find(|member| member.peer_ur_ls.contains(&peer.url())) {
            let request = pb::MemberUpdateRequest {
                id: former.id,
                peer_ur_ls: vec![placeholder(former.id)],
            };
            members::change(client.member_update(request)).await?;
        }
        members::change(client.member_update(pb::MemberUpdateRequest { id, peer_ur_ls })).await?;
    }
    if own.is_learner && promote == Promote::Yes {
        members::change(client.member_promote(pb::MemberPromoteRequest { id })).await?;
    }
    Ok(())
}

/// The ID of the member that sent a response.
pub(crate) fn responder(list: &pb::MemberListResponse) -> anyhow::Result<u64> {
    let header = list.header.as_ref();
    Ok(header
        .context("the store's response has no header")?
        .member_id)
}

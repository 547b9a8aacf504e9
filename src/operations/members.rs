//! The store's members as the cluster's servers: requests with timeouts, and each server's state.

mod last_index;
pub(crate) mod register;

use std::future::Future;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::bail;
use apiserver::storage::Route;
use futures::future::{join_all, select_ok};
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::{self as pb};
use serde::Serialize;
use store::config::Url;
use store::peer::Dialer;
use tonic::{Response, Status};

use crate::clients::store::{READ_TIMEOUT, store_at, store_status};
use crate::host::table;
use crate::operations::admin::Admin;
use crate::state::data_dir::lock::Lock;
use crate::state::data_dir::membership::{Membership, Peer};

/// For membership changes; longer than the store's own timeout.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

/// What a server does in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Role {
    Leader,
    Follower,
    /// It is catching up, or has not started, and has no vote.
    Learner,
    /// It runs, and knows no leader.
    Candidate,
    Unreachable,
}

/// One server, as listings show it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ServerState {
    /// Empty until the member has started.
    pub(crate) name: String,
    /// The member ID in hexadecimal, as etcdctl shows it.
    pub(crate) id: String,
    pub(crate) role: Role,
    store_url: Option<String>,
    raft_index: Option<u64>,
    store_bytes: Option<i64>,
    /// The member's alarms and other errors.
    pub(crate) errors: Vec<String>,
}

/// The members, as the member behind `route` knows them.
pub(crate) async fn read(route: Route) -> Result<pb::MemberListResponse, Status> {
    let request = pb::MemberListRequest::default();
    within(READ_TIMEOUT, ClusterClient::new(route).member_list(request)).await
}

/// Waits for the response to a membership change.
pub(crate) async fn change<T>(
    request: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Status> {
    within(CHANGE_TIMEOUT, request).await
}

/// Removes a member.
pub(crate) async fn remove(route: Route, id: u64) -> Result<(), Status> {
    let request = pb::MemberRemoveRequest { id };
    change(ClusterClient::new(route).member_remove(request)).await?;
    Ok(())
}

/// A member's name, or its ID if it has never started.
pub(crate) fn label(member: &pb::Member) -> String {
    match member.name.as_str() {
        "" => format!("{:x}", member.id),
        name => name.to_owned(),
    }
}

/// The cluster's servers, sorted by name. With several, neither a quorum nor a running store is needed.
pub(crate) async fn list(admin: &Admin) -> anyhow::Result<Vec<ServerState>> {
    let (data_dir, store) = (&admin.data_dir, admin.store()?);
    let membership = Membership::read(data_dir)?;
    let members = match (read(store).await, &membership.peer) {
        (Ok(response), _) => response.members,
        (Err(status), None) => bail!(
            "failed to reach the store ({}): the server is stopped",
            status.message()
        ),
        (Err(_), Some(peer)) => match read_elsewhere(data_dir, peer).await {
            Some(members) => members,
            None => read_without_quorum(data_dir, peer, membership.store_port).await,
        },
    };
    let states = members.into_iter().map(|member| state(data_dir, member));
    let mut states = join_all(states).await;
    if let Some(peer) = &membership.peer {
        complete_own(data_dir, peer, &mut states);
    }
    states.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(states)
}

/// Whether another server lists the members without this one. `false` if none responds.
pub(crate) async fn is_removed(data_dir: &Path) -> bool {
    let Some(peer) = Membership::read(data_dir).ok().and_then(|it| it.peer) else {
        return false;
    };
    let listed = peer.id.zip(read_elsewhere(data_dir, &peer).await);
    listed.is_some_and(|(own, members)| members.iter().all(|it| it.id != own))
}

/// Writes servers as a table.
pub(crate) fn write_table(out: &mut dyn Write, servers: &[ServerState]) -> io::Result<()> {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let rows = servers.iter().map(|server| {
        let bytes = server.store_bytes.map(i64::unsigned_abs);
        [
            or_dash(Some(server.name.clone()).filter(|name| !name.is_empty())),
            server.id.clone(),
            format!("{:?}", server.role).to_lowercase(),
            or_dash(server.store_url.clone()),
            or_dash(server.raft_index.map(|index| index.to_string())),
            or_dash(bytes.map(|bytes| indicatif::BinaryBytes(bytes).to_string())),
        ]
    });
    table::write(
        out,
        ["SERVER", "ID", "ROLE", "STORE", "RAFT INDEX", "SIZE"],
        rows,
    )
}

/// The members, from the first of the other servers that responds.
async fn read_elsewhere(data_dir: &Path, peer: &Peer) -> Option<Vec<pb::Member>> {
    if peer.others.is_empty() {
        return None;
    }
    let attempts = peer.others.iter().map(|url| {
        let route = store_at(data_dir, std::slice::from_ref(url));
        Box::pin(async move { anyhow::Ok(read(route?).await?) })
    });
    Some(select_ok(attempts).await.ok()?.0.members)
}

/// The members from the local peer port, which is served without a leader; of a stopped server, only itself.
async fn read_without_quorum(data_dir: &Path, peer: &Peer, store_port: u16) -> Vec<pb::Member> {
    let pki = data_dir.join("pki/etcd");
    let dialer = Dialer::new(tls::Settings {
        cert: pki.join("peer.crt"),
        key: pki.join("peer.key"),
        trusted_ca: pki.join("ca.crt"),
        ..tls::Settings::default()
    });
    if let Ok(url) = Url::parse(&peer.url())
        && let Ok(response) = store::peer::members(&dialer, &url, READ_TIMEOUT).await
    {
        return response.members;
    }
    let address = SocketAddr::new(peer.address.ip(), store_port);
    vec![pb::Member {
        id: peer.id.unwrap_or_default(),
        name: peer.name.clone(),
        client_ur_ls: vec![format!("https://{address}")],
        ..pb::Member::default()
    }]
}

/// Takes the Raft index of this server from its WAL if it has no leader, and shows whether it runs.
fn complete_own(data_dir: &Path, peer: &Peer, states: &mut [ServerState]) {
    let is_own = |it: &&mut ServerState| match peer.id {
        Some(id) => it.id == format!("{id:x}"),
        None => it.name == peer.name,
    };
    let has_leader = states.iter().any(|it| it.role == Role::Leader);
    let own = states.iter_mut().find(is_own);
    let Some(own) = own.filter(|it| matches!(it.role, Role::Unreachable | Role::Candidate)) else {
        return;
    };
    match last_index::read(data_dir) {
        Ok(index) => own.raft_index = Some(index),
        Err(error) => own.errors.push(format!("{error:#}")),
    }
    if !has_leader && Lock::holder(data_dir).is_some() {
        own.role = Role::Candidate;
    }
}

async fn state(data_dir: &Path, member: pb::Member) -> ServerState {
    let store_url = member.client_ur_ls.first().cloned();
    let status = match &store_url {
        Some(url) => store_status(data_dir, url).await.ok(),
        None => None,
    };
    // Another server may have taken over its address.
    let status = status.filter(|it| {
        it.header
            .as_ref()
            .is_some_and(|it| it.member_id == member.id)
    });
    let role = match &status {
        _ if member.is_learner => Role::Learner,
        None => Role::Unreachable,
        Some(status) if status.leader == member.id => Role::Leader,
        Some(status) if status.leader == 0 => Role::Candidate,
        Some(_) => Role::Follower,
    };
    ServerState {
        name: member.name,
        id: format!("{:x}", member.id),
        role,
        store_url,
        raft_index: status.as_ref().map(|status| status.raft_index),
        store_bytes: status.as_ref().map(|status| status.db_size),
        errors: status.map(|status| status.errors).unwrap_or_default(),
    }
}

async fn within<T>(
    limit: Duration,
    request: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Status> {
    match tokio::time::timeout(limit, request).await {
        Ok(response) => response.map(Response::into_inner),
        Err(_) => Err(Status::deadline_exceeded("request timed out")),
    }
}

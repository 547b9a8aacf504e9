//! The store's members as the cluster's servers: requests with timeouts, and each server's state.

use std::future::Future;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::{anyhow, bail};
use apiserver::storage::Route;
use futures::future::{join_all, select_ok};
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::{self as pb};
use serde::Serialize;
use tonic::{Response, Status};

use crate::admin::{self, Admin, READ_TIMEOUT};
use crate::data_dir::membership::Membership;
use crate::table;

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
pub(super) async fn read(route: Route) -> Result<pb::MemberListResponse, Status> {
    let request = pb::MemberListRequest::default();
    within(READ_TIMEOUT, ClusterClient::new(route).member_list(request)).await
}

/// Waits for the response to a membership change.
pub(super) async fn change<T>(
    request: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Status> {
    within(CHANGE_TIMEOUT, request).await
}

/// Removes a member.
pub(super) async fn remove(route: Route, id: u64) -> Result<(), Status> {
    let request = pb::MemberRemoveRequest { id };
    change(ClusterClient::new(route).member_remove(request)).await?;
    Ok(())
}

/// A member's name, or its ID if it has never started.
pub(super) fn label(member: &pb::Member) -> String {
    match member.name.as_str() {
        "" => format!("{:x}", member.id),
        name => name.to_owned(),
    }
}

/// The cluster's servers, sorted by name. The local store need not be running.
pub(crate) async fn list(admin: &Admin) -> anyhow::Result<Vec<ServerState>> {
    let members = match read(admin.store()?).await {
        Ok(response) => response.members,
        Err(status) => match read_elsewhere(&admin.data_dir).await {
            Ok(members) => members,
            Err(_) => bail!(
                "failed to reach the store ({}): the server is stopped, or is waiting for the other servers",
                status.message()
            ),
        },
    };
    let states = members
        .into_iter()
        .map(|member| state(&admin.data_dir, member));
    let mut states = join_all(states).await;
    states.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(states)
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
async fn read_elsewhere(data_dir: &Path) -> anyhow::Result<Vec<pb::Member>> {
    let others = Membership::read(data_dir)?.peer.map(|peer| peer.others);
    let others = others.filter(|others| !others.is_empty());
    let others = others.ok_or_else(|| anyhow!("there is no other server"))?;
    let attempts = others.into_iter().map(|url| {
        Box::pin(async move { anyhow::Ok(read(admin::store_at(data_dir, &[url])?).await?) })
    });
    Ok(select_ok(attempts).await?.0.members)
}

async fn state(data_dir: &Path, member: pb::Member) -> ServerState {
    let store_url = member.client_ur_ls.first().cloned();
    let status = match &store_url {
        Some(url) => admin::store_status(data_dir, url).await.ok(),
        None => None,
    };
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

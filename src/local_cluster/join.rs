//! The first start of a cluster's nodes.
//!
//! With all data directories at hand, no token is needed. All further servers are added as learners before any of them
//! starts: a store with two voters accepts another member only after five seconds.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use apiserver::storage::Route;
use kube::Client;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::{Member, MemberAddRequest, MemberListRequest, MemberRemoveRequest};
use reconcile::call;
use tokio::time::{Instant, sleep};

use super::api::{self, peer};
use super::init::JOIN_KUBECONFIG;
use super::state::{Cluster, Node};
use super::{images, machine, node_links, note, space, wait};
use crate::clients::store::store_at;
use crate::state::data_dir;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::lifecycle::{self, State};
use crate::state::data_dir::membership::{Membership, Peer};

/// The store refuses a change of its members until they have been connected for five seconds.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long a new store member waits for a silent peer.
const PEER_QUERY_TIMEOUT: Duration = Duration::from_secs(1);
/// For the pods of a node that is restarted to register again.
const REJOIN_GRACE: Duration = Duration::from_secs(10);

/// Starts the first server, on a new or a restored store, and returns a client once its API serves.
pub(crate) async fn found(cluster: &Cluster) -> anyhow::Result<Client> {
    let server = cluster.first_server();
    let data_dir = cluster.home.data_dir(server);
    if !data_dir::exists(&data_dir) {
        data_dir::create(&data_dir)?;
        lifecycle::record(&data_dir, State::New)?;
    }
    // With a peer address from the start, it needs no restart to admit a second server.
    record_peer(&data_dir, peer(cluster, server))?;
    machine::boot(cluster, server).await?;
    let serving = async {
        wait::within(Duration::MAX, || data_dir.join("admin.kubeconfig").exists()).await;
        api::client(cluster, server).await
    };
    machine::watching(cluster, std::slice::from_ref(server), serving).await
}

/// Has new nodes join through a running server, and starts them without waiting.
pub(crate) async fn begin(cluster: &Cluster, through: &Node, nodes: &[Node]) -> anyhow::Result<()> {
    let (servers, workers): (Vec<&Node>, Vec<&Node>) = nodes.iter().partition(|it| it.is_server);
    if !servers.is_empty() {
        add_servers(cluster, through, &servers).await?;
    }
    for worker in &workers {
        invite(cluster, through, worker)?;
    }
    // A query to an address that does not exist yet would time out, instead of being refused.
    let mut waiting = Vec::new();
    for server in servers.iter().skip(1) {
        waiting.push((server, machine::prepare(cluster, server).await?));
    }
    for node in servers.first().into_iter().chain(&workers) {
        machine::boot(cluster, node).await?;
    }
    for (previous, (server, network)) in servers.iter().zip(waiting) {
        await_identity(cluster, previous).await;
        machine::boot_in(cluster, server, &network)?;
    }
    Ok(())
}

/// A new store member queries all its peers before it responds to any, so two that start together would wait for each
/// other until their queries time out.
async fn await_identity(cluster: &Cluster, server: &Node) {
    let directory = cluster.home.data_dir(server).join("store");
    let has_identity = || store::datadir::wal_of(&directory).is_some();
    wait::within(PEER_QUERY_TIMEOUT, has_identity).await;
}

/// Restarts those of the nodes whose Node was deleted, so that they register again. They keep their data.
pub(crate) async fn again(
    cluster: &Cluster,
    client: &Client,
    nodes: &[Node],
) -> anyhow::Result<()> {
    for node in nodes {
        if api::is_registered(client, node).await {
            continue;
        }
        note(&format!(
            "The Node {} was deleted, and joins again.",
            node.name
        ));
        machine::halt(cluster, node, REJOIN_GRACE).await?;
        // The deletion has revoked its certificates. A server issues its own.
        if !node.is_server {
            invite(cluster, cluster.serving(), node)?;
        }
        machine::boot(cluster, node).await?;
        // One at a time, so that the store keeps its quorum.
        machine::await_ready(cluster, std::slice::from_ref(node)).await?;
    }
    Ok(())
}

/// Waits until nodes that have just started can run pods, with the cluster's images.
pub(crate) async fn finish(
    cluster: &mut Cluster,
    client: &Client,
    nodes: &[Node],
) -> anyhow::Result<()> {
    machine::await_ready(cluster, nodes).await?;
    for node in nodes.iter().filter(|it| !it.is_server) {
        sys::fs::remove_tree(&invitation(cluster, node))?;
    }
    images::distribute(cluster).await?;
    let schedulable = async {
        api::await_schedulable(client, nodes).await;
        Ok(())
    };
    machine::watching(cluster, nodes, schedulable).await?;
    if let Err(error) = space::check(cluster) {
        note(&format!("Warning: {error}"));
    }
    Ok(())
}

/// Takes a node out of the store and the API, as far as it has joined.
pub(crate) async fn leave(cluster: &Cluster, through: &Node, node: &Node) -> anyhow::Result<()> {
    let mut store = ClusterClient::new(store(cluster, through)?);
    let (url, deadline) = (peer(cluster, node).url(), Instant::now() + CHANGE_TIMEOUT);
    loop {
        let removed = async {
            let members = store.member_list(MemberListRequest::default()).await?;
            let mut members = members.into_inner().members.into_iter();
            match members.find(|it| it.peer_ur_ls.contains(&url)) {
                Some(Member { id, .. }) => store
                    .member_remove(MemberRemoveRequest { id })
                    .await
                    .map(drop),
                None => Ok(()),
            }
        };
        match removed.await {
            Ok(()) => break,
            Err(status) if Instant::now() >= deadline => {
                bail!(
                    "failed to remove {} from the store: {}",
                    node.name,
                    status.message()
                )
            }
            Err(_) => sleep(RETRY_INTERVAL).await,
        }
    }
    // First, or its kubelet would register again.
    machine::halt(cluster, node, Duration::ZERO).await?;
    let (client, path) = (
        api::client(cluster, through).await?,
        format!("/api/v1/nodes/{}", node.name),
    );
    loop {
        match call::delete(&client, &path, &serde_json::json!({})).await {
            Err(error) if error.is_not_found() => return Ok(()),
            // The store may be electing a leader.
            Err(_) if Instant::now() < deadline => sleep(RETRY_INTERVAL).await,
            deleted => {
                return deleted
                    .map(drop)
                    .with_context(|| format!("failed to delete the Node {}", node.name));
            }
        }
    }
}

/// A transport to one server's store member.
pub(crate) fn store(cluster: &Cluster, server: &Node) -> anyhow::Result<Route> {
    store_at(
        &node_links::data_dir(cluster, server)?,
        &[api::store_url(cluster, server)],
    )
}

/// Gives a node the administrator's kubeconfig for its next start.
fn invite(cluster: &Cluster, through: &Node, node: &Node) -> anyhow::Result<()> {
    let path = invitation(cluster, node);
    std::fs::create_dir_all(osutil::fs::parent(&path))?;
    osutil::fs::write_private(&path, api::kubeconfig_of(cluster, through)?.as_bytes())
        .with_context(|| format!("failed to write {}", path.display()))
}

fn invitation(cluster: &Cluster, node: &Node) -> PathBuf {
    cluster
        .home
        .node_dir(node)
        .join("lib")
        .join(JOIN_KUBECONFIG)
}

/// Leaves each server's data directory as `pintle join` does before its first start.
async fn add_servers(cluster: &Cluster, through: &Node, servers: &[&Node]) -> anyhow::Result<()> {
    let mut members = Vec::new();
    for server in servers {
        members = add_learner(cluster, store(cluster, through)?, server).await?;
    }
    let member = |node: &Node| {
        members
            .iter()
            .find(|it| it.peer_ur_ls.contains(&peer(cluster, node).url()))
    };
    let listed = cluster.servers().filter(|it| member(it).is_some());
    let initial =
        Vec::from_iter(listed.map(|it| format!("{}={}", it.name, peer(cluster, it).url())));
    let files = ClusterFiles::read(&node_links::data_dir(cluster, through)?)?;
    for server in servers {
        let data_dir = cluster.home.data_dir(server);
        data_dir::create(&data_dir)?;
        lifecycle::record(&data_dir, State::JoiningServer)?;
        files.write(&data_dir)?;
        let joined = Peer {
            id: member(server).map(|it| it.id),
            others: members
                .iter()
                .flat_map(|it| it.client_ur_ls.clone())
                .collect(),
            initial_cluster: Some(initial.join(",")),
            ..peer(cluster, server)
        };
        record_peer(&data_dir, joined)?;
    }
    Ok(())
}

/// Returns the members, with the new one.
async fn add_learner(
    cluster: &Cluster,
    route: Route,
    server: &Node,
) -> anyhow::Result<Vec<Member>> {
    let (mut store, deadline) = (ClusterClient::new(route), Instant::now() + CHANGE_TIMEOUT);
    let request = MemberAddRequest {
        peer_ur_ls: vec![peer(cluster, server).url()],
        is_learner: true,
    };
    loop {
        match store.member_add(request.clone()).await {
            Ok(added) => return Ok(added.into_inner().members),
            Err(status) if Instant::now() >= deadline => {
                bail!(
                    "failed to add {} to the store: {}",
                    server.name,
                    status.message()
                )
            }
            Err(_) => sleep(RETRY_INTERVAL).await,
        }
    }
}

fn record_peer(data_dir: &Path, peer: Peer) -> anyhow::Result<()> {
    Membership::update(data_dir, |membership| membership.peer = Some(peer))
}

//! The administrator's access to a cluster, from the host.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use kube::Client;
use kube::config::Kubeconfig;
use reconcile::call::{self, array};
use serde_json::Value;

use super::node_links;
use super::state::{Cluster, Node, Spec};
use super::wait::POLL_INTERVAL;
use crate::running::local_node::readiness::State;
use crate::state::data_dir::membership::Peer;
use crate::state::user_kubeconfig::UserKubeconfig;

pub(crate) const API_PORT: u16 = 6443;
pub(crate) const STORE_PORT: u16 = 2379;
pub(crate) const PEER_PORT: u16 = 2380;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The taints that keep pods off a node until the controllers have seen it ready.
const TAINTS: [&str; 2] = [
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
];

/// The API's URL on the host, which leads to any running server.
pub(crate) fn url(cluster: &Cluster) -> String {
    url_in(&cluster.spec)
}

/// The same from a cluster's record alone.
pub(crate) fn url_in(spec: &Spec) -> String {
    let mut address = spec.api_listen();
    match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    format!("https://{address}")
}

pub(crate) fn store_url(cluster: &Cluster, server: &Node) -> String {
    url_of(cluster, server, STORE_PORT)
}

/// A server as a new member of the store.
pub(crate) fn peer(cluster: &Cluster, server: &Node) -> Peer {
    Peer {
        name: server.name.clone(),
        address: SocketAddr::new(cluster.spec.primary_ip(server), PEER_PORT),
        id: None,
        others: Vec::new(),
        initial_cluster: None,
        is_contested: false,
    }
}

/// The administrator's kubeconfig for the host.
pub(crate) fn kubeconfig(cluster: &Cluster) -> anyhow::Result<String> {
    kubeconfig_at(cluster, cluster.serving(), &url(cluster))
}

/// The administrator's kubeconfig for one server's own address.
pub(crate) fn kubeconfig_of(cluster: &Cluster, server: &Node) -> anyhow::Result<String> {
    kubeconfig_at(cluster, server, &url_of(cluster, server, API_PORT))
}

/// Makes the cluster the current context of the invoking user, and returns the file.
pub(crate) fn merge_kubeconfig(cluster: &Cluster) -> anyhow::Result<PathBuf> {
    let file = UserKubeconfig::locate()?;
    file.merge(cluster.home.name.as_str(), &kubeconfig(cluster)?, None)?;
    Ok(file.path().to_owned())
}

/// As [`merge_kubeconfig`], for a context that the user may have renamed.
pub(crate) fn select_context(cluster: &Cluster) -> anyhow::Result<()> {
    let file = UserKubeconfig::locate()?;
    Ok(file.select(cluster.home.name.as_str(), &kubeconfig(cluster)?)?)
}

/// Gives the user's contexts for this cluster the latest URL and credentials.
pub(crate) fn renew_kubeconfig(cluster: &Cluster) -> anyhow::Result<()> {
    let file = UserKubeconfig::locate()?;
    let is_renewed = file.renew(cluster.home.name.as_str(), &kubeconfig(cluster)?)?;
    if !is_renewed && cluster.spec.has_context {
        merge_kubeconfig(cluster)?;
    }
    Ok(())
}

pub(crate) async fn client(cluster: &Cluster, server: &Node) -> anyhow::Result<Client> {
    let file = Kubeconfig::from_yaml(&kubeconfig_of(cluster, server)?)?;
    let config = reconcile::client::config(file).await?;
    Ok(reconcile::client::connect(config)?)
}

/// Waits until pods of the default namespace can be admitted, and scheduled to these nodes unless they lack a CNI plugin.
pub(crate) async fn await_schedulable(client: &Client, nodes: &[Node]) {
    await_object(
        client,
        "/api/v1/namespaces/default/serviceaccounts/default",
        |_| true,
    )
    .await;
    await_object(
        client,
        "/api/v1/namespaces/default/configmaps/kube-root-ca.crt",
        |_| true,
    )
    .await;
    for node in nodes {
        let is_schedulable = |object: &Value| {
            let mut taints = array(object, "/spec/taints").iter();
            let conditions: Vec<_> =
                serde_json::from_value(object["status"]["conditions"].clone()).unwrap_or_default();
            object["spec"]["podCIDR"].is_string()
                && (State::of(&conditions) == Some(State::AwaitingCni)
                    || !taints.any(|taint| TAINTS.iter().any(|key| taint["key"] == *key)))
        };
        await_object(
            client,
            &format!("/api/v1/nodes/{}", node.name),
            is_schedulable,
        )
        .await;
    }
}

/// Whether the cluster has a node's Node, once the API answers.
pub(crate) async fn is_registered(client: &Client, node: &Node) -> bool {
    let path = format!("/api/v1/nodes/{}", node.name);
    loop {
        match call::within(REQUEST_TIMEOUT, call::get(client, &path)).await {
            Ok(_) => return true,
            Err(error) if error.is_not_found() => return false,
            Err(_) => tokio::time::sleep(POLL_INTERVAL * 2).await,
        }
    }
}

async fn await_object(client: &Client, path: &str, is_met: impl Fn(&Value) -> bool) {
    let get = || call::within(REQUEST_TIMEOUT, call::get(client, path));
    while !get().await.is_ok_and(|it| is_met(&it)) {
        tokio::time::sleep(POLL_INTERVAL * 2).await;
    }
}

fn url_of(cluster: &Cluster, server: &Node, port: u16) -> String {
    let address = SocketAddr::new(cluster.spec.primary_ip(server), port);
    format!("https://{address}")
}

fn kubeconfig_at(cluster: &Cluster, server: &Node, url: &str) -> anyhow::Result<String> {
    let read = |name: &str| node_links::read(cluster, server, &format!("pintle/pki/{name}"));
    let (ca, cert, key) = (read("ca.crt")?, read("admin.crt")?, read("admin.key")?);
    Ok(pki::kubeconfig(url, &ca, &cert, &key, "kubernetes-admin"))
}

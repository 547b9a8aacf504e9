//! The parts of a node's network that give way to a replacement: routes or WireGuard to other nodes' pods, and kube-proxy.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use addons::annotations::NodeAnnotations;
use anyhow::Context as _;
use k8s_openapi::api::core::v1::{Node, ObjectReference};
use kube::{Api, Client};
use proxy::routes::PodRoutes;
use proxy::wireguard::{Proxies, WireGuard};
use reconcile::events::{EventType, Recorder};
use reconcile::{FailureLog, supervise};
use tokio_util::sync::CancellationToken;

use super::daemons;
use super::node_config::NodeConfig;
use crate::state::settings::addons::Addon;

/// The Node annotation with the problem of its CNI configuration, as a JSON string.
pub(crate) const PROBLEM_ANNOTATION: &str = "pintle.io/pod-network-problem";
/// How often the CNI configuration is read.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// A file in the node's state directory: the nftables table `kube-proxy` is no longer Pintle's.
const PROXY_REMOVED: &str = "kube-proxy-removed";

/// Connects the node's pods to those of other nodes. `reader` is kube-proxy's client.
pub(super) fn start(
    node: &NodeConfig,
    reader: Client,
    kubelet: Client,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let node = node.clone();
    let Some(port) = node.wireguard_port else {
        tokio::spawn(
            stop.clone()
                .run_until_cancelled_owned(clear_wireguard(node.name.clone())),
        );
        tokio::spawn(route(node, reader, stop));
        return Ok(());
    };
    let key = node.data_dir.join(crate::state::data_dir::WIREGUARD_KEY);
    let wireguard = WireGuard::new(&node.name, node.pod_networks(), &key, port)
        .context("failed to set up WireGuard")?
        .with_max_mtu(node.tunnel_mtu)
        .with_proxies(Proxies {
            user: daemons::Kind::Gateway.user(),
            mark: apiserver::endpoint_socket::MARK,
        });
    tokio::spawn(wireguard.run(reader.clone(), kubelet, stop.clone()));
    tokio::spawn(stop.run_until_cancelled_owned(async move {
        tokio::join!(
            follow_other_nodes(&node, &reader),
            report_unencrypted(&node)
        );
    }));
    Ok(())
}

/// Its filter would drop the traffic of the unencrypted routes.
async fn clear_wireguard(node: String) {
    let failures = FailureLog::default();
    while let Err(error) = proxy::wireguard::clear().await {
        failures.warn("remove the WireGuard device of node", &node, error);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Reports a CNI plugin with its own routing that is installed while WireGuard runs.
async fn report_unencrypted(node: &NodeConfig) {
    let failures = FailureLog::default();
    while !node.has_own_bridge() {
        tokio::time::sleep(POLL_INTERVAL).await;
        failures.track(
            "encrypt the pod traffic of node",
            &node.name,
            &node.network.check_encryptable(),
        );
    }
}

/// Keeps the routes while the pod network needs them, and removes them otherwise: they would take precedence over a
/// plugin's route into its tunnel.
async fn route(node: NodeConfig, client: Client, stop: CancellationToken) {
    let needs_routes = || !node.replaced.has(Addon::PodNetwork) && node.network.needs_routes();
    while !stop.is_cancelled() {
        let (is_needed, phase) = (needs_routes(), stop.child_token());
        let polling = phase.run_until_cancelled(async {
            while needs_routes() == is_needed {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            phase.cancel();
        });
        if is_needed {
            let routes = PodRoutes {
                node: node.name.clone(),
                cluster: node.pod_networks(),
                max_mtu: node.tunnel_mtu,
            };
            node.other_nodes.set([].into());
            tokio::join!(
                polling,
                supervise(vec![Arc::new(routes)], client.clone(), phase.clone())
            );
        } else {
            if let Err(error) = proxy::routes::clear().await {
                tracing::warn!(%error, "failed to remove the routes to pods");
            }
            tokio::join!(
                polling,
                phase.run_until_cancelled(follow_other_nodes(&node, &client))
            );
        }
    }
}

/// Reports each CNI configuration that is ignored, and keeps [`PROBLEM_ANNOTATION`] up to date.
pub(super) async fn report_plugins(node: NodeConfig, client: Client, annotations: NodeAnnotations) {
    let (events, mut reported) = (
        Recorder::on_node(&client, "kubelet", &node.name),
        Vec::new(),
    );
    let runtime = node.runtime_network();
    loop {
        annotations.set(PROBLEM_ANNOTATION, node.network.problem(&runtime).as_ref());
        if !node.has_own_bridge() {
            return;
        }
        let files = node.network.other_configs();
        if let Some(file) = files
            .iter()
            .find(|it| !reported.contains(*it))
            .map(|it| it.display())
        {
            let remedy = "to use it, start this node with --cni-conf-dir, or the servers with --disable pod-network";
            tracing::warn!(%file, "ignoring the host's CNI configuration and using the built-in bridge; {remedy}");
            let object = ObjectReference {
                kind: Some("Node".to_owned()),
                name: Some(node.name.clone()),
                uid: Some(node.name.clone()),
                ..ObjectReference::default()
            };
            let message = format!(
                "The CNI configuration {file} is ignored, and pods use the built-in bridge; {remedy}"
            );
            events.record_ref(object, EventType::Warning, "CNIConfigIgnored", message);
        }
        reported = files;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Removes the rules of a kube-proxy that has been turned off. That happens once, because Kubernetes' own kube-proxy
/// uses a table of the same name.
pub(super) fn settle_proxy_rules(node: &NodeConfig) -> anyhow::Result<()> {
    let marker = node.id.state_dir().join(PROXY_REMOVED);
    match (node.replaced.has(Addon::KubeProxy), marker.exists()) {
        (true, false) => {
            proxy::cleanup()?;
            std::fs::write(marker, "")?;
        }
        (false, true) => std::fs::remove_file(marker)?,
        _ => {}
    }
    Ok(())
}

async fn follow_other_nodes(node: &NodeConfig, client: &Client) {
    let changes = addons::informer::Changes::default();
    let nodes = changes.watch(
        Api::all(client.clone()),
        reconcile::informer::config(),
        internal_ips,
    );
    nodes.synced().await;
    loop {
        let all = nodes.all();
        let pause = proxy::pause_for_nodes(all.len());
        let others = all.into_iter().filter(|it| it.0.name != node.name);
        node.other_nodes
            .set(others.flat_map(|it| it.1.to_vec()).collect());
        tokio::time::sleep(pause).await;
        changes.wait(None).await;
    }
}

/// The first of each family: a node must not open other hosts' firewalls to further machines.
fn internal_ips(node: Node) -> Vec<IpAddr> {
    let addresses = node.status.and_then(|it| it.addresses).unwrap_or_default();
    let internal = addresses.iter().filter(|it| it.type_ == "InternalIP");
    let mut all: Vec<IpAddr> = internal.filter_map(|it| it.address.parse().ok()).collect();
    all.sort_by_key(IpAddr::is_ipv6);
    all.dedup_by_key(|it| it.is_ipv6());
    all
}

//! Routes to the pod CIDRs of other nodes, with each node's IP as the gateway (like flannel's `host-gw`).
//!
//! Each node has pod CIDRs (`spec.podCIDRs`), and packets to them are sent to that node, which requires the nodes to
//! share a layer 2 network. The routes carry their own protocol number in the kernel's table, so routes from a previous
//! run are recognized and foreign routes are never touched.

mod kernel;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use nftables::Prefix;
use reconcile::informer::{self, Key, Store};
use reconcile::{Controller, Error, run::until};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

pub(crate) use kernel::OURS;

/// When routes are tried again that the kernel refused: a link may have been down.
const RETRY_INTERVAL: Duration = Duration::from_secs(15);

/// Networks of pods, and the address of the node that has them.
pub(crate) type Routes = BTreeMap<Prefix, IpAddr>;

/// Keeps the routes of one node.
#[derive(Clone, Debug)]
pub struct PodRoutes {
    /// The name of this node, which needs no route to itself.
    pub node: String,
}

/// Takes all routes of ours out of the kernel.
///
/// # Errors
///
/// If the kernel refuses.
pub async fn clear() -> std::io::Result<()> {
    let none = Routes::new();
    kernel::set(&none).await.map_err(std::io::Error::other)
}

/// The IPv4 addresses of the other nodes, as the gateways of our routes.
pub(crate) async fn ipv4_gateways() -> std::io::Result<BTreeSet<Ipv4Addr>> {
    kernel::ipv4_gateways().await.map_err(std::io::Error::other)
}

/// What counts of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct NodeNetwork {
    addresses: Vec<IpAddr>,
    pods: Vec<Prefix>,
}

#[async_trait]
impl Controller for PodRoutes {
    fn name(&self) -> &'static str {
        "pod-routes"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let nodes = Store::default();
        let changed = Notify::new();
        let failures = reconcile::FailureLog::default();
        let following = informer::follow(
            Api::<Node>::all(client),
            informer::config(),
            nodes.clone(),
            NodeNetwork::of,
            |_| changed.notify_one(),
        );
        let keeping = async {
            nodes.synced().await;
            loop {
                let wanted = wanted(
                    &self.node,
                    nodes.all().iter().map(|(key, home)| (key, &**home)),
                );
                let done = kernel::set(&wanted).await;
                if let Err(error) = &done {
                    failures.warn("sync the routes to other nodes", &self.node, error);
                }
                tokio::select! {
                    () = changed.notified() => {}
                    () = tokio::time::sleep(RETRY_INTERVAL), if done.is_err() => {}
                }
            }
        };
        until(&stop, async {
            tokio::select! {
                () = following => Ok(()),
                () = keeping => Ok(()),
            }
        })
        .await
    }
}

impl NodeNetwork {
    fn of(node: Node) -> Self {
        let spec = node.spec.unwrap_or_default();
        let pods = spec
            .pod_cidrs
            .or_else(|| spec.pod_cidr.map(|one| vec![one]));
        let addresses = node.status.and_then(|status| status.addresses);
        let internal = addresses
            .unwrap_or_default()
            .into_iter()
            .filter(|address| address.type_ == "InternalIP");
        Self {
            addresses: internal
                .filter_map(|one| one.address.parse().ok())
                .collect(),
            pods: pods
                .unwrap_or_default()
                .iter()
                .filter_map(|network| network.parse().ok())
                .collect(),
        }
    }
}

/// The routes that a node needs.
fn wanted<'a>(own: &str, nodes: impl Iterator<Item = (&'a Key, &'a NodeNetwork)>) -> Routes {
    let others = nodes.filter(|(key, _)| key.name != own);
    others
        .flat_map(|(_, home)| home.pods.iter().map(move |pods| (pods, home)))
        .filter_map(|(pods, home)| {
            let mut addresses = home.addresses.iter();
            let via = addresses.find(|address| address.is_ipv6() == pods.is_ipv6())?;
            Some((*pods, *via))
        })
        .collect()
}

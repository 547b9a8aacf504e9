//! Routes to the pod CIDRs of other nodes: direct to nodes on the same link, through VXLAN to the others.
//!
//! Each node has pod CIDRs (`spec.podCIDRs`), and packets to them have that node's address as their gateway. The routes
//! carry their own protocol number in the kernel's table, so routes from a previous run are recognized and foreign
//! routes are never touched. The VXLAN device exists only while a node needs it, and carries IPv4 only.

mod filter;
mod kernel;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tunnel_tests;
mod vxlan;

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
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub(crate) use kernel::OURS;
use kernel::{Kernel, ipv4};
pub(crate) use vxlan::DEVICE as VXLAN_DEVICE;
use vxlan::Endpoint;

/// How often the kernel's state is repaired while there are other nodes: a link that goes down loses its routes.
const REPAIR_INTERVAL: Duration = Duration::from_secs(5);

/// Networks of pods, and the address of the node that has them.
pub(crate) type Routes = BTreeMap<Prefix, IpAddr>;

/// Keeps the routes of one node.
#[derive(Clone, Debug)]
pub struct PodRoutes {
    /// The name of this node, which needs no route to itself.
    pub node: String,
}

/// Removes our routes and the VXLAN device.
///
/// # Errors
///
/// If the kernel refuses.
pub async fn clear() -> std::io::Result<()> {
    let cleared = Kernel::default().set(&Topology::default()).await;
    cleared.map_err(std::io::Error::other)
}

/// The IPv4 addresses of the other nodes, as the gateways of our routes.
pub(crate) async fn ipv4_gateways() -> std::io::Result<BTreeSet<Ipv4Addr>> {
    kernel::ipv4_gateways().await.map_err(std::io::Error::other)
}

/// The pod network as one node sees it.
#[derive(Debug, Default, PartialEq, Eq)]
struct Topology {
    routes: Routes,
    /// `None` until this node has an IPv4 address and pod CIDR.
    own: Option<Endpoint>,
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
            let mut kernel = Kernel::default();
            loop {
                let wanted = Topology::of(&self.node, &nodes);
                let done = kernel.set(&wanted).await;
                failures.track("sync the routes to other nodes", &self.node, &done);
                let repairs = done.is_err() || !wanted.routes.is_empty();
                let repair_at = Instant::now() + REPAIR_INTERVAL;
                // Most updates of Nodes are about other fields.
                while Topology::of(&self.node, &nodes) == wanted {
                    tokio::select! {
                        () = changed.notified() => {}
                        () = tokio::time::sleep_until(repair_at), if repairs => break,
                    }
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

impl Topology {
    fn of(own: &str, nodes: &Store<NodeNetwork>) -> Self {
        let nodes = nodes.all();
        let found = nodes.iter().find(|(key, _)| key.name == own);
        Self {
            routes: wanted(own, nodes.iter().map(|(key, node)| (key, &**node))),
            own: found.and_then(|(_, node)| node.endpoint()),
        }
    }
}

impl NodeNetwork {
    fn endpoint(&self) -> Option<Endpoint> {
        Some(Endpoint {
            outer: self.addresses.iter().copied().find_map(ipv4)?,
            inner: self.pods.iter().find_map(|pods| ipv4(pods.address()))?,
        })
    }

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

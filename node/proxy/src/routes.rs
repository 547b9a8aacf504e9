//! Routes to the pod CIDRs of other nodes: direct to nodes on the same link, through VXLAN to the others.
//!
//! Each node has pod CIDRs (`spec.podCIDRs`), and packets to them have that node's address as their gateway. The routes
//! carry their own protocol number in the kernel's table, so routes from a previous run are recognized and foreign
//! routes are never touched. A VXLAN device exists only while a node needs it.

mod filter;
mod kernel;
pub(crate) mod ranges;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tunnel_tests;
mod vxlan;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Node;
use kube::Client;
use nftables::Prefix;
use reconcile::informer::{Key, Store};
use reconcile::{Controller, Error, run::until};
use tokio::sync::Notify;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::node_watch::{self, pause_for_nodes};
use kernel::Kernel;
pub(crate) use kernel::OURS;
use ranges::{Conflict, Ranges};
use vxlan::Endpoint;
pub(crate) use vxlan::{DEVICE as VXLAN_DEVICE, DEVICES as VXLAN_DEVICES, PORT as VXLAN_PORT};

/// The smallest MTU that a tunnel can be given: IPv6 needs this much.
pub const MIN_TUNNEL_MTU: u16 = 1280;
/// How often the kernel's state is repaired while there are other nodes: a link that goes down loses its routes.
const REPAIR_INTERVAL: Duration = Duration::from_secs(5);
/// In a large cluster, repairs are this many pauses apart instead.
const PAUSES_PER_REPAIR: u32 = 10;

/// Pod CIDRs, each with the address of its node.
pub(crate) type Routes = BTreeMap<Prefix, IpAddr>;
/// The nodes whose pod CIDRs get no route.
type Conflicts = BTreeSet<(String, Conflict)>;

/// The controller of one node's routes to other nodes' pods.
#[derive(Clone, Debug)]
pub struct PodRoutes {
    /// The name of this node, which needs no route to itself.
    pub node: String,
    /// The cluster CIDRs. Pod CIDRs outside them get no route.
    pub cluster: Vec<Prefix>,
    /// A limit for the MTU of the VXLAN devices.
    pub max_mtu: Option<u16>,
}

/// Removes our routes that have a gateway, and the VXLAN devices.
///
/// # Errors
///
/// If the kernel refuses.
pub async fn clear() -> std::io::Result<()> {
    let cleared = Kernel::default().set(&Topology::default()).await;
    cleared.map_err(std::io::Error::other)
}

/// The addresses of the other nodes, as our routes and tunnels have them.
pub(crate) async fn peers() -> std::io::Result<BTreeSet<IpAddr>> {
    kernel::peers().await.map_err(std::io::Error::other)
}

/// The pod network as one node sees it.
#[derive(Debug, Default, PartialEq, Eq)]
struct Topology {
    routes: Routes,
    /// `None` until this node has a pod CIDR.
    own: Option<Endpoint>,
}

/// The fields of a Node that routes need.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct NodeNetwork {
    addresses: Vec<IpAddr>,
    pods: Vec<Prefix>,
    created: Option<jiff::Timestamp>,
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
        let following = node_watch::follow(client, nodes.clone(), NodeNetwork::of, || {
            changed.notify_one()
        });
        let syncing = async {
            nodes.synced().await;
            let mut kernel = Kernel::with_max_mtu(self.max_mtu);
            let mut reported = Conflicts::new();
            loop {
                let (wanted, conflicts) = Topology::of(&self.node, &self.cluster, &nodes);
                for (node, error) in conflicts.difference(&reported) {
                    tracing::warn!(node, %error, "failed to route to the pods of node");
                }
                reported = conflicts;
                let done = kernel.set(&wanted).await;
                failures.track("sync the routes to other nodes", &self.node, &done);
                let repairs = done.is_err() || !wanted.routes.is_empty();
                let pause = pause_for_nodes(wanted.routes.len());
                let repair = sleep(REPAIR_INTERVAL.max(pause * PAUSES_PER_REPAIR));
                sleep(pause).await;
                tokio::select! {
                    () = changed.notified() => {}
                    () = repair, if repairs => {}
                }
            }
        };
        until(&stop, async {
            tokio::select! {
                () = following => Ok(()),
                () = syncing => Ok(()),
            }
        })
        .await
    }
}

impl Topology {
    fn of(own: &str, cluster: &[Prefix], nodes: &Store<NodeNetwork>) -> (Self, Conflicts) {
        let nodes = nodes.all();
        let found = nodes.iter().find(|(key, _)| key.name == own);
        let (routes, conflicts) =
            wanted(own, cluster, nodes.iter().map(|(key, node)| (key, &**node)));
        let own = found.and_then(|(_, node)| node.endpoint());
        (Self { routes, own }, conflicts)
    }
}

impl NodeNetwork {
    fn endpoint(&self) -> Option<Endpoint> {
        (!self.pods.is_empty()).then(|| Endpoint {
            outer: self.addresses.clone(),
            inner: self
                .pods
                .iter()
                .copied()
                .map(Prefix::spare_address)
                .collect(),
        })
    }

    fn address(&self, ipv6: bool) -> Option<IpAddr> {
        self.addresses
            .iter()
            .copied()
            .find(|it| it.is_ipv6() == ipv6)
    }

    /// The address at which `own` reaches this node's pods of one family. It is of the other family if the nodes have
    /// only that in common; both come to the same choice.
    fn via(&self, ipv6: bool, own: Option<&Self>) -> Option<IpAddr> {
        let own = own.filter(|own| own.pods.iter().any(|it| it.is_ipv6() == ipv6));
        let common = |ipv6: bool| own?.address(ipv6).and(self.address(ipv6));
        common(ipv6).or(common(!ipv6)).or(self.address(ipv6))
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
            created: node.metadata.creation_timestamp.map(|it| it.0),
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

/// The routes that a node needs, and the pod CIDRs that get none. Of two that overlap, this node's counts, or else the
/// older node's.
fn wanted<'a>(
    own: &str,
    cluster: &[Prefix],
    nodes: impl Iterator<Item = (&'a Key, &'a NodeNetwork)>,
) -> (Routes, Conflicts) {
    let mut nodes: Vec<_> = nodes.collect();
    nodes.sort_by_key(|(key, node)| (key.name != own, node.created, *key));
    let this = nodes.first().filter(|it| it.0.name == own).map(|it| it.1);
    let mut ranges = Ranges::within(cluster);
    let (mut routes, mut conflicts) = (Routes::new(), Conflicts::new());
    for (key, node) in nodes {
        for pods in &node.pods {
            if let Err(conflict) = ranges.claim(*pods, &key.name) {
                conflicts.insert((key.name.clone(), conflict));
            } else if key.name != own {
                routes.extend(node.via(pods.is_ipv6(), this).map(|via| (*pods, via)));
            }
        }
    }
    (routes, conflicts)
}

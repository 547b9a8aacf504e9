//! Routes to the pod CIDRs of other nodes: direct to nodes on the same link, through VXLAN to the others.
//!
//! Each node has pod CIDRs (`spec.podCIDRs`), and packets to them have that node's address as their gateway. The routes
//! carry their own protocol number in the kernel's table, so routes from a previous run are recognized and foreign
//! routes are never touched. The VXLAN device exists only while a node needs it, and carries IPv4 only.

mod filter;
mod kernel;
mod ranges;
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
use ranges::{Conflict, Ranges};
use vxlan::Endpoint;
pub(crate) use vxlan::{DEVICE as VXLAN_DEVICE, PORT as VXLAN_PORT};

/// How often the kernel's state is repaired while there are other nodes: a link that goes down loses its routes.
const REPAIR_INTERVAL: Duration = Duration::from_secs(5);

/// Pod CIDRs, each with the address of its node.
pub(crate) type Routes = BTreeMap<Prefix, IpAddr>;
/// The nodes whose pod CIDRs get no route.
type Conflicts = BTreeSet<(String, Conflict)>;

/// The controller of one node's routes to other nodes' pods.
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
        self.maintain(client, stop, None).await
    }
}

/// Routes that stay within the cluster CIDR.
struct Within(PodRoutes, Prefix);

#[async_trait]
impl Controller for Within {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        self.0.maintain(client, stop, Some(self.1)).await
    }
}

impl PodRoutes {
    /// These routes, without those to pod CIDRs outside `cluster`.
    #[must_use]
    pub fn within(self, cluster: Prefix) -> impl Controller {
        Within(self, cluster)
    }

    async fn maintain(
        &self,
        client: Client,
        stop: CancellationToken,
        cluster: Option<Prefix>,
    ) -> Result<(), Error> {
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
        let syncing = async {
            nodes.synced().await;
            let mut kernel = Kernel::default();
            let mut reported = Conflicts::new();
            let current = || Topology::of(&self.node, cluster, &nodes);
            loop {
                let state = current();
                let (wanted, conflicts) = &state;
                for (node, error) in conflicts.difference(&reported) {
                    tracing::warn!(node, %error, "failed to route to the pods of node");
                }
                reported.clone_from(conflicts);
                let done = kernel.set(wanted).await;
                failures.track("sync the routes to other nodes", &self.node, &done);
                let repairs = done.is_err() || !wanted.routes.is_empty();
                let repair_at = Instant::now() + REPAIR_INTERVAL;
                // Most updates of Nodes are about other fields.
                while current() == state {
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
                () = syncing => Ok(()),
            }
        })
        .await
    }
}

impl Topology {
    fn of(own: &str, cluster: Option<Prefix>, nodes: &Store<NodeNetwork>) -> (Self, Conflicts) {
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
    cluster: Option<Prefix>,
    nodes: impl Iterator<Item = (&'a Key, &'a NodeNetwork)>,
) -> (Routes, Conflicts) {
    let mut nodes: Vec<_> = nodes.collect();
    nodes.sort_by_key(|(key, node)| (key.name != own, node.created, *key));
    let mut ranges = Ranges::within(cluster);
    let (mut routes, mut conflicts) = (Routes::new(), Conflicts::new());
    for (key, node) in nodes {
        for pods in &node.pods {
            if let Err(conflict) = ranges.claim(*pods, &key.name) {
                conflicts.insert((key.name.clone(), conflict));
            } else if key.name != own {
                let mut addresses = node.addresses.iter();
                let via = addresses.find(|address| address.is_ipv6() == pods.is_ipv6());
                routes.extend(via.map(|via| (*pods, *via)));
            }
        }
    }
    (routes, conflicts)
}

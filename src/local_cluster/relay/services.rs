//! The host's way to a cluster's Services: a route to their range through one node, and their names in `/etc/hosts`.
//!
//! The C libraries, Go and systemd-resolved all read that file. A name includes the cluster's, so it never leads to
//! another cluster, and it exists only while its address is routed here.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, bail};
use kube::Client;
use nftables::Prefix;
use reconcile::{FailureLog, call};
use serde_json::Value;

use crate::host::machine::{Route, overlap};
use crate::local_cluster::dns::DOMAIN;
use crate::local_cluster::hosts_file::{self, Entry};
use crate::local_cluster::links::{BRIDGE, Links};
use crate::local_cluster::routing::{self, NodeRoute};
use crate::local_cluster::state::{Cluster, Node};
use crate::local_cluster::{allocation, api, service};
use crate::running::local_node::claim;
use crate::state::settings::service_cidr::ServiceCidr;

const LIST_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Services {
    /// Whether the host may have routes or names.
    is_active: bool,
    /// The client of the last successful request.
    client: Option<Client>,
    failures: FailureLog,
}

impl Services {
    /// Brings the routes and the names up to date. While the API is down, the names stay as they are.
    pub(super) async fn reconcile(
        &mut self,
        host: &Links,
        cluster: &Cluster,
    ) -> anyhow::Result<()> {
        if !cluster.spec.routes_services {
            return self.withdraw(host, cluster).await;
        }
        let routes = routing::host_routes().await?;
        let own = routing::node_routes(host, &cluster.spec.subnets()).await?;
        for range in cluster.spec.service_ranges() {
            let current = own.iter().find(|it| it.range == range).map(|it| it.node);
            let rivals = if current.is_some() {
                &[]
            } else {
                routes.as_slice()
            };
            if let Some(clash) = clash(cluster, range, rivals) {
                self.withdraw(host, cluster).await?;
                bail!("failed to route the Services' range {range}, which {clash}");
            }
            self.is_active = true;
            let node = next_hop(cluster, range, current).context("no node has an address")?;
            if current != Some(node) {
                NodeRoute { range, node }
                    .add(host, current.is_some())
                    .await?;
            }
            routing::prefer_bridge(host, range).await?;
        }
        let named = self.update_names(cluster, &routes).await;
        self.failures
            .track("name the Services of", &cluster.home.name, &named);
        Ok(())
    }

    async fn withdraw(&mut self, host: &Links, cluster: &Cluster) -> anyhow::Result<()> {
        if self.is_active {
            hosts_file::set(&cluster.home, &[])?;
            routing::remove_node_routes(host, &cluster.spec.subnets()).await?;
            routing::remove_unused_rules(host).await?;
            *self = Self::default();
        }
        Ok(())
    }

    async fn update_names(&mut self, cluster: &Cluster, routes: &[Route]) -> anyhow::Result<()> {
        let Some(server) = cluster.servers().find(|it| is_serving(cluster, it)) else {
            return Ok(());
        };
        let client = match self.client.take() {
            Some(client) => client,
            None => api::client(cluster, server).await?,
        };
        let services = call::within(LIST_TIMEOUT, call::list(&client, "/api/v1/services")).await?;
        self.client = Some(client);
        let ranges = cluster.spec.service_ranges();
        let is_routed =
            |entry: &Entry| ranges.iter().any(|it| leads_to(*it, entry.address, routes));
        let entries = services.iter().flat_map(|it| entries_of(cluster, it));
        hosts_file::set(
            &cluster.home,
            &entries.filter(is_routed).collect::<Vec<_>>(),
        )
    }
}

/// Why a range cannot be routed to the cluster, and the remedy.
fn clash(cluster: &Cluster, range: Prefix, routes: &[Route]) -> Option<String> {
    for (_, node) in claim::holders() {
        let ranges = ServiceCidr::read(&node.data_dir).unwrap_or_default();
        if ranges.networks().into_iter().any(|it| overlap(it, range)) {
            return Some(format!(
                "this machine's own node uses: end that with `pintle down --data-dir {}`",
                osutil::shell::path(&node.data_dir)
            ));
        }
    }
    let is_rival =
        |it: &&Route| it.network == range || (it.interface == BRIDGE && it.overlaps(range));
    let Route {
        network, interface, ..
    } = routes.iter().find(is_rival)?;
    let mut others = allocation::other_clusters(&cluster.home).into_iter();
    let holder = others.find(|(_, spec)| {
        spec.routes_services && !spec.is_stopped() && spec.service_ranges().contains(network)
    });
    Some(match holder {
        Some((name, _)) => format!(
            "leads to the cluster {name}: run `pintle cluster edit {name} --route-services=false`"
        ),
        None => format!(
            "overlaps this machine's {network} on {interface}: a cluster that is created with --route-services gets \
             a free range"
        ),
    })
}

/// The node to route through. It changes only when it must, because open connections end with that. Without a serving
/// node there still is one, so that packets for Services do not leave the host.
fn next_hop(cluster: &Cluster, range: Prefix, current: Option<IpAddr>) -> Option<IpAddr> {
    let address_of = |node: &Node| {
        let mut ips = cluster.spec.node_ips(node).into_iter();
        ips.find(|it| it.is_ipv6() == range.is_ipv6())
    };
    let rank = |node: &&Node| (!is_serving(cluster, node), address_of(node) != current);
    address_of(cluster.spec.nodes.iter().min_by_key(rank)?)
}

fn is_serving(cluster: &Cluster, node: &Node) -> bool {
    let ready = format!("root{}", service::READY);
    let is_ready = cluster
        .home
        .init(node)
        .is_some_and(|it| it.entry(&ready).exists());
    is_ready && !node.is_disconnected && !node.is_stopped
}

/// Whether the route to a range is the host's narrowest one to an address.
fn leads_to(range: Prefix, address: IpAddr, routes: &[Route]) -> bool {
    let hides = |it: &Route| it.network.length() > range.length() && it.network.contains(address);
    range.contains(address) && !routes.iter().any(hides)
}

/// An entry for each cluster IP of a Service.
fn entries_of(cluster: &Cluster, service: &Value) -> Vec<Entry> {
    let field = |name: &str| service["metadata"][name].as_str().unwrap_or_default();
    let name = [
        field("name"),
        field("namespace"),
        cluster.home.name.as_str(),
        DOMAIN,
    ]
    .join(".");
    let ips = call::array(service, "/spec/clusterIPs").iter();
    let addresses = ips.filter_map(|it| it.as_str()?.parse().ok());
    addresses
        .map(|address| Entry {
            address,
            name: name.clone(),
        })
        .collect()
}

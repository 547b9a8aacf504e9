//! The host firewall of a server. Its exceptions are made before the store starts: after a reboot of all servers, no
//! API server is up to list the nodes until the stores reach each other.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use proxy::firewall::Firewall;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::bridge_ports::CNI_BRIDGE;
use super::identity::NodeId;
use super::node_config::NodeConfig;
use crate::state::data_dir::membership::{self, Membership, Peer};
use crate::state::settings::cluster_cidr::ClusterCidr;

/// How often the record of the other servers is read.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Keeps the exceptions for nodes, pods and the other servers in place until the result is dropped.
pub(crate) fn start(node_config: Option<&NodeConfig>, peer: Option<&Peer>) -> Option<DropGuard> {
    let node_config = node_config.filter(|config| config.firewall_rules)?;
    let stop = CancellationToken::new();
    let (firewall, nodes) = (of(node_config), node_config.other_nodes.subscribe());
    let Some(mut servers) = peer.map(other_servers) else {
        tokio::spawn(firewall.run(node_config.pod_networks(), nodes, stop.clone()));
        return Some(stop.drop_guard());
    };
    let (sender, machines) = watch::channel(&servers | &nodes.borrow());
    tokio::spawn(firewall.run(node_config.pod_networks(), machines, stop.clone()));
    let data_dir = node_config.data_dir.clone();
    tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if let Some(peer) = Membership::read(&data_dir).ok().and_then(|it| it.peer) {
                servers = other_servers(&peer);
            }
            sender.send_replace(&servers | &nodes.borrow());
        }
    }));
    Some(stop.drop_guard())
}

/// The exceptions of a node.
pub(super) fn of(node_config: &NodeConfig) -> Firewall {
    Firewall {
        cluster_cidr: node_config.pods.ranges.primary,
        ..with_default_cidr(node_config.id, node_config.has_own_bridge())
    }
}

/// The bridge that a node's pods are attached to.
pub(crate) fn bridge(embedded: bool) -> String {
    match embedded {
        true => runtime::network::Settings::new("").bridge,
        false => CNI_BRIDGE.to_owned(),
    }
}

/// The exceptions that a node needs in the host's firewall, with the default cluster CIDR.
pub(super) fn with_default_cidr(id: NodeId, embedded: bool) -> Firewall {
    Firewall {
        interface: bridge(embedded),
        cluster_cidr: ClusterCidr::default().ranges.primary,
        state_dir: id.firewall_dir(),
    }
}

/// The servers as last seen, or the initial members for a new one.
fn other_servers(peer: &Peer) -> BTreeSet<IpAddr> {
    let initial = peer.initial_cluster.as_deref();
    let initial = initial.filter(|_| peer.others.is_empty());
    let members = initial.unwrap_or_default().split(',');
    let urls = members.filter_map(|member| Some(member.split_once('=')?.1));
    let urls = urls.chain(peer.others.iter().map(String::as_str));
    urls.filter_map(membership::ip_of)
        .filter(|it| *it != peer.address.ip())
        .collect()
}

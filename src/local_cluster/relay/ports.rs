//! The relay's ports on the host. A connection finds its node when it begins, and outlives its port.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use anyhow::anyhow;
use tokio::net::{TcpListener, UdpSocket};
use tokio::task::JoinHandle;

use crate::local_cluster::addresses::{HostPort, Protocol};
use crate::local_cluster::api::API_PORT;
use crate::local_cluster::state::{Cluster, Home, Node};
use crate::local_cluster::{tcp, udp};

const GATEWAY_PORTS: [u16; 2] = [80, 443];

/// The open ports, each with the task that serves it.
#[derive(Default)]
pub(super) struct Ports(BTreeMap<HostPort, JoinHandle<()>>);

impl Ports {
    /// Opens the cluster's ports and closes all others. Returns an error for each one that stays closed.
    pub(super) async fn reconcile(&mut self, cluster: &Cluster) -> Vec<anyhow::Error> {
        let wanted = cluster.spec.host_ports();
        for (port, task) in std::mem::take(&mut self.0) {
            if wanted.contains(&port) {
                self.0.insert(port, task);
            } else {
                task.abort();
                // The port is free once the task has been cancelled.
                let _ = task.await;
            }
        }
        let mut errors = Vec::new();
        for port in wanted {
            if let Err(error) = self.open(&cluster.home, port).await {
                errors.push(anyhow!(
                    "failed to listen on {port} ({error}): it opens as soon as it is available; to give it up, run \
                     `pintle cluster edit {} --unpublish {port}`",
                    cluster.home.name
                ));
            }
        }
        errors
    }

    /// Opens a port, unless it is open.
    pub(super) async fn open(&mut self, home: &Home, port: HostPort) -> io::Result<()> {
        if self.0.contains_key(&port) {
            return Ok(());
        }
        let home = home.clone();
        let task = match port.protocol {
            Protocol::Tcp => {
                let listener = TcpListener::bind(port.address).await?;
                tokio::spawn(tcp::forward(listener, move |_| targets(&home, port)))
            }
            Protocol::Udp => {
                let listener = UdpSocket::bind(port.address).await?;
                tokio::spawn(udp::forward(listener, move || targets(&home, port)))
            }
        };
        self.0.insert(port, task);
        Ok(())
    }
}

/// Where a port on the host leads at this moment.
fn targets(home: &Home, host_port: HostPort) -> Vec<SocketAddr> {
    let Ok(spec) = home.spec() else {
        return Vec::new();
    };
    let published = spec.published.iter().find(|it| it.host_port() == host_port);
    let is_target = |node: &&Node| match published {
        Some(published) => published
            .node
            .as_ref()
            .is_none_or(|name| *name == node.name),
        None => node.is_server && host_port == HostPort::tcp(spec.api_listen()),
    };
    let is_reachable = |node: &&Node| !node.is_disconnected && home.init(node).is_some();
    let port = published.map_or(API_PORT, |it| it.port);
    let mut nodes = Vec::from_iter(spec.nodes.iter().filter(is_target).filter(is_reachable));
    // The gateway runs on servers only. They get what a running worker refuses, so a pod with that host port goes first.
    if host_port.protocol == Protocol::Tcp
        && GATEWAY_PORTS.contains(&port)
        && matches!(nodes[..], [one] if !one.is_server)
    {
        nodes.extend(
            spec.nodes
                .iter()
                .filter(|it| it.is_server)
                .filter(is_reachable),
        );
    }
    let ips = nodes.into_iter().flat_map(|it| spec.node_ips(it));
    ips.map(|ip| SocketAddr::new(ip, port)).collect()
}

//! The tunnel agent of a joined node: gives [`tunnel`] the node's servers, credentials and kubelet address.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use anyhow::{Context as _, anyhow};
use futures::{FutureExt as _, TryFutureExt as _};
use tokio::net::{TcpStream, lookup_host};

use crate::running::local_node::node_config::NodeConfig;
use crate::running::node_bootstrap::connection::host_and_port;
use crate::running::node_bootstrap::credentials;
use crate::running::node_bootstrap::csr::Kind;
use crate::running::node_bootstrap::failover::Failover;

/// Offers tunnels for as long as the runtime lasts.
pub(crate) fn start(node_config: &NodeConfig, failover: &Failover) -> anyhow::Result<()> {
    let settings = node_config.roles.kubelet(Vec::new())?;
    let kubelet: Vec<SocketAddr> = match (settings.address, settings.port) {
        // Only the kubelet learns which port the kernel picks.
        (_, 0) => return Ok(()),
        (address, port) if address.is_unspecified() => vec![
            (Ipv4Addr::LOCALHOST, port).into(),
            (Ipv6Addr::LOCALHOST, port).into(),
        ],
        (address, port) => vec![SocketAddr::new(address, port)],
    };
    let data_dir = node_config.data_dir.clone();
    tokio::spawn(tunnel::run(failover.servers(), kubelet, move |url| {
        connect(data_dir.clone(), url)
            .map_err(io::Error::other)
            .boxed()
    }));
    Ok(())
}

/// Reads the credentials for each connection, since they are renewed.
async fn connect(data_dir: PathBuf, url: String) -> anyhow::Result<tls::ClientStream<TcpStream>> {
    let (host, port) = host_and_port(&url).context("invalid URL")?;
    let addresses: Vec<SocketAddr> = lookup_host((host.clone(), port)).await?.collect();
    let socket = dial::tcp::connect(addresses, None).await;
    let socket = socket.map_err(|failure| match failure {
        Some((address, error)) => anyhow!("failed to connect to {address}: {error}"),
        None => anyhow!("{host} has no address"),
    })?;
    socket.set_nodelay(true)?;
    let ca = credentials::read(&credentials::ca_path(&data_dir))?;
    let client = credentials::load(&data_dir, Kind::Kubelet)?.tls_client(&ca)?;
    Ok(client.connect_http1(&host, socket).await?)
}

//! The gateway's sockets: parses the endpoints of members, dials them, and accepts connections.

use std::net::SocketAddr;
use std::time::Duration;

use dial::srv::Server;
use gocompat::net::split_host_port;
use tokio::net::{TcpListener, TcpStream};

use crate::error::StartError;

/// How long a member may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A member that has accepted no connection.
#[derive(Debug, thiserror::Error)]
#[error("dial tcp {address}: connect: {why}")]
pub(super) struct Unreachable {
    address: String,
    why: String,
}

/// Parses an endpoint: a URL or `host:port`. An empty host means this machine.
pub(super) fn server(endpoint: &str) -> Result<Server, StartError> {
    let address = match endpoint.split_once("://") {
        Some((_, rest)) => rest.split('/').next().unwrap_or_default(),
        None => endpoint,
    };
    let parsed = split_host_port(address);
    let parsed = parsed.and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let Some((host, port)) = parsed else {
        return Err(StartError::Endpoint(address.to_owned()));
    };
    Ok(Server {
        scheme: "http",
        host: if host.is_empty() { "localhost" } else { host }.to_owned(),
        port,
        priority: 0,
        weight: 0,
    })
}

pub(super) async fn dial(address: &str) -> Result<TcpStream, Unreachable> {
    let connecting = TcpStream::connect(address);
    let connected = match tokio::time::timeout(CONNECT_TIMEOUT, connecting).await {
        Ok(connected) => connected.map_err(|why| dial::os_error(&why)),
        Err(_) => Err("i/o timeout".to_owned()),
    };
    let member = connected.map_err(|why| Unreachable {
        address: address.to_owned(),
        why,
    })?;
    let _ = member.set_nodelay(true);
    Ok(member)
}

pub(super) async fn bind(address: SocketAddr) -> Result<TcpListener, StartError> {
    let bound = TcpListener::bind(address).await;
    bound.map_err(|source| StartError::Bind { address, source })
}

pub(super) async fn accept(listener: &TcpListener) -> TcpStream {
    let (socket, _) = osutil::open_files::accept("gateway", || listener.accept()).await;
    socket
}

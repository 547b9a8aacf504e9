//! The checks of other machines' TCP ports: the API server's, the store's and the kubelet's.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use kube::Client;
use reconcile::call;
use tokio::net::{TcpStream, ToSocketAddrs};
use tokio::time::timeout;

use super::peer::{Finding, Peer};
use crate::clients::store::READ_TIMEOUT;
use crate::operations::admin::Admin;
use crate::operations::members;
use crate::running::node_bootstrap::connection::host_and_port;
use crate::running::node_bootstrap::servers::{self, Known};
use crate::running::preflight::Status;
use crate::state::data_dir::membership::Membership;

/// Allows for one lost SYN.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const TUNNEL_TIMEOUT: Duration = Duration::from_secs(7);

/// Opens a TCP connection, and closes it.
pub(super) async fn connect(address: impl ToSocketAddrs) -> io::Result<()> {
    timeout(CONNECT_TIMEOUT, TcpStream::connect(address))
        .await?
        .map(drop)
}

/// The client and Raft ports of the other servers.
pub(super) async fn store(data_dir: &Path) -> Vec<(String, Finding)> {
    let Some(own) = Membership::read(data_dir).ok().and_then(|it| it.peer) else {
        return Vec::new();
    };
    let admin = Admin {
        data_dir: data_dir.to_owned(),
    };
    let listed = async { members::read(admin.store().ok()?).await.ok() }.await;
    let addresses: BTreeSet<SocketAddr> = match listed {
        Some(list) => {
            let others = list.members.iter().filter(|it| it.name != own.name);
            let urls = others.flat_map(|it| it.client_ur_ls.iter().chain(&it.peer_ur_ls));
            urls.filter_map(|url| socket_address(url)).collect()
        }
        // The record lacks the others' Raft ports, which are usually this server's.
        None => {
            let others = own.others.iter().filter_map(|url| socket_address(url));
            others
                .flat_map(|it| [it, SocketAddr::new(it.ip(), own.address.port())])
                .collect()
        }
    };
    let tests = addresses
        .into_iter()
        .map(|it| require("path-store", it.ip().to_string(), it.port()));
    join_all(tests).await
}

/// The failures of a worker that reaches none of the servers it knows. Some of those may have left the cluster.
pub(super) async fn any_api(data_dir: &Path) -> Vec<(String, Finding)> {
    let urls = Known::read(data_dir).map(|it| it.urls).unwrap_or_default();
    let servers = urls.iter().filter_map(|url| host_and_port(url));
    let tests = servers.map(|(host, port)| require("path-api", host, port));
    let mut findings = join_all(tests).await;
    if findings.iter().any(|it| it.1.status == Status::Ok) {
        findings.clear();
    }
    findings
}

/// The API ports of the servers among `peers`, at any of their addresses. This machine has a working server, so a closed
/// port is a warning.
pub(super) async fn api(client: &Client, peers: &[Peer]) -> Vec<(String, Finding)> {
    let Ok(Ok(urls)) = timeout(READ_TIMEOUT, servers::advertised(client)).await else {
        return Vec::new();
    };
    let advertised = Vec::from_iter(urls.iter().filter_map(|url| socket_address(url)));
    let tests = peers.iter().filter_map(|peer| {
        let ips = [&peer.external[..], &peer.internal[..]].concat();
        let port = advertised.iter().find(|it| ips.contains(&it.ip()))?.port();
        Some(async move {
            let results = join_all(ips.into_iter().map(|ip| connect((ip, port)))).await;
            let best = results.into_iter().min_by_key(Result::is_err)?;
            Some((
                peer.name.clone(),
                finding("path-api", port, best, Status::Warning),
            ))
        })
    });
    join_all(tests).await.into_iter().flatten().collect()
}

/// Whether this server reaches a kubelet, directly or through the node's tunnel.
pub(super) async fn kubelet(client: &Client, peer: &Peer) -> Finding {
    const CHECK: &str = "path-kubelet";
    let port = peer.kubelet_port;
    if let Some(ip) = peer.internal.first()
        && connect((*ip, port)).await.is_ok()
    {
        return finding(CHECK, port, Ok(()), Status::Failure);
    }
    let health = async {
        let path = format!("/api/v1/nodes/{}/proxy/healthz", peer.name);
        let request = http::Request::get(path).body(Vec::new()).ok()?;
        call::within(TUNNEL_TIMEOUT, client.request_text(request))
            .await
            .ok()
    };
    let (status, effect) = match health.await {
        Some(_) => (Status::Ok, "logs, exec and metrics use the node's tunnel"),
        None => (
            Status::Failure,
            "no tunnel serves logs, exec and metrics either: open the port for the servers, or see the node's log",
        ),
    };
    Finding::new(
        CHECK,
        status,
        format!("TCP port {port} is not reachable; {effect}"),
    )
}

async fn require(check: &'static str, host: String, port: u16) -> (String, Finding) {
    let result = connect((host.as_str(), port)).await;
    (host, finding(check, port, result, Status::Failure))
}

fn finding(check: &'static str, port: u16, result: io::Result<()>, if_closed: Status) -> Finding {
    let Err(error) = result else {
        return Finding::new(check, Status::Ok, format!("TCP port {port} is open"));
    };
    let message = format!(
        "TCP port {port} is blocked, or the server is stopped ({error}): open the port for this machine, or start the \
         server"
    );
    Finding::new(check, if_closed, message)
}

fn socket_address(url: &str) -> Option<SocketAddr> {
    url.strip_prefix("https://")?.parse().ok()
}

//! Forwards the nodes' DNS queries from the host's network namespace, where a resolver on loopback can be reached.
//! The host's `resolv.conf` is read for each query, since it changes with a laptop's network.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::Semaphore;

use super::network::subnet_of;

const RESOLV_CONF: &str = "/etc/resolv.conf";
/// After this, a query goes to the next resolver as well.
const STAGGER: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(5);
/// Queries beyond this many are dropped.
const MAX_IN_FLIGHT: usize = 512;
/// The largest message that EDNS clients announce.
const MAX_MESSAGE: usize = 4096;

/// Serves on the gateway's address, and returns the UDP and the TCP socket.
pub(crate) async fn start(gateway: IpAddr) -> anyhow::Result<[SocketAddr; 2]> {
    let any = (gateway, 0);
    let failed = "failed to listen for DNS queries";
    let udp = UdpSocket::bind(any).await.context(failed)?;
    let tcp = TcpListener::bind(any).await.context(failed)?;
    let addresses = [udp.local_addr()?, tcp.local_addr()?];
    let targets = move |client: SocketAddr| match subnet_of(gateway).contains(client.ip()) {
        true => resolvers(),
        false => Vec::new(),
    };
    tokio::spawn(serve(Arc::new(udp), targets));
    tokio::spawn(super::tcp::forward(tcp, targets));
    Ok(addresses)
}

/// A node's `resolv.conf`: the host's, with the relay as the only server.
pub(crate) fn resolv_conf(gateway: IpAddr) -> String {
    let host = std::fs::read_to_string(RESOLV_CONF).unwrap_or_default();
    let kept = host.lines().filter(|line| {
        matches!(
            line.split_whitespace().next(),
            Some("search" | "domain" | "options")
        )
    });
    let server = format!("nameserver {gateway}\n");
    kept.fold(server, |text, line| text + line + "\n")
}

fn resolvers() -> Vec<SocketAddr> {
    let text = std::fs::read_to_string(RESOLV_CONF).unwrap_or_default();
    let listed = kubelet::dns::read(&text).servers;
    let mut all: Vec<IpAddr> = listed.iter().filter_map(|it| it.parse().ok()).collect();
    if all.is_empty() {
        // The C library's default.
        all.push(Ipv4Addr::LOCALHOST.into());
    }
    all.into_iter().map(|ip| (ip, 53).into()).collect()
}

async fn serve(socket: Arc<UdpSocket>, targets: impl Fn(SocketAddr) -> Vec<SocketAddr>) {
    let (slots, mut buffer) = (Arc::new(Semaphore::new(MAX_IN_FLIGHT)), [0; MAX_MESSAGE]);
    loop {
        let Ok((length, client)) = socket.recv_from(&mut buffer).await else {
            continue;
        };
        let (resolvers, slot) = (targets(client), slots.clone().try_acquire_owned());
        let Some(slot) = slot.ok().filter(|_| !resolvers.is_empty()) else {
            continue;
        };
        let (socket, query) = (socket.clone(), buffer[..length].to_vec());
        tokio::spawn(async move {
            let attempts = resolvers.into_iter().zip(0..);
            let attempts =
                attempts.map(|(to, turn)| Box::pin(exchange(&query, to, STAGGER * turn)));
            let first = tokio::time::timeout(TIMEOUT, futures::future::select_ok(attempts));
            if let Ok(Ok((response, _))) = first.await {
                // The client repeats a query that gets no response.
                let _ = socket.send_to(&response, client).await;
            }
            drop(slot);
        });
    }
}

async fn exchange(query: &[u8], resolver: SocketAddr, delay: Duration) -> std::io::Result<Vec<u8>> {
    if !delay.is_zero() {
        tokio::time::sleep(delay).await;
    }
    let any: IpAddr = match resolver {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(resolver).await?;
    socket.send(query).await?;
    let mut response = Vec::with_capacity(MAX_MESSAGE);
    socket.recv_buf(&mut response).await?;
    Ok(response)
}

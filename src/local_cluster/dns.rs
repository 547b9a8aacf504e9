//! The nodes' DNS server. It answers its own [`names`], and forwards other queries from the host's network namespace,
//! where a resolver on loopback can be reached. The host's `resolv.conf` is read for each query, since it changes with a
//! laptop's network.

mod names;
#[cfg(test)]
mod tests;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use nftables::Prefix;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::Semaphore;

pub(crate) use self::names::DOMAIN;
use super::network::subnet_of;
use super::state::Home;
use super::{tcp, udp};

const RESOLV_CONF: &str = "/etc/resolv.conf";
/// After this, a query goes to the next resolver as well.
const STAGGER: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(5);
/// Queries beyond this many are dropped.
const MAX_IN_FLIGHT: usize = 512;
/// The largest message that EDNS clients announce.
const MAX_MESSAGE: usize = 4096;

/// Serves on the gateway's address, and returns the UDP and the TCP socket.
pub(crate) async fn start(home: &Home, gateway: IpAddr) -> anyhow::Result<[SocketAddr; 2]> {
    let any = (gateway, 0);
    let failed = "failed to listen for DNS queries";
    let udp = UdpSocket::bind(any).await.context(failed)?;
    let tcp = TcpListener::bind(any).await.context(failed)?;
    let addresses = [udp.local_addr()?, tcp.local_addr()?];
    tokio::spawn(serve_udp(Arc::new(udp), home.clone(), subnet_of(gateway)));
    tokio::spawn(serve_tcp(tcp, home.clone(), subnet_of(gateway)));
    Ok(addresses)
}

/// A node's `resolv.conf`: the host's, with the relay as the only server and its domain as the first to search.
pub(crate) fn resolv_conf(gateway: IpAddr) -> String {
    let host = std::fs::read_to_string(RESOLV_CONF).unwrap_or_default();
    derive_resolv_conf(&host, gateway)
}

fn derive_resolv_conf(host: &str, gateway: IpAddr) -> String {
    // `domain` is the older form of `search`, which the kubelet does not read.
    let mut config = kubelet::dns::read(&format!("\n{host}").replace("\ndomain", "\nsearch"));
    config.searches.insert(0, DOMAIN.to_owned());
    let mut lines = vec![
        format!("nameserver {gateway}\n"),
        format!("search {}\n", config.searches.join(" ")),
    ];
    if !config.options.is_empty() {
        lines.push(format!("options {}\n", config.options.join(" ")));
    }
    lines.concat()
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

async fn serve_udp(socket: Arc<UdpSocket>, home: Home, clients: Prefix) {
    let (slots, mut buffer) = (Arc::new(Semaphore::new(MAX_IN_FLIGHT)), [0; MAX_MESSAGE]);
    loop {
        let Ok((length, client)) = socket.recv_from(&mut buffer).await else {
            continue;
        };
        if !clients.contains(client.ip()) {
            continue;
        }
        if let Some(response) = names::answer(&buffer[..length], || home.spec().ok()) {
            // The client repeats a query that gets no response.
            let _ = socket.send_to(&response, client).await;
            continue;
        }
        let Ok(slot) = slots.clone().try_acquire_owned() else {
            continue;
        };
        let (socket, query) = (socket.clone(), buffer[..length].to_vec());
        tokio::spawn(async move {
            let attempts = resolvers().into_iter().zip(0..);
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

async fn exchange(query: &[u8], resolver: SocketAddr, delay: Duration) -> io::Result<Vec<u8>> {
    if !delay.is_zero() {
        tokio::time::sleep(delay).await;
    }
    let socket = udp::connect(resolver).await?;
    socket.send(query).await?;
    let mut response = Vec::with_capacity(MAX_MESSAGE);
    socket.recv_buf(&mut response).await?;
    Ok(response)
}

async fn serve_tcp(listener: TcpListener, home: Home, clients: Prefix) {
    loop {
        let (client, from) = tcp::accept(&listener).await;
        if clients.contains(from.ip()) {
            tokio::spawn(serve_connection(client, home.clone()));
        }
    }
}

/// Answers queries until the client closes the connection or is idle.
async fn serve_connection(mut client: TcpStream, home: Home) -> io::Result<()> {
    loop {
        let query = read_message(&mut client).await?;
        let response = if let Some(response) = names::answer(&query, || home.spec().ok()) {
            response
        } else {
            let mut resolver = tcp::connect(resolvers()).await?;
            write_message(&mut resolver, &query).await?;
            read_message(&mut resolver).await?
        };
        write_message(&mut client, &response).await?;
    }
}

async fn read_message(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let read = async {
        let mut message = vec![0; stream.read_u16().await?.into()];
        stream.read_exact(&mut message).await?;
        Ok(message)
    };
    tokio::time::timeout(TIMEOUT, read).await?
}

async fn write_message(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    let length = u16::try_from(message.len()).map_err(io::Error::other)?;
    stream
        .write_all(&[&length.to_be_bytes(), message].concat())
        .await
}

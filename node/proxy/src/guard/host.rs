//! The node's addresses, and the sockets that listen on them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

use futures::TryStreamExt as _;
use nftables::{TCP, UDP};
use rtnetlink::packet_route::address::AddressMessage;

use crate::netlink;

/// How long a port stays a program's after its socket is gone, so that a restart does not lose it.
pub(super) const GRACE_PERIOD: Duration = Duration::from_secs(30);
/// `TCP_LISTEN`, and `TCP_CLOSE`, which is the state of a UDP socket without a peer.
const TCP_LISTENING: &str = "0A";
const UDP_LISTENING: &str = "07";

/// A protocol and a local address.
pub(super) type Listener = (u8, SocketAddr);

#[derive(Default)]
pub(super) struct Host {
    pub(super) addresses: BTreeSet<IpAddr>,
    pub(super) wireguard_port: Option<u16>,
    current: BTreeSet<Listener>,
    /// When each was last seen.
    recent: BTreeMap<Listener, Instant>,
}

impl Host {
    /// What cannot be read stays as it was.
    pub(super) async fn refresh(&mut self) -> io::Result<()> {
        self.wireguard_port = crate::wireguard::listener().await.map(|it| it.1);
        self.observe(netlink::blocking(listeners).await?, Instant::now());
        self.addresses = addresses().await?;
        Ok(())
    }

    pub(super) fn observe(&mut self, listeners: BTreeSet<Listener>, now: Instant) {
        self.recent.retain(|_, seen| now - *seen < GRACE_PERIOD);
        self.recent.extend(listeners.iter().map(|it| (*it, now)));
        self.current = listeners;
    }

    /// Whether a socket listens on this port of all addresses.
    pub(super) fn listens_everywhere(&self, protocol: u8, port: u16) -> bool {
        wildcards(port).any(|it| self.current.contains(&(protocol, it)))
    }

    /// Whether a socket gets what is sent to a local address, or did within the grace period.
    pub(super) fn listens_at(&self, protocol: u8, address: SocketAddr) -> bool {
        let mut candidates = wildcards(address.port()).chain([address]);
        candidates.any(|it| self.recent.contains_key(&(protocol, it)))
    }
}

/// An IPv6 socket usually takes IPv4 too.
pub(super) fn wildcards(port: u16) -> impl Iterator<Item = SocketAddr> {
    let ips: [IpAddr; 2] = [Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()];
    ips.into_iter().map(move |ip| SocketAddr::new(ip, port))
}

async fn addresses() -> io::Result<BTreeSet<IpAddr>> {
    let handle = netlink::connect()?;
    let messages = handle.address().get().execute().try_collect().await;
    let messages: Vec<AddressMessage> = messages.map_err(io::Error::other)?;
    Ok(messages.iter().filter_map(netlink::local_address).collect())
}

fn listeners() -> io::Result<BTreeSet<Listener>> {
    let mut found = BTreeSet::new();
    for (name, protocol) in [("tcp", TCP), ("tcp6", TCP), ("udp", UDP), ("udp6", UDP)] {
        let file = match File::open(format!("/proc/thread-self/net/{name}")) {
            // A kernel without IPv6.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            file => file?,
        };
        for line in BufReader::new(file).lines().skip(1) {
            let line = line?;
            let mut fields = line.split_whitespace();
            let (local, state) = (fields.nth(1), fields.nth(1).unwrap_or_default());
            match (protocol, state) {
                (TCP, TCP_LISTENING) | (UDP, UDP_LISTENING) => {
                    found.extend(local.and_then(parse_address).map(|it| (protocol, it)));
                }
                // The kernel lists TCP's listeners before its connections, which may be very many.
                (TCP, _) => break,
                _ => {}
            }
        }
    }
    Ok(found)
}

/// Reads `0100007F:0016`: the address as 32-bit words in the host's byte order, and the port.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..words.len()).step_by(8) {
        let word = u32::from_str_radix(words.get(start..start + 8)?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(bytes) => IpAddr::from(bytes),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

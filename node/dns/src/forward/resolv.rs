//! Upstream name servers from `resolv.conf`.

use std::net::{SocketAddr, SocketAddrV6};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::time::Duration;

pub(crate) const PORT: u16 = 53;
/// The C library's limit of nameservers.
const MAX_SERVERS: usize = 3;
/// How often the file is read.
pub(crate) const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// The servers in a file; none if it cannot be read.
pub(crate) fn read(file: &Path, own: &[SocketAddr]) -> Vec<SocketAddr> {
    parse(&std::fs::read_to_string(file).unwrap_or_default(), own)
}

/// The nameservers in a file, except this server. Also accepts `address#port`.
pub(super) fn parse(text: &str, own: &[SocketAddr]) -> Vec<SocketAddr> {
    let named = text.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let server = words
            .next()
            .filter(|word| *word == "nameserver")
            .and(words.next())?;
        let (address, port) = server.split_once('#').unwrap_or((server, ""));
        let port = port.parse().unwrap_or(PORT);
        Some(match address.split_once('%') {
            Some((ip, zone)) => {
                SocketAddrV6::new(ip.parse().ok()?, port, 0, scope_id(zone)?).into()
            }
            None => SocketAddr::new(address.parse().ok()?, port),
        })
    });
    named
        .filter(|server| !own.contains(server))
        .take(MAX_SERVERS)
        .collect()
}

/// The index of the interface of a link-local address.
fn scope_id(zone: &str) -> Option<u32> {
    let by_name =
        || rustix::net::netdevice::name_to_index(UnixDatagram::unbound().ok()?, zone).ok();
    zone.parse().ok().or_else(by_name)
}

//! Upstream name servers from `resolv.conf`.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

const DNS: u16 = 53;
/// As many as the C library reads.
const MAX_SERVERS: usize = 3;
/// How often the file is read.
pub(crate) const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// The servers in a file; none if it cannot be read.
pub(crate) fn read(file: &Path, own: &[IpAddr]) -> Vec<SocketAddr> {
    parse(&std::fs::read_to_string(file).unwrap_or_default(), own)
}

/// The servers that a file names, without ourselves. `address#port` is understood as well.
pub(super) fn parse(text: &str, own: &[IpAddr]) -> Vec<SocketAddr> {
    let named = text.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let server = words
            .next()
            .filter(|word| *word == "nameserver")
            .and(words.next())?;
        let (address, port) = server.split_once('#').unwrap_or((server, ""));
        let address: IpAddr = address.parse().ok()?;
        Some(SocketAddr::new(address, port.parse().unwrap_or(DNS)))
    });
    named
        .filter(|server| server.port() != DNS || !own.contains(&server.ip()))
        .take(MAX_SERVERS)
        .collect()
}

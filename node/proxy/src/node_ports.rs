//! The addresses that have node ports: CIDRs, and the keyword `primary` for the Node's own IPs.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr};

use nftables::{InvalidPrefix, Prefix};

/// Parses one item of `--nodeport-addresses`.
pub(crate) fn parse(text: &str) -> Result<Prefix, InvalidPrefix> {
    if text == "primary" {
        return Ok(primary());
    }
    text.parse()
}

/// Adds the first of `node_ips` in each family, if `configured` asks for the primary addresses.
///
/// The placeholder stays, so that a Node without addresses has no node ports: an empty list would open all.
pub(crate) fn resolve(configured: &[Prefix], node_ips: &[IpAddr]) -> Vec<Prefix> {
    let mut networks = configured.to_vec();
    if configured.contains(&primary()) {
        for ipv6 in [false, true] {
            let first = node_ips.iter().copied().find(|ip| ip.is_ipv6() == ipv6);
            networks.extend(first.filter(|ip| !ip.is_loopback()).map(only));
        }
    }
    networks
}

/// The placeholder for `primary` in a list of CIDRs. No interface has this address.
fn primary() -> Prefix {
    only(Ipv4Addr::UNSPECIFIED.into())
}

fn only(address: IpAddr) -> Prefix {
    let length = if address.is_ipv6() { 128 } else { 32 };
    Prefix::new(address, length).expect("the length is that of the address")
}

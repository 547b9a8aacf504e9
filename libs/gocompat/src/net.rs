//! IP addresses and CIDRs as Go's `net.ParseCIDR` and Kubernetes' "sloppy" parsers accept them.
//!
//! Only parsing is here; pass the result to `ipnet::IpNet::new`. `IpNet`'s own `FromStr` matches neither parser: it
//! accepts leading zeros in an IPv4 address, but only up to three digits per octet and two in the prefix length.

#[cfg(test)]
mod tests;

use std::net::IpAddr;

/// Parses `10.0.0.1/8` into the address, with its host bits, and a prefix length that is valid for its family.
#[must_use]
pub fn parse_cidr(text: &str) -> Option<(IpAddr, u8)> {
    let (address, length) = text.split_once('/')?;
    with_length(address.parse().ok()?, length)
}

/// Like [`parse_cidr`], with the address read by [`parse_ip_sloppy`].
#[must_use]
pub fn parse_cidr_sloppy(text: &str) -> Option<(IpAddr, u8)> {
    let (address, length) = text.split_once('/')?;
    with_length(parse_ip_sloppy(address)?, length)
}

/// Parses an IP address. The octets of an IPv4 address may have leading zeros, and are still decimal.
#[must_use]
pub fn parse_ip_sloppy(text: &str) -> Option<IpAddr> {
    text.parse().ok().or_else(|| {
        let octets: Vec<u8> = text.split('.').map(decimal).collect::<Option<_>>()?;
        <[u8; 4]>::try_from(octets).ok().map(IpAddr::from)
    })
}

/// Splits `host:port` and drops the brackets; `None` if there is no port or the host has bare colons.
#[must_use]
pub fn split_host_port(address: &str) -> Option<(&str, &str)> {
    if let Some(rest) = address.strip_prefix('[') {
        let (host, port) = rest.split_once(']')?;
        return port.strip_prefix(':').map(|port| (host, port));
    }
    let (host, port) = address.split_once(':')?;
    (!port.contains(':')).then_some((host, port))
}

fn with_length(address: IpAddr, length: &str) -> Option<(IpAddr, u8)> {
    let length = decimal(length)?;
    (length <= if address.is_ipv4() { 32 } else { 128 }).then_some((address, length))
}

/// Parses digits only: Rust's parser would also accept a leading `+`.
fn decimal(text: &str) -> Option<u8> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

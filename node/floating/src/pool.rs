//! Address pools: lists of addresses, ranges and CIDRs of both IP families.

#[cfg(test)]
mod tests;

use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::str::FromStr;

use ipnet::{IpAddrRange, IpNet, Ipv4AddrRange, Ipv6AddrRange};
use serde::{Deserialize, Serialize};

/// A pool, written as `192.0.2.10-192.0.2.19,192.0.2.32/28,2001:db8::7`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Pool(Vec<RangeInclusive<IpAddr>>);

/// Why a text is not a pool.
#[derive(Debug, thiserror::Error)]
pub enum InvalidPool {
    /// An item has none of the accepted forms.
    #[error("{0:?} is not an IP address, a CIDR, or a range such as 192.0.2.10-192.0.2.19")]
    Syntax(String),
    /// A range descends, or mixes families.
    #[error("the range {0} must ascend within one IP family")]
    Order(String),
    /// A CIDR does not start at its first address.
    #[error("the CIDR {0} has host bits: write the address alone, or {network}", network = .0.trunc())]
    HostBits(IpNet),
    /// An address is multicast, loopback or the like.
    #[error("{0} is not a unicast address that other machines can reach")]
    NotUnicast(IpAddr),
}

impl Pool {
    /// Whether it has no address.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether one of its ranges has the address.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|range| range.contains(&address))
    }

    /// Whether it has an address of that IP family.
    #[must_use]
    pub fn has_family(&self, is_ipv6: bool) -> bool {
        self.0.iter().any(|it| it.start().is_ipv6() == is_ipv6)
    }

    /// Its ranges.
    #[must_use]
    pub fn ranges(&self) -> &[RangeInclusive<IpAddr>] {
        &self.0
    }

    /// The first `limit` addresses of each range. An IPv6 range may be too large to visit.
    pub fn addresses(&self, limit: usize) -> impl Iterator<Item = IpAddr> {
        let ranges = self.0.iter().filter_map(expand);
        ranges.flat_map(move |range| range.take(limit))
    }
}

impl FromStr for Pool {
    type Err = InvalidPool;

    fn from_str(text: &str) -> Result<Self, InvalidPool> {
        if text.trim().is_empty() {
            return Ok(Self::default());
        }
        let ranges = text.split(',').map(|part| parse_range(part.trim()));
        ranges.collect::<Result<_, _>>().map(Self)
    }
}

impl fmt::Display for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, range) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { "," };
            write!(f, "{separator}{}", range.start())?;
            if range.start() != range.end() {
                write!(f, "-{}", range.end())?;
            }
        }
        Ok(())
    }
}

impl TryFrom<String> for Pool {
    type Error = InvalidPool;

    fn try_from(text: String) -> Result<Self, InvalidPool> {
        text.parse()
    }
}

impl From<Pool> for String {
    fn from(pool: Pool) -> Self {
        pool.to_string()
    }
}

fn parse_range(text: &str) -> Result<RangeInclusive<IpAddr>, InvalidPool> {
    let parse = |part: &str| {
        let address = part.trim().parse::<IpAddr>();
        address.map_err(|_| InvalidPool::Syntax(text.to_owned()))
    };
    let range = if let Ok(network) = text.parse::<IpNet>() {
        // People write one address with the length of its subnet, and do not mean the whole subnet.
        if network != network.trunc() {
            return Err(InvalidPool::HostBits(network));
        }
        network.network()..=network.broadcast()
    } else {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        parse(first)?..=parse(last)?
    };
    if range.is_empty() || expand(&range).is_none() {
        return Err(InvalidPool::Order(text.to_owned()));
    }
    for end in [*range.start(), *range.end()] {
        if !is_reachable(end) {
            return Err(InvalidPool::NotUnicast(end));
        }
    }
    Ok(range)
}

fn expand(range: &RangeInclusive<IpAddr>) -> Option<IpAddrRange> {
    match (*range.start(), *range.end()) {
        (IpAddr::V4(first), IpAddr::V4(last)) => Some(Ipv4AddrRange::new(first, last).into()),
        (IpAddr::V6(first), IpAddr::V6(last)) => Some(Ipv6AddrRange::new(first, last).into()),
        _ => None,
    }
}

fn is_reachable(address: IpAddr) -> bool {
    let is_special = match address {
        IpAddr::V4(it) => it.is_link_local() || it.is_broadcast(),
        IpAddr::V6(it) => it.is_unicast_link_local() || it.to_ipv4_mapped().is_some(),
    };
    !(is_special || address.is_unspecified() || address.is_loopback() || address.is_multicast())
}

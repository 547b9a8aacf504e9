//! The service CIDRs and the node port range from which ClusterIPs and node ports are allocated.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;

use crate::config_file::ConfigError;

/// A Service CIDR: an [`IpNet`] without host bits, and the rules for allocating cluster IPs from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cidr(IpNet);

/// The values of `--service-cluster-ip-range` and `--service-node-port-range`.
#[derive(Clone, Debug)]
pub struct Ranges {
    /// The Service CIDRs, primary IP family first.
    pub cidrs: Vec<Cidr>,
    /// The node port range.
    pub ports: RangeInclusive<u16>,
}

impl Ranges {
    /// Parses the ranges from their flags.
    ///
    /// # Errors
    /// A range is invalid. The messages match Kubernetes.
    pub(crate) fn read(cidrs: &[String], ports: &str) -> Result<Self, ConfigError> {
        let cidrs: Vec<Cidr> = cidrs
            .iter()
            .map(|text| {
                Cidr::read(text).ok_or_else(|| {
                    format!("--service-cluster-ip-range is not a valid CIDR: {text}")
                })
            })
            .collect::<Result<_, _>>()?;
        let is_double = cidrs.len() == 2 && cidrs[0].family() == cidrs[1].family();
        if cidrs.is_empty() || cidrs.len() > 2 || is_double {
            return Err(
                "--service-cluster-ip-range must contain one or two CIDRs of different families"
                    .into(),
            );
        }
        let numbers = ports.split_once('-').and_then(|(first, last)| {
            Some((first.trim().parse().ok()?, last.trim().parse().ok()?))
        });
        let (first, last): (u16, u16) =
            numbers
                .filter(|(first, last)| first <= last)
                .ok_or_else(|| {
                    format!("--service-node-port-range {ports:?} is not a valid port range")
                })?;
        Ok(Self {
            cidrs,
            ports: first..=last,
        })
    }

    /// Returns the CIDR of an IP family.
    #[must_use]
    pub(crate) fn of_family(&self, family: &str) -> Option<Cidr> {
        self.cidrs
            .iter()
            .copied()
            .find(|cidr| cidr.family() == family)
    }
}

impl Cidr {
    /// Parses a CIDR such as `10.96.0.0/12`.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (address, length) = gocompat::net::parse_cidr(text)?;
        Some(Self(IpNet::new(address, length).ok()?.trunc()))
    }

    /// `IPv4` or `IPv6`.
    #[must_use]
    pub fn family(&self) -> &'static str {
        match self.0 {
            IpNet::V4(_) => "IPv4",
            IpNet::V6(_) => "IPv6",
        }
    }

    /// The number of allocatable addresses, excluding the network and IPv4 broadcast addresses. As in Kubernetes, only
    /// the beginning of a large CIDR is used.
    #[must_use]
    pub fn size(&self) -> u128 {
        let host_bits = (self.0.max_prefix_len() - self.0.prefix_len()).min(64);
        let reserved = if self.0.addr().is_ipv4() { 2 } else { 1 };
        (1_u128 << host_bits).saturating_sub(reserved)
    }

    /// Returns the allocatable address at a zero-based offset.
    #[must_use]
    pub fn at(&self, offset: u128) -> IpAddr {
        let number = number(self.0.addr()) + 1 + offset;
        match u32::try_from(number) {
            Ok(number) if self.0.addr().is_ipv4() => IpAddr::V4(number.into()),
            _ => IpAddr::V6(number.into()),
        }
    }

    /// Whether an address can be allocated from this CIDR.
    #[must_use]
    pub(crate) fn is_allocatable(&self, ip: IpAddr) -> bool {
        let offset = number(ip).checked_sub(number(self.0.addr()));
        self.0.contains(&ip) && offset.is_some_and(|offset| (1..=self.size()).contains(&offset))
    }

    /// Returns the size of the static band: the lowest addresses, which dynamic allocation uses last (KEP-3070).
    #[must_use]
    pub(crate) fn band(&self) -> u128 {
        let size = self.size();
        if size < 16 {
            0
        } else {
            (size / 16).clamp(16, 256)
        }
    }
}

impl std::fmt::Display for Cidr {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

fn number(ip: IpAddr) -> u128 {
    match ip {
        IpAddr::V4(ip) => u128::from(u32::from(ip)),
        IpAddr::V6(ip) => ip.into(),
    }
}

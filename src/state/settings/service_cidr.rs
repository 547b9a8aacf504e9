//! The Service CIDR: its record in the data directory, and clashes with the host's own networks.

#[cfg(test)]
mod tests;

use std::fmt;
use std::net::IpAddr;
use std::path::Path;
use std::str::FromStr;

use anyhow::ensure;
use nftables::Prefix;

use super::cluster_cidr::slash_16;
use super::record;
use crate::host::ip_family::{self, Family, PerFamily};
use crate::host::machine::Route;

/// Beside the certificates, so that a backup of those has it. Without it the default applies.
pub(super) const RECORD: &str = "pki/service-cidr";

/// The ranges for cluster IPs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ServiceCidr(pub(crate) PerFamily<Prefix>);

impl ServiceCidr {
    /// The recorded CIDR, or the default.
    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        record::read(&data_dir.join(RECORD), Self::of_any_size)
    }

    /// Parses the ranges of an existing cluster.
    pub(crate) fn of_any_size(text: &str) -> anyhow::Result<Self> {
        PerFamily::parse(text, |it| Ok(Prefix::from_str(it)?)).map(Self)
    }

    /// The ranges, primary first.
    pub(crate) fn networks(self) -> Vec<Prefix> {
        self.0.values().collect()
    }

    /// The cluster IP of the Service `kubernetes`.
    pub(crate) fn api_server(self) -> IpAddr {
        ip_family::address_at(self.0.primary, 1)
    }

    /// The cluster IP of DNS, by kubeadm's convention.
    pub(crate) fn dns(self) -> IpAddr {
        ip_family::address_at(self.0.primary, 10)
    }

    /// The host's networks that overlap.
    pub(crate) fn clashes(self, routes: &[Route]) -> Vec<&Route> {
        // The IPv6 routes are those of all tables, with the node's own route to the Services.
        let others = routes
            .iter()
            .filter(|it| self.0.get(Family::V6) != Some(it.network));
        others
            .filter(|route| self.0.values().any(|it| route.overlaps(it)))
            .collect()
    }
}

pub(crate) fn default_range(family: Family) -> Prefix {
    let text = match family {
        Family::V4 => "10.96.0.0/12",
        Family::V6 => "fd00:10:96::/112",
    };
    text.parse().expect("the defaults are CIDRs")
}

/// `range` or, if the host has an IPv4 network there, the first private /16 that neither the host nor `pods` use. Those
/// within the default range come first, since manifests count on its first addresses.
pub(super) fn avoiding(range: Prefix, pods: Option<PerFamily<Prefix>>, routes: &[Route]) -> Prefix {
    let is_free = |range: Prefix| {
        ServiceCidr(PerFamily::single(range))
            .clashes(routes)
            .is_empty()
    };
    if range.is_ipv6() || is_free(range) {
        return range;
    }
    let has_pods = |range: Prefix| {
        pods.and_then(|it| it.get(Family::V4))
            .is_some_and(|it| it.contains(range.address()) || range.contains(it.address()))
    };
    let candidates = (96..=111).map(|second| slash_16(10, second));
    let mut candidates = candidates.chain((16..=30).rev().map(|second| slash_16(172, second)));
    candidates
        .find(|it| is_free(*it) && !has_pods(*it))
        .unwrap_or(range)
}

impl Default for ServiceCidr {
    fn default() -> Self {
        Self(PerFamily::single(default_range(Family::V4)))
    }
}

impl FromStr for ServiceCidr {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let parsed = Self::of_any_size(text)?;
        for range in parsed.0.values() {
            let lengths = if range.is_ipv6() { 64..=124 } else { 12..=28 };
            ensure!(
                lengths.contains(&range.length()),
                "expected an IPv4 CIDR from /12 to /28, or an IPv6 CIDR from /64 to /124"
            );
            ensure!(
                ip_family::is_ipv4_or_routable(range.address()),
                "Services cannot have addresses in {range}"
            );
        }
        Ok(parsed)
    }
}

impl fmt::Display for ServiceCidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

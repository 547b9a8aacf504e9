//! The IP families of a cluster, and the addresses that follow from them.
//!
//! Every node has an IPv4 address, also in an IPv6-only cluster, because many hosts and registries have no IPv6. Its
//! IPv6 address is derived from that one, so it needs no allocation and no record.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use anyhow::{Context, ensure};
use nftables::Prefix;
use serde::{Deserialize, Serialize};

use super::ranges::given_ranges;

/// The first 32 bits of the nodes' unique local addresses.
const ULA: [u16; 2] = [0xfd7c, 0x91e5];
const DISABLE_IPV6: &str = "/proc/sys/net/ipv6/conf/default/disable_ipv6";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum IpFamily {
    #[default]
    Ipv4,
    Ipv6,
    Dual,
}

impl IpFamily {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ipv4 => "ipv4",
            Self::Ipv6 => "ipv6",
            Self::Dual => "dual",
        }
    }

    pub(crate) fn has_ipv6(self) -> bool {
        self != Self::Ipv4
    }

    /// All addresses of the link that has this IPv4 address.
    pub(crate) fn on_link(self, address: Ipv4Addr) -> Vec<IpAddr> {
        match self {
            Self::Ipv4 => vec![address.into()],
            Self::Ipv6 | Self::Dual => vec![address.into(), to_ipv6(address)],
        }
    }

    /// Rejects a range of another family in the nodes' flags.
    pub(crate) fn check_ranges(self, arguments: &[String]) -> anyhow::Result<()> {
        for (flag, range) in given_ranges(arguments) {
            ensure!(
                self == Self::Dual || range.is_ipv6() == self.has_ipv6(),
                "{flag} {range} does not match --ip-family {}: pass another range, or another --ip-family before `--`",
                self.name()
            );
        }
        Ok(())
    }

    /// Checks that new links on the host can have addresses of these families.
    pub(crate) fn check_host(self) -> anyhow::Result<()> {
        if self.has_ipv6() {
            let disabled = fs::read_to_string(DISABLE_IPV6).ok().context(
                "the cluster requires IPv6, and the kernel has none: run `modprobe ipv6`, or boot without ipv6.disable=1",
            )?;
            ensure!(
                disabled.trim() == "0",
                "the cluster requires IPv6, which is disabled on this host: run `sysctl net.ipv6.conf.default.disable_ipv6=0`"
            );
        }
        Ok(())
    }
}

/// The IPv6 address that goes with an IPv4 address. A /16 becomes a /48, and a /24 a /64.
pub(crate) fn to_ipv6(address: Ipv4Addr) -> IpAddr {
    let [a, b, c, d] = address.octets();
    let pool = u16::from_be_bytes([a, b]);
    Ipv6Addr::new(ULA[0], ULA[1], pool, c.into(), 0, 0, 0, d.into()).into()
}

/// The subnet of a node's or a gateway's address.
pub(crate) fn subnet_of(address: IpAddr) -> Prefix {
    let length = if address.is_ipv6() { 64 } else { 24 };
    Prefix::new(address, length).expect("the length fits the family")
}

/// The network around an address from which further clusters preferably take their subnets.
pub(crate) fn pool_of(address: IpAddr) -> Prefix {
    let length = if address.is_ipv6() { 48 } else { 16 };
    Prefix::new(address, length).expect("the length fits the family")
}

/// Addresses as the value of a flag, or a cell of a table.
pub(crate) fn comma_separated(addresses: &[IpAddr]) -> String {
    Vec::from_iter(addresses.iter().map(ToString::to_string)).join(",")
}

#[cfg(test)]
mod tests;

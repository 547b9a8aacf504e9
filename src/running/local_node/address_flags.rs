//! The flags for a machine's addresses, and the detection of those that they leave out.

use std::net::IpAddr;

use anyhow::{Context as _, ensure};

use super::offline;
use crate::host::ip_family::{self, Family, HasFamily as _, PerFamily};
use crate::host::machine;

/// The flags that give this machine's addresses.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct AddressFlags {
    /// IP address of this node, or one per IP family, comma-separated [default: the source address of the default route]
    #[arg(long, value_parser = ip_family::parse_addresses)]
    pub(crate) node_ip: Option<PerFamily<IpAddr>>,
    /// Address at which other networks reach this machine, or one per IP family: the Node's ExternalIP, and for a server
    /// also in its certificate and in join tokens
    #[arg(long, value_name = "IP", value_parser = ip_family::parse_external_addresses)]
    node_external_ip: Option<PerFamily<IpAddr>>,
}

impl AddressFlags {
    pub(crate) fn external(self) -> Vec<IpAddr> {
        self.node_external_ip
            .iter()
            .flat_map(|it| it.values())
            .collect()
    }

    /// The address of a family in `--node-ip`.
    pub(crate) fn given(self, family: Family) -> Option<IpAddr> {
        self.node_ip?.get(family)
    }

    /// The given or detected address of a family, or else the [last one](offline).
    pub(crate) fn of(self, family: Family) -> anyhow::Result<IpAddr> {
        let detect = || machine::address_of(family);
        let detect = || detect().or_else(|error| offline::address(family).ok_or(error));
        self.given(family).map_or_else(detect, Ok)
    }

    /// The families to assume while the cluster's are not known.
    pub(crate) fn families(self) -> PerFamily<Family> {
        match self.node_ip {
            Some(given) => given.families(),
            None if machine::ipv6::is_only_family() => PerFamily::single(Family::V6),
            None => PerFamily::single(Family::V4),
        }
    }

    /// The node's addresses in a cluster of these families. The secondary one may be missing.
    pub(crate) fn resolve(self, families: PerFamily<Family>) -> anyhow::Result<PerFamily<IpAddr>> {
        // Releases up to 0.1.1 accepted an IPv6 address in an IPv4 cluster.
        let is_foreign = |it: &PerFamily<IpAddr>| {
            it.primary.is_ipv6() && it.secondary.is_none() && families.get(Family::V6).is_none()
        };
        if let Some(given) = self.node_ip.filter(is_foreign) {
            return Ok(given);
        }
        self.check_families(families)?;
        Ok(PerFamily {
            primary: self.of(families.primary)?,
            secondary: families.secondary.and_then(|it| self.of(it).ok()),
        })
    }

    /// Checks that the machine has an address of each family. Later starts are more lenient: after a boot, an address
    /// may come late.
    pub(crate) fn check(self, families: PerFamily<Family>) -> anyhow::Result<()> {
        if families.get(Family::V6).is_some() {
            machine::ipv6::check()?;
        }
        for family in families.values() {
            let address = self
                .of(family)
                .with_context(|| format!("the cluster uses {family}"))?;
            ensure!(
                machine::is_assigned(address),
                "--node-ip {address} is not assigned to this machine: assign it, or pass another; an address in \
                 front of NAT belongs in --node-external-ip"
            );
        }
        self.check_families(families)
    }

    fn check_families(self, families: PerFamily<Family>) -> anyhow::Result<()> {
        for address in self.node_ip.iter().flat_map(|it| it.values()) {
            let family = address.family();
            ensure!(
                families.get(family).is_some(),
                "--node-ip {address} is an {family} address, but the cluster's only IP family is {families}"
            );
        }
        Ok(())
    }
}

//! The choice of a cluster's subnet and its ports on the host, and their clashes.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};

use anyhow::{Context, bail};
use nftables::Prefix;

use super::addresses::{Published, Subnet};
use super::host::BRIDGE;
use super::network::{pool_of, subnet_of, to_ipv6};
use super::ranges::{INNER_RANGES, parse_ranges, value_of};
use super::state::{Name, Spec};
use crate::host::machine::{Route, overlap};

/// The /16 networks from which subnets are chosen, each with the third byte to begin with.
const POOLS: [[u8; 3]; 3] = [[10, 213, 1], [172, 27, 1], [192, 168, 200]];
/// Above the port of `pintle up`, and below the ephemeral ones.
const API_PORTS: std::ops::Range<u16> = 6451..7000;

/// What a cluster's addresses must stay clear of.
pub(crate) struct Taken<'a> {
    pub(crate) clusters: &'a [(Name, Spec)],
    pub(crate) routes: &'a [Route],
    /// The cluster's own flags for `up`.
    pub(crate) arguments: &'a [String],
}

impl Taken<'_> {
    /// Checks the wanted subnet, or chooses one.
    pub(crate) fn subnet(&self, wanted: Option<Subnet>) -> anyhow::Result<Subnet> {
        if let Some(subnet) = wanted {
            return match self.clash(subnet) {
                Some(clash) => bail!("the subnet {subnet} {clash}: pass another --subnet, or none"),
                None => Ok(subnet),
            };
        }
        let in_use = self.pool().and_then(|pool| match pool.address() {
            IpAddr::V4(address) => Some([address.octets()[0], address.octets()[1], 1]),
            IpAddr::V6(_) => None,
        });
        let pools = POOLS.into_iter().chain(in_use);
        let mut subnets = pools.flat_map(|[a, b, first]| {
            (first..=254).map(move |c| Subnet(Ipv4Addr::new(a, b, c, 0)))
        });
        let free = subnets.find(|it| self.clash(*it).is_none());
        free.context("found no free subnet for the nodes: pass --subnet, or delete a cluster")
    }

    /// Why a subnet cannot be used.
    pub(crate) fn clash(&self, subnet: Subnet) -> Option<String> {
        if let Some((name, _)) = self.clusters.iter().find(|it| it.1.subnet == subnet) {
            return Some(format!("belongs to the cluster {name}"));
        }
        if let Some(route) = self.routes.iter().find(|it| it.overlaps(subnet.prefix())) {
            let (network, interface) = (route.network, &route.interface);
            return Some(format!("overlaps this machine's {network} on {interface}"));
        }
        let own = [subnet.prefix(), subnet_of(to_ipv6(subnet.0))];
        for (flag, default) in INNER_RANGES {
            let mut ranges = parse_ranges(value_of(self.arguments, flag).unwrap_or(default));
            if let Some(range) = ranges.find(|range| own.iter().any(|it| overlap(*range, *it))) {
                return Some(format!("overlaps the cluster's {flag} {range}"));
            }
        }
        let pool = self.pool().filter(|pool| *pool != subnet.pool())?;
        Some(format!("is outside {pool}, which all local clusters share"))
    }

    /// Checks the wanted ports, and returns that of the API.
    pub(crate) fn ports(&self, api: Option<u16>, published: &[Published]) -> anyhow::Result<u16> {
        let on_loopback = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let wanted = published.iter().map(|it| ("--publish", it.listen));
        // Held together, so that a port that is given twice is noticed.
        let mut held = Vec::new();
        for (flag, address) in wanted.chain(api.map(|it| ("--api-port", on_loopback(it)))) {
            if let Some(name) = self.owner(address) {
                bail!("{address} belongs to the cluster {name}: pass another port to {flag}");
            }
            held.push(TcpListener::bind(address).map_err(|error| {
                anyhow::anyhow!(
                    "failed to listen on {address} ({error}): pass another port to {flag}"
                )
            })?);
        }
        let is_free = |address| self.owner(address).is_none() && TcpListener::bind(address).is_ok();
        let chosen = api.or_else(|| API_PORTS.into_iter().find(|it| is_free(on_loopback(*it))));
        chosen.context("found no free port on 127.0.0.1 for the API: pass --api-port")
    }

    fn owner(&self, address: SocketAddr) -> Option<&Name> {
        let is_same = |other: SocketAddr| {
            let is_any = other.ip().is_unspecified() || address.ip().is_unspecified();
            other.port() == address.port() && (is_any || other.ip() == address.ip())
        };
        let found = self.clusters.iter().find(|(_, spec)| {
            is_same((Ipv4Addr::LOCALHOST, spec.api_port).into())
                || spec.published.iter().any(|it| is_same(it.listen))
        });
        found.map(|(name, _)| name)
    }

    /// The pool of the existing clusters, including running ones of other state directories.
    fn pool(&self) -> Option<Prefix> {
        let running = self.routes.iter().find(|it| it.interface == BRIDGE);
        let running = running.map(|it| pool_of(it.network.address()));
        running.or_else(|| Some(self.clusters.first()?.1.subnet.pool()))
    }
}

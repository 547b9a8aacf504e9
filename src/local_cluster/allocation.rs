//! The choice of a cluster's subnet, its Services' range and its ports on the host, and their clashes.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::Range;

use anyhow::{Context, bail, ensure};
use nftables::Prefix;

use super::addresses::{HostPort, Published, Subnet};
use super::links::BRIDGE;
use super::network::{pool_of, subnet_of, to_ipv6};
use super::ranges::{INNER_RANGES, SERVICE_FLAG, given_ranges, parse_ranges, value_of};
use super::state::{Home, Name, Spec, StateDir};
use crate::host::machine::{Route, overlap};

/// The /16 networks from which subnets are chosen, each with the third byte to begin with.
const POOLS: [[u8; 3]; 3] = [[10, 213, 1], [172, 27, 1], [192, 168, 200]];
/// Above the port of `pintle up`, and below the ephemeral ones.
const API_PORTS: Range<u16> = 6451..7000;
/// For published ports that may be any. They are below the node ports and the ephemeral ones.
const ANY_PORTS: Range<u16> = 20_000..30_000;

/// What a cluster's addresses must stay clear of.
pub(crate) struct Taken<'a> {
    pub(crate) clusters: &'a [(Name, Spec)],
    pub(crate) routes: &'a [Route],
    /// The cluster's own flags for `up`.
    pub(crate) arguments: &'a [String],
}

impl Taken<'_> {
    /// Checks the wanted subnet, or chooses one. That is part of a wider network of the host only if all are.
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
        let mut subnets: Vec<Subnet> = pools
            .flat_map(|[a, b, first]| (first..=254).map(move |c| Subnet(Ipv4Addr::new(a, b, c, 0))))
            .collect();
        let shared = self.pool();
        subnets.sort_by_cached_key(|it| {
            (
                self.wider_route(it.prefix()).is_some(),
                Some(it.pool()) != shared,
            )
        });
        let free = subnets.into_iter().find(|it| self.clash(*it).is_none());
        free.context("found no free subnet for the nodes: pass --subnet, or delete a cluster")
    }

    /// Why a subnet cannot be used.
    pub(crate) fn clash(&self, subnet: Subnet) -> Option<String> {
        if let Some((name, _)) = self.clusters.iter().find(|it| it.1.subnet == subnet) {
            return Some(format!("belongs to the cluster {name}"));
        }
        if let Some(route) = self.route_within(subnet.prefix()) {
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
        None
    }

    /// A route of the host, as of a VPN, from whose network a range would take a part.
    pub(crate) fn wider_route(&self, range: Prefix) -> Option<&Route> {
        let mut overlapping = self.routes.iter().filter(|it| it.overlaps(range));
        overlapping.find(|it| it.network.length() < range.length())
    }

    /// Checks the wanted ports, and returns that of the API.
    pub(crate) fn ports(&self, api: Option<u16>, published: &[Published]) -> anyhow::Result<u16> {
        let on_loopback = |port| HostPort::tcp((Ipv4Addr::LOCALHOST, port).into());
        let own: Vec<HostPort> = published.iter().map(Published::host_port).collect();
        for port in &own {
            self.check_free(*port, "--publish")?;
        }
        match api {
            Some(port) => self
                .check_free(on_loopback(port), "--api-port")
                .map(|()| port),
            None => self.free_port(on_loopback(0), API_PORTS, &own),
        }
    }

    /// Chooses what a new cluster has left open: host ports that are 0, and the range of routed Services.
    pub(crate) fn complete(&self, spec: &mut Spec) -> anyhow::Result<()> {
        let mut own = spec.host_ports();
        for published in spec.published.iter_mut().filter(|it| it.listen.port() == 0) {
            let port = self.free_port(published.host_port(), ANY_PORTS, &own)?;
            published.listen.set_port(port);
            own.push(published.host_port());
        }
        if spec.routes_services && value_of(&spec.arguments, SERVICE_FLAG).is_none() {
            let mut ranges = Vec::new();
            for address in spec.host_ips() {
                ranges.push(self.service_range(spec, address.is_ipv6())?.to_string());
            }
            spec.arguments
                .push(format!("{SERVICE_FLAG}={}", ranges.join(",")));
        }
        check_ports(spec)
    }

    /// Another port for the API of an existing cluster.
    pub(crate) fn free_api_port(&self, spec: &Spec) -> anyhow::Result<u16> {
        self.free_port(
            HostPort::tcp(spec.api_listen()),
            API_PORTS,
            &spec.host_ports(),
        )
    }

    /// Checks a port that `flag` asks for. A cluster holds its ports while it runs or is being created.
    pub(crate) fn check_free(&self, port: HostPort, flag: &str) -> anyhow::Result<()> {
        let probed = port.probe();
        let holds = |spec: &Spec| !spec.is_complete || (probed.is_err() && !spec.is_stopped());
        if let Some((name, _)) = self.users_of(port).find(|(_, spec)| holds(spec)) {
            bail!("{port} belongs to the cluster {name}: pass another port to {flag}");
        }
        if let Err(error) = probed {
            bail!("failed to listen on {port} ({error}): pass another port to {flag}");
        }
        Ok(())
    }

    /// A number for `port` that no cluster has, not even a stopped one.
    fn free_port(
        &self,
        mut port: HostPort,
        numbers: Range<u16>,
        own: &[HostPort],
    ) -> anyhow::Result<u16> {
        for number in numbers {
            port.address.set_port(number);
            let is_used =
                own.iter().any(|it| it.overlaps(port)) || self.users_of(port).next().is_some();
            if !is_used && port.probe().is_ok() {
                return Ok(number);
            }
        }
        bail!("found no free port on {}: name one", port.address.ip())
    }

    fn users_of(&self, port: HostPort) -> impl Iterator<Item = &(Name, Spec)> {
        let clusters = self.clusters.iter();
        clusters.filter(move |(_, spec)| spec.host_ports().iter().any(|it| it.overlaps(port)))
    }

    /// A range that no other cluster has, and that is not the default of later ones.
    fn service_range(&self, spec: &Spec, is_ipv6: bool) -> anyhow::Result<Prefix> {
        let mut used = spec.subnets();
        used.extend(
            given_ranges(&spec.arguments)
                .into_iter()
                .map(|(_, range)| range),
        );
        for (_, other) in self.clusters {
            used.extend(other.subnets());
            used.extend(other.service_ranges());
        }
        let free = service_candidates()
            .filter(|range| range.is_ipv6() == is_ipv6 && self.route_within(*range).is_none())
            .filter(|range| !used.iter().any(|it| overlap(*it, *range)));
        let best = free.min_by_key(|it| self.wider_route(*it).is_some());
        best.context("found no free range for the Services: pass one with `-- --service-cidr`")
    }

    /// A route of the host to all of a range or to a part of it.
    fn route_within(&self, range: Prefix) -> Option<&Route> {
        let mut overlapping = self.routes.iter().filter(|it| it.overlaps(range));
        overlapping.find(|it| it.network.length() >= range.length())
    }

    /// The pool of the existing clusters, including running ones of other state directories.
    fn pool(&self) -> Option<Prefix> {
        let is_subnet =
            |it: &&Route| it.interface == BRIDGE && !it.has_gateway && !it.network.is_ipv6();
        let running = self.routes.iter().find(is_subnet);
        let running = running.map(|it| pool_of(it.network.address()));
        running.or_else(|| Some(self.clusters.first()?.1.subnet.pool()))
    }
}

/// Checks that a cluster's ports can all be open at once, and lead to nodes that it has.
pub(super) fn check_ports(spec: &Spec) -> anyhow::Result<()> {
    let ports = spec.host_ports();
    for (position, port) in ports.iter().enumerate() {
        if let Some(earlier) = ports[..position].iter().find(|it| it.overlaps(*port)) {
            bail!("the cluster would listen on {earlier} twice: pass another port to --publish");
        }
    }
    let names: Vec<&str> = spec.nodes.iter().map(|it| it.name.as_str()).collect();
    for published in &spec.published {
        ensure!(
            published
                .node
                .as_deref()
                .is_none_or(|it| names.contains(&it)),
            "{published} leads to no node: the cluster has {}",
            names.join(", ")
        );
    }
    Ok(())
}

/// The readable clusters in the same state directory.
pub(super) fn other_clusters(home: &Home) -> Vec<(Name, Spec)> {
    let Ok(all) = StateDir::new(home.state_dir()) else {
        return Vec::new();
    };
    let names = all.names().unwrap_or_default();
    let others = names.iter().filter(|it| **it != home.name);
    others
        .filter_map(|it| Some((it.clone(), all.read(it).ok()?.spec)))
        .collect()
}

/// The ranges for routed Services, in the order of preference.
fn service_candidates() -> impl Iterator<Item = Prefix> {
    let large = (112..=175).map(|it| Prefix::new([10, it, 0, 0].into(), 16));
    let small = (0..16).map(|it| Prefix::new([172, 28, it * 16, 0].into(), 20));
    let ipv6 = (1..=80).map(|it| {
        Prefix::new(
            Ipv6Addr::new(0xfd00, 0x10, 0x112, it, 0, 0, 0, 0).into(),
            112,
        )
    });
    large.chain(small).chain(ipv6).flatten()
}

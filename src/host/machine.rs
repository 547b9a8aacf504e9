//! Host detection and preflight checks: the host name, the node IP, routes, and the root and cgroup requirements.

pub(crate) mod ipv6;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;

use anyhow::{Context, anyhow, bail};
use nftables::Prefix;
use procfs::FromRead as _;
use procfs::net::{RouteEntries, RouteEntry};

use crate::host::ip_family::Family;

/// An address of the documentation's range (RFC 5737): nothing is sent there, only the route is looked up.
const ROUTE_PROBE: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 1);

/// Routes shorter than this stand in for a default route, as those of a VPN do.
const SHORTEST_NETWORK: u8 = 8;
/// How the names of interfaces to pods begin; `*` is that of a blackhole route.
const POD_INTERFACES: [&str; 8] = [
    "pintle",
    "cni",
    "flannel",
    "cali",
    "cilium",
    "vxlan.calico",
    "tunl",
    "*",
];

/// A route to a network.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) network: Prefix,
    pub(crate) interface: String,
    /// Whether the network is behind a router.
    pub(crate) has_gateway: bool,
}

impl Route {
    /// Whether it leads to a network that shares addresses with `range`.
    pub(crate) fn overlaps(&self, range: Prefix) -> bool {
        self.network.length() >= SHORTEST_NETWORK && overlap(self.network, range)
    }

    /// Whether it is on an interface of Pintle's, or on one of the usual CNI plugins'.
    pub(crate) fn is_for_pods(&self) -> bool {
        is_pod_interface(&self.interface)
    }
}

/// Whether two ranges share an address.
pub(crate) fn overlap(one: Prefix, other: Prefix) -> bool {
    one.contains(other.address()) || other.contains(one.address())
}

/// The host name, in lower case.
pub(crate) fn host_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .to_lowercase()
}

/// The machine's address of a family.
pub(crate) fn address_of(family: Family) -> anyhow::Result<IpAddr> {
    match family {
        Family::V4 => address(),
        Family::V6 => ipv6::address(),
    }
}

/// The IPv4 address by which others reach this machine: that of its default route.
///
/// # Errors
/// There is no such route; the error lists the addresses to choose from.
pub(crate) fn address() -> anyhow::Result<IpAddr> {
    source_for(ROUTE_PROBE.into()).ok_or_else(|| {
        let mut choices: Vec<String> = routes().iter().filter_map(choice).collect();
        choices.dedup();
        let advice = match choices.is_empty() {
            true => "give an interface an address, and pass that as --node-ip".to_owned(),
            false => format!(
                "pass --node-ip with one of its addresses: {}",
                choices.join(", ")
            ),
        };
        anyhow!("failed to detect the node IP: this machine has no default route; {advice}")
    })
}

/// Whether an address is one of this machine's.
pub(crate) fn is_assigned(address: IpAddr) -> bool {
    address.is_unspecified() || osutil::address::is_local(address).unwrap_or(true)
}

/// Whether the machine is on any network but its pods'.
pub(crate) fn has_network() -> bool {
    routes().iter().any(|it| !it.is_for_pods()) || ipv6::address().is_ok()
}

/// The IPv4 routes of the main table; none if they cannot be read.
pub(crate) fn routes() -> Vec<Route> {
    let table = RouteEntries::from_file("/proc/thread-self/net/route");
    let route = |entry: RouteEntry| {
        Some(Route {
            network: Prefix::new(
                entry.destination.into(),
                entry.mask.to_bits().count_ones() as u8,
            )
            .ok()?,
            interface: entry.iface,
            has_gateway: !entry.gateway.is_unspecified(),
        })
    };
    table
        .into_iter()
        .flat_map(|it| it.0)
        .filter_map(route)
        .collect()
}

/// Checks that this machine can run pods, and prepares the cgroup of a container for them.
///
/// # Errors
/// Describes the first unmet requirement.
pub(crate) fn check() -> anyhow::Result<()> {
    check_root()?;
    if crate::host::container::is_rootless() {
        return Ok(());
    }
    check_cgroups()?;
    Ok(crate::host::container::cgroup::delegate()?)
}

/// Checks that this process is root's.
pub(crate) fn check_root() -> anyhow::Result<()> {
    if !rustix::process::geteuid().is_root() {
        bail!(
            "running pods requires root: use sudo (`{} ...`), `pintle cluster create dev`, which asks for it, or `pintle rootless up`, or pass --no-node to run only the control plane",
            crate::host::shell::sudo_pintle()
        );
    }
    Ok(())
}

/// Checks that cgroups are mounted.
pub(crate) fn check_cgroups() -> anyhow::Result<()> {
    let groups = Path::new("/sys/fs/cgroup");
    let signs = ["cgroup.controllers", "memory", "cpu"];
    if !signs.iter().any(|name| groups.join(name).exists()) {
        bail!("no cgroup file system at {}: mount one", groups.display());
    }
    Ok(())
}

fn is_pod_interface(name: &str) -> bool {
    POD_INTERFACES.iter().any(|prefix| name.starts_with(prefix))
}

/// The address that the machine would send from. Connecting a UDP socket sends nothing.
fn source_for(target: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = match target {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((target, 9)).ok()?;
    let source = socket.local_addr().ok()?.ip();
    // The kernel falls back on a floating address when the interface has lost its own.
    (!floating::host::is_floating(source)).then_some(source)
}

/// The machine's address in a route's network, as `192.0.2.1 (eth0)`, unless that network is the pods'.
fn choice(route: &Route) -> Option<String> {
    let IpAddr::V4(network) = route.network.address() else {
        return None;
    };
    let source = source_for(Ipv4Addr::from(u32::from(network) | 1).into())?;
    (!route.is_for_pods()).then(|| format!("{source} ({})", route.interface))
}

/// Checks that `address`, whose port `flag` sets, is free to listen on.
pub(crate) fn check_port(flag: &str, address: SocketAddr) -> anyhow::Result<()> {
    let bound = TcpListener::bind(address).map(drop);
    bound.with_context(|| format!("failed to listen on {address} ({flag})"))
}

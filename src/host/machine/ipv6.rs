//! The machine's IPv6 addresses and routes.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv6Addr};

use anyhow::{Context as _, ensure};
use nftables::Prefix;

use super::Route;

/// An address of the documentation's range (RFC 3849): nothing is sent there, only the route is looked up.
const ROUTE_PROBE: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0xffff, 0, 0, 0, 1);
/// `IFA_F_TEMPORARY`, `IFA_F_DADFAILED`, `IFA_F_DEPRECATED` and `IFA_F_TENTATIVE`.
const UNSTABLE: u128 = 0x01 | 0x08 | 0x20 | 0x40;

/// Whether the kernel has IPv6, and it is on for some interface.
pub(crate) fn is_enabled() -> bool {
    !read("if_inet6").is_empty()
}

/// Fails with the cause unless IPv6 [is enabled](is_enabled).
pub(crate) fn check() -> anyhow::Result<()> {
    ensure!(
        is_enabled(),
        "IPv6 is disabled on this machine: see the sysctl net.ipv6.conf.all.disable_ipv6 and the kernel parameter \
         ipv6.disable"
    );
    Ok(())
}

/// Whether the machine has a default route of IPv6 only, on an interface without IPv4.
pub(crate) fn is_only_family() -> bool {
    let has_ipv4 = |uplink: &Route| {
        super::routes()
            .iter()
            .any(|it| it.interface == uplink.interface)
    };
    super::address().is_err()
        && address().is_ok()
        && !routes()
            .iter()
            .any(|it| it.network.length() == 0 && has_ipv4(it))
}

/// A stable address on the interface of the IPv6 default route, or else on that of the IPv4 default route.
pub(super) fn address() -> anyhow::Result<IpAddr> {
    check()?;
    let source = match super::source_for(ROUTE_PROBE.into()) {
        Some(IpAddr::V6(source)) => source,
        _ => Ipv6Addr::UNSPECIFIED,
    };
    let default = super::routes()
        .into_iter()
        .find(|it| it.network.length() == 0);
    let interface = default.map(|it| it.interface).unwrap_or_default();
    stable(&read("if_inet6"), source, &interface).map(IpAddr::V6).context(
        "failed to detect the node IP: this machine has no stable, routable IPv6 address on the interface of a \
         default route; assign one, or pass another interface's as --node-ip",
    )
}

/// The routes to networks; none if they cannot be read.
pub(crate) fn routes() -> Vec<Route> {
    let parse = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let address = IpAddr::V6(hex(fields.first()?)?.into());
        let route = Route {
            network: Prefix::new(address, hex(fields.get(1)?)? as u8).ok()?,
            interface: (*fields.get(9)?).to_owned(),
            has_gateway: hex(fields.get(4)?)? != 0,
        };
        // The file also lists the local table, and unreachable routes.
        (route.network.length() < 128 && route.interface != "lo").then_some(route)
    };
    read("ipv6_route").lines().filter_map(parse).collect()
}

/// The stable address that is closest to `source` on its interface, or on `fallback` if `table` lacks `source`.
fn stable(table: &str, source: Ipv6Addr, fallback: &str) -> Option<Ipv6Addr> {
    let all = Vec::from_iter(table.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let (scope, flags) = (hex(fields.get(3)?)?, hex(fields.get(4)?)?);
        let is_stable = scope == 0 && (flags & UNSTABLE) == 0;
        Some((hex(fields.first()?)?, is_stable, *fields.get(5)?))
    }));
    let source = source.to_bits();
    // The kernel borrows the pod bridge's address for an uplink that has none.
    let own = all
        .iter()
        .find(|it| it.0 == source && !super::is_pod_interface(it.2));
    let interface = own.map_or(fallback, |it| it.2);
    let candidates = all
        .iter()
        .filter(|it| it.1 && it.2 == interface)
        .map(|it| it.0);
    // The host bits of a temporary source are random, and must not decide.
    let closest = candidates.min_by_key(|&it| (it != source, (it ^ source) >> 64, it));
    closest.map(Ipv6Addr::from_bits)
}

fn hex(text: &str) -> Option<u128> {
    u128::from_str_radix(text, 16).ok()
}

fn read(name: &str) -> String {
    std::fs::read_to_string(format!("/proc/thread-self/net/{name}")).unwrap_or_default()
}

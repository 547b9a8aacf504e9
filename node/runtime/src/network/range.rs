//! Address arithmetic on a pod CIDR: the first address is the node's gateway, the rest are allocated to pods.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nftables::Prefix;

/// The bridge's address, which is the pods' gateway.
pub(crate) fn gateway(range: &Prefix) -> IpAddr {
    address(number(range.address()) + 1, range.is_ipv6())
}

/// The next free pod IP after `after`. Round-robin allocation delays the reuse of released addresses.
pub(crate) fn next(
    range: &Prefix,
    after: Option<IpAddr>,
    taken: impl Fn(IpAddr) -> bool,
) -> Option<IpAddr> {
    let base = number(range.address());
    let width = if range.is_ipv6() { 128 } else { 32 };
    let size = 1_u128.checked_shl(width - u32::from(range.length()));
    let last = size.map_or(u128::MAX, |size| size - 1);
    // The last address is for broadcasts in IPv4, and the node's tunnel device has it in IPv6.
    let last = last.checked_sub(1)?;
    let start = after
        .filter(|after| range.contains(*after))
        .map_or(2, |after| number(after) - base + 1);
    (start..=last)
        .chain(2..start.min(last.saturating_add(1)))
        .map(|offset| address(base + offset, range.is_ipv6()))
        .find(|address| !taken(*address))
}

fn number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => u128::from(address.to_bits()),
        IpAddr::V6(address) => address.to_bits(),
    }
}

fn address(number: u128, ipv6: bool) -> IpAddr {
    if ipv6 {
        Ipv6Addr::from_bits(number).into()
    } else {
        // Offsets stay within the range, which stays within 32 bits.
        Ipv4Addr::from_bits(number as u32).into()
    }
}

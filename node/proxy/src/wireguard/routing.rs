//! The WireGuard device's link settings, and the routes into it.
//!
//! ```text
//! main         10.244.0.0/16 dev pintle-wg metric 80      unreachable 10.244.0.0/16 metric 81
//! table 51880  default dev pintle-wg metric 80            unreachable default metric 81
//! rule 80      fwmark 0x1000/0x1000 lookup 51880
//! ```
//! The unreachable routes outlast the device, so that its traffic never takes the default route.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::{fs, io};

use futures::TryStreamExt as _;
use nftables::Prefix;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::link::LinkFlags;
use rtnetlink::packet_route::route::{RouteAttribute, RouteHeader, RouteMessage, RouteType};
use rtnetlink::packet_route::rule::{RuleAction, RuleAttribute, RuleMessage};
use rtnetlink::{Handle, LinkUnspec, RouteMessageBuilder};
use rustix::io::Errno;

use super::Error;
use crate::netlink::{self, blocking, errno};
use crate::routes::{MIN_TUNNEL_MTU, OURS};

/// The bit of the packet mark that leads into the device.
pub(super) const MARK: u32 = 0x1000;
const TABLE: u32 = 51880;
const RULE_PRIORITY: u32 = 80;
const METRIC: u32 = 80;
const FALLBACK_METRIC: u32 = 81;
/// The outer IPv6, UDP and WireGuard headers. Over IPv4, 20 bytes are to spare for PPPoE and the like.
const OVERHEAD: u32 = 80;
const ETHERNET_MTU: u32 = 1500;

/// The device's MTU, from the smallest of the links that have the node's addresses.
pub(super) async fn mtu(handle: &Handle, addresses: &[IpAddr]) -> Result<u32, rtnetlink::Error> {
    let mut mtus = Vec::new();
    for address in addresses {
        let found: Vec<_> = handle
            .address()
            .get()
            .set_address_filter(*address)
            .execute()
            .try_collect()
            .await?;
        for address in found {
            let links: Vec<_> = handle
                .link()
                .get()
                .match_index(address.header.index)
                .execute()
                .try_collect()
                .await?;
            let links = links
                .iter()
                .filter(|it| !it.header.flags.contains(LinkFlags::Loopback));
            mtus.extend(links.filter_map(netlink::mtu));
        }
    }
    Ok(mtus
        .into_iter()
        .min()
        .unwrap_or(ETHERNET_MTU)
        .saturating_sub(OVERHEAD)
        .max(MIN_TUNNEL_MTU.into()))
}

/// Returns the link's index.
pub(super) async fn set_up_link(
    handle: &Handle,
    name: &str,
    mtu: u32,
    pods: &[Prefix],
) -> Result<u32, Error> {
    let link = netlink::find_link(handle, name)
        .await?
        .ok_or_else(|| io::Error::from(Errno::NODEV))?;
    let (index, name) = (link.header.index, name.to_owned());
    if !link.header.flags.contains(LinkFlags::Up) || netlink::mtu(&link) != Some(mtu) {
        handle
            .link()
            .set(LinkUnspec::new_with_index(index).mtu(mtu).up().build())
            .execute()
            .await?;
    }
    let addresses: Vec<_> = pods.iter().copied().map(Prefix::spare_address).collect();
    netlink::set_addresses(handle, index, &addresses).await?;
    blocking(move || loosen_reverse_path_filter(&name)).await?;
    Ok(index)
}

/// Adds what is missing of the routes and rules; without a device, only the unreachable routes.
pub(super) async fn ensure(
    handle: &Handle,
    cluster: &[Prefix],
    device: Option<u32>,
) -> Result<(), rtnetlink::Error> {
    let unless_exists = |added| match added {
        Err(error) if errno(&error) != Some(Errno::EXIST) => Err(error),
        _ => Ok(()),
    };
    for pods in cluster {
        let anywhere =
            Prefix::new(pods.address(), 0).expect("0 is a prefix length of both families");
        for (network, table) in [
            (*pods, RouteHeader::RT_TABLE_MAIN.into()),
            (anywhere, TABLE),
        ] {
            for device in [None].into_iter().chain(device.map(Some)) {
                unless_exists(
                    handle
                        .route()
                        .add(route(network, table, device))
                        .execute()
                        .await,
                )?;
            }
        }
        let mut add = handle.rule().add();
        *add.message_mut() = rule(if pods.is_ipv6() {
            AddressFamily::Inet6
        } else {
            AddressFamily::Inet
        });
        unless_exists(add.execute().await)?;
    }
    Ok(())
}

/// Removes what is left once the device is gone.
pub(super) async fn clear(handle: &Handle) -> Result<(), rtnetlink::Error> {
    for all in [
        RouteMessageBuilder::<Ipv4Addr>::new().build(),
        RouteMessageBuilder::<Ipv6Addr>::new().build(),
    ] {
        let routes: Vec<_> = handle.route().get(all).execute().try_collect().await?;
        let is_ours = |route: &RouteMessage| {
            route.header.protocol == OURS
                && route
                    .attributes
                    .contains(&RouteAttribute::Priority(FALLBACK_METRIC))
        };
        for route in routes.into_iter().filter(is_ours) {
            match handle
                .rule()
                .del(rule(route.header.address_family))
                .execute()
                .await
            {
                Err(error) if errno(&error) != Some(Errno::NOENT) => return Err(error),
                _ => handle.route().del(route).execute().await?,
            }
        }
    }
    Ok(())
}

fn route(network: Prefix, table: u32, device: Option<u32>) -> RouteMessage {
    let route = RouteMessageBuilder::<IpAddr>::new()
        .destination_prefix(network.address(), network.length());
    let route = route
        .expect("a prefix has a valid length")
        .table_id(table)
        .protocol(OURS);
    match device {
        Some(index) => route.output_interface(index).priority(METRIC).build(),
        None => route
            .kind(RouteType::Unreachable)
            .priority(FALLBACK_METRIC)
            .build(),
    }
}

fn rule(family: AddressFamily) -> RuleMessage {
    let mut rule = RuleMessage::default();
    (rule.header.family, rule.header.action) = (family, RuleAction::ToTable);
    rule.attributes = vec![
        RuleAttribute::Priority(RULE_PRIORITY),
        RuleAttribute::FwMark(MARK),
        RuleAttribute::FwMask(MARK),
        RuleAttribute::Table(TABLE),
    ];
    rule
}

/// Replies from other nodes' own addresses arrive by the device, which has checked their source already. The kernel
/// uses the greater of the interface's value and that of `all`.
fn loosen_reverse_path_filter(device: &str) -> io::Result<()> {
    let path = |name: &str| format!("/proc/sys/net/ipv4/conf/{name}/rp_filter");
    let wanted = if fs::read_to_string(path("all"))?.trim() == "0" {
        "0"
    } else {
        "2"
    };
    if fs::read_to_string(path(device))?.trim() != wanted {
        fs::write(path(device), wanted)?;
    }
    Ok(())
}

//! The host's routes, in all of its tables, and the routes and routing rules that lead to the clusters.
//!
//! A VPN may have a rule that sends packets to its own table before the main one is consulted. A cluster's range then
//! gets a rule ahead of that. There is none until it is needed: `ip rule add` places a rule relative to the first
//! existing one, so a standing rule would reorder those of `wg-quick`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use anyhow::{Context, ensure};
use futures::TryStreamExt as _;
use nftables::Prefix;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::route::{
    RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteProtocol, RouteType,
};
use rtnetlink::packet_route::rule::{RuleAction, RuleAttribute, RuleMessage};
use rtnetlink::{IpVersion, RouteMessageBuilder};
use rustix::io::Errno;

use super::links::{BRIDGE, ETHERNET_MTU, Links, errno};
use crate::host::ip_family::address_at;
use crate::host::machine::Route;

/// Marks our routes and rules. A node of `pintle up` uses 80, and removes the routes that have it.
const OURS: RouteProtocol = RouteProtocol::Other(81);
/// `RT_TABLE_LOCAL`, which has the host's own addresses.
const LOCAL_TABLE: u8 = 255;
/// Addresses of the documentation's ranges. Nothing is sent there: they stand for the outside in route lookups.
const OUTSIDE: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1)),
    IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, 1)),
];
/// IPv6's minimum of 1280, and room for WireGuard or VXLAN between the nodes.
const MIN_MTU: u32 = 1360;

/// A route of ours that leads through a node.
pub(super) struct NodeRoute {
    pub(super) range: Prefix,
    pub(super) node: IpAddr,
}

/// The networks that the host has routes to, the widest first. Its own addresses and its routers are among them.
pub(crate) async fn host_routes() -> anyhow::Result<Vec<Route>> {
    let host = Links::of_host()?;
    let names = host.names().await?;
    let mut routes = Vec::new();
    for message in list_routes(&host).await? {
        if matches!(message.header.kind, RouteType::Throw | RouteType::Broadcast) {
            continue;
        }
        let interface = link_of(&message).and_then(|index| names.get(&index));
        let router = gateway_of(&message).map(single_address);
        for network in destination_of(&message).into_iter().chain(router) {
            routes.push(Route {
                network,
                interface: interface.map_or("*", String::as_str).to_owned(),
                has_gateway: router.is_some_and(|it| it != network),
            });
        }
    }
    routes.sort_by_key(|it| it.network.length());
    Ok(routes)
}

/// The MTU for a cluster's links: that of the host's way to the outside, within limits.
pub(super) async fn cluster_mtu(host: &Links) -> anyhow::Result<u32> {
    let mut mtu = ETHERNET_MTU;
    for address in OUTSIDE {
        if let Some(link) = link_towards(host, address).await {
            mtu = mtu.min(host.mtu(link).await?);
        }
    }
    Ok(mtu.max(MIN_MTU))
}

/// Makes sure that the main table's route to a range on the bridge takes effect.
pub(super) async fn prefer_bridge(host: &Links, range: Prefix) -> anyhow::Result<()> {
    let bridge = Some(host.index(BRIDGE).await?);
    // The first address may be the host's own.
    let sample = address_at(range, 2);
    if link_towards(host, sample).await == bridge {
        return Ok(());
    }
    add_first_rule(host, range).await?;
    ensure!(
        link_towards(host, sample).await == bridge,
        "another network of this machine hides {range}: see `ip route get {sample}`"
    );
    Ok(())
}

/// Our routes through the nodes in these subnets.
pub(super) async fn node_routes(
    host: &Links,
    subnets: &[Prefix],
) -> anyhow::Result<Vec<NodeRoute>> {
    let mut routes = Vec::new();
    for message in list_routes(host).await? {
        if message.header.protocol == OURS
            && let Some(range) = destination_of(&message)
            && let Some(node) = gateway_of(&message)
            && subnets.iter().any(|it| it.contains(node))
        {
            routes.push(NodeRoute { range, node });
        }
    }
    Ok(routes)
}

/// Removes the routes of [`node_routes`].
pub(super) async fn remove_node_routes(host: &Links, subnets: &[Prefix]) -> anyhow::Result<()> {
    for route in node_routes(host, subnets).await? {
        let request = host.handle().route().del(route.message(host).await?);
        let deleted = request.execute().await;
        deleted.with_context(|| format!("failed to remove the route to {}", route.range))?;
    }
    Ok(())
}

/// Removes our rules for ranges that have left the bridge.
pub(super) async fn remove_unused_rules(host: &Links) -> anyhow::Result<()> {
    for is_ipv6 in [false, true] {
        // A kernel without policy routing has no rules.
        for rule in list_rules(host, is_ipv6).await.unwrap_or_default() {
            let Some(range) = range_of_own(&rule) else {
                continue;
            };
            let is_use = |route: &Route| route.network == range && route.interface == BRIDGE;
            if !host_routes().await?.iter().any(is_use) {
                delete_rule(host, rule).await?;
            }
        }
    }
    Ok(())
}

/// The network that consists of one address.
pub(super) fn single_address(address: IpAddr) -> Prefix {
    let length = if address.is_ipv6() { 128 } else { 32 };
    Prefix::new(address, length).expect("the length fits the family")
}

impl NodeRoute {
    /// Adds the route. Unless it `replaces` one, a route to the same range is an error.
    pub(super) async fn add(&self, host: &Links, replaces: bool) -> anyhow::Result<()> {
        let mut request = host.handle().route().add(self.message(host).await?);
        if replaces {
            request = request.replace();
        }
        let added = request.execute().await;
        added.with_context(|| format!("failed to add a route to {}", self.range))
    }

    async fn message(&self, host: &Links) -> anyhow::Result<RouteMessage> {
        let route = RouteMessageBuilder::<IpAddr>::new()
            .destination_prefix(self.range.address(), self.range.length())?
            .gateway(self.node)?
            .output_interface(host.index(BRIDGE).await?)
            .protocol(OURS);
        Ok(route.build())
    }
}

/// Has a range looked up in the main table, ahead of all rules of other programs.
async fn add_first_rule(host: &Links, range: Prefix) -> anyhow::Result<()> {
    let rules = list_rules(host, range.is_ipv6()).await?;
    let is_foreign =
        |it: &&RuleMessage| it.header.table != LOCAL_TABLE && range_of_own(it).is_none();
    let first = rules.iter().filter(is_foreign).map(priority_of).min();
    let priority = first.unwrap_or(u32::MAX).saturating_sub(1);
    if let Some(own) = rules.into_iter().find(|it| range_of_own(it) == Some(range)) {
        if priority_of(&own) <= priority {
            return Ok(());
        }
        delete_rule(host, own).await?;
    }
    let mut request = host.handle().rule().add();
    let rule = request.message_mut();
    rule.header.family = if range.is_ipv6() {
        AddressFamily::Inet6
    } else {
        AddressFamily::Inet
    };
    rule.header.dst_len = range.length();
    rule.header.action = RuleAction::ToTable;
    rule.header.table = RouteHeader::RT_TABLE_MAIN;
    rule.attributes = vec![
        RuleAttribute::Destination(range.address()),
        RuleAttribute::Priority(priority),
        RuleAttribute::Protocol(OURS),
    ];
    let added = request.execute().await;
    added.with_context(|| format!("failed to add a routing rule for {range}"))
}

async fn delete_rule(host: &Links, rule: RuleMessage) -> anyhow::Result<()> {
    match host.handle().rule().del(rule).execute().await {
        Err(error) if errno(&error) == Some(Errno::NOENT) => Ok(()),
        deleted => deleted.context("failed to remove a routing rule"),
    }
}

async fn list_rules(host: &Links, is_ipv6: bool) -> anyhow::Result<Vec<RuleMessage>> {
    let version = if is_ipv6 {
        IpVersion::V6
    } else {
        IpVersion::V4
    };
    let rules = host.handle().rule().get(version).execute();
    rules
        .try_collect()
        .await
        .context("failed to list the routing rules")
}

/// The routes of all families and tables.
async fn list_routes(host: &Links) -> anyhow::Result<Vec<RouteMessage>> {
    let routes = host.handle().route().get(RouteMessage::default()).execute();
    routes
        .try_collect()
        .await
        .context("failed to list the routes")
}

/// The link by which the host would send to an address, if it has a route.
async fn link_towards(host: &Links, address: IpAddr) -> Option<u32> {
    let length = single_address(address).length();
    let query = RouteMessageBuilder::<IpAddr>::new().destination_prefix(address, length);
    let found = host.handle().route().get(query.ok()?.build()).execute();
    link_of(found.try_collect::<Vec<_>>().await.ok()?.first()?)
}

/// The range of a rule, if it is one of ours.
fn range_of_own(rule: &RuleMessage) -> Option<Prefix> {
    if !rule.attributes.contains(&RuleAttribute::Protocol(OURS)) {
        return None;
    }
    rule.attributes.iter().find_map(|it| match it {
        RuleAttribute::Destination(address) => Prefix::new(*address, rule.header.dst_len).ok(),
        _ => None,
    })
}

fn priority_of(rule: &RuleMessage) -> u32 {
    let priority = rule.attributes.iter().find_map(|it| match it {
        RuleAttribute::Priority(priority) => Some(*priority),
        _ => None,
    });
    priority.unwrap_or(0)
}

/// None for a default route.
fn destination_of(route: &RouteMessage) -> Option<Prefix> {
    let address = route.attributes.iter().find_map(|it| match it {
        RouteAttribute::Destination(address) => ip_of(address),
        _ => None,
    });
    Prefix::new(address?, route.header.destination_prefix_length).ok()
}

fn gateway_of(route: &RouteMessage) -> Option<IpAddr> {
    route.attributes.iter().find_map(|it| match it {
        RouteAttribute::Gateway(address) => ip_of(address),
        _ => None,
    })
}

fn link_of(route: &RouteMessage) -> Option<u32> {
    route.attributes.iter().find_map(|it| match it {
        RouteAttribute::Oif(index) => Some(*index),
        _ => None,
    })
}

fn ip_of(address: &RouteAddress) -> Option<IpAddr> {
    match address {
        RouteAddress::Inet(ip) => Some((*ip).into()),
        RouteAddress::Inet6(ip) => Some((*ip).into()),
        _ => None,
    }
}

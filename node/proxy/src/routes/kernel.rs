//! Syncs the kernel's routing table, and the VXLAN device, with the desired pod routes, over rtnetlink.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use futures::TryStreamExt;
use nftables::Prefix;
use rtnetlink::packet_route::link::{LinkFlags, LinkMessage};
use rtnetlink::packet_route::route::{
    RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteProtocol,
};
use rtnetlink::{Handle, RouteMessageBuilder};

use super::filter::{self, Filter};
use super::{Routes, Topology, vxlan};
use crate::netlink::connect;

/// The protocol number that marks our routes; `ip route` shows it as `proto 80`.
pub(crate) const OURS: RouteProtocol = RouteProtocol::Other(80);
/// The MTU of Ethernet, for a link that reports none.
const DEFAULT_MTU: u32 = 1500;

/// A failure to sync the routes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to open route netlink socket: {0}")]
    Connection(#[from] std::io::Error),
    #[error("failed to list routes and links: {0}")]
    List(#[source] rtnetlink::Error),
    #[error("failed to add route to {network} via {via}: {source}")]
    Add {
        network: Prefix,
        via: IpAddr,
        source: rtnetlink::Error,
    },
    #[error(transparent)]
    Vxlan(#[from] vxlan::Error),
    #[error("failed to sync the nftables table {}: {}", vxlan::DEVICE, .0)]
    Filter(#[from] nftables::Error),
}

/// The pod routes in the kernel.
#[derive(Debug, Default)]
pub(super) struct Kernel {
    /// The rules that were last written for the VXLAN device.
    filter: Option<Filter>,
}

/// The nodes that pod traffic cannot be routed to directly.
#[derive(Default)]
struct Remote {
    nodes: BTreeSet<Ipv4Addr>,
    /// The smallest MTU of the device that their links allow.
    mtu: Option<u32>,
}

impl Kernel {
    /// Replaces our routes with those of `wanted`. Attempts all of them, and returns the first error.
    pub(super) async fn set(&mut self, wanted: &Topology) -> Result<(), Error> {
        let handle = connect()?;
        let device = vxlan::find(&handle).await?;
        let remote = Remote::find(&handle, &wanted.routes, device.as_ref()).await?;
        let tunnel = self.set_tunnel(&handle, wanted, &remote).await;
        let index = match &tunnel {
            Ok(index) => *index,
            // The routes of a device that could not be updated may still work.
            Err(_) => device.map(|link| link.header.index),
        };
        let routed = set_routes(&handle, &wanted.routes, &remote.nodes, index).await;
        tunnel.and(routed)
    }

    /// Returns the index of the device, if one is needed. Its filter is in place for as long as it exists.
    async fn set_tunnel(
        &mut self,
        handle: &Handle,
        wanted: &Topology,
        remote: &Remote,
    ) -> Result<Option<u32>, Error> {
        let Some((own, mtu)) = wanted.own.zip(remote.mtu) else {
            vxlan::remove(handle).await?;
            filter::sync(None, &mut self.filter).await?;
            return Ok(None);
        };
        let nodes = wanted.routes.values().copied().filter_map(ipv4).collect();
        filter::sync(Some(Filter { nodes, mtu }), &mut self.filter).await?;
        Ok(Some(vxlan::ensure(handle, own, mtu, &remote.nodes).await?))
    }
}

impl Remote {
    /// A node is remote if the way to it has a gateway, or is a link without MAC addresses, such as a VPN, which would
    /// drop pod addresses. A node to which there is no route at the moment stays what it was.
    async fn find(
        handle: &Handle,
        routes: &Routes,
        device: Option<&LinkMessage>,
    ) -> Result<Self, Error> {
        let mut remote = Self::default();
        let mut links: BTreeMap<u32, LinkMessage> = BTreeMap::new();
        let mut unreachable = BTreeSet::new();
        for node in routes.values().copied().filter_map(ipv4) {
            let query = RouteMessageBuilder::<Ipv4Addr>::new().destination_prefix(node, 32);
            let found = handle.route().get(query.build()).execute();
            let found: Vec<RouteMessage> = found.try_collect().await.unwrap_or_default();
            let Some((route, index)) = found.first().zip(found.first().and_then(interface)) else {
                unreachable.insert(node);
                continue;
            };
            if !links.contains_key(&index) {
                let found = handle.link().get().match_index(index).execute();
                let found: Vec<LinkMessage> = found.try_collect().await.map_err(Error::List)?;
                links.extend(found.into_iter().map(|link| (index, link)));
            }
            let link = links.get(&index);
            let has_gateway = route.attributes.iter().any(|attribute| {
                matches!(
                    attribute,
                    RouteAttribute::Gateway(_) | RouteAttribute::Via(_)
                )
            });
            if has_gateway || link.is_some_and(|it| it.header.flags.contains(LinkFlags::Noarp)) {
                let mtu = link.and_then(vxlan::mtu).unwrap_or(DEFAULT_MTU);
                remote.add(node, mtu.saturating_sub(vxlan::OVERHEAD));
            }
        }
        if let Some(device) = device.filter(|_| !unreachable.is_empty()) {
            for route in list(handle, false).await? {
                if let Some((_, IpAddr::V4(node))) = ends(&route)
                    && unreachable.contains(&node)
                    && interface(&route) == Some(device.header.index)
                {
                    remote.add(node, vxlan::mtu(device).unwrap_or(DEFAULT_MTU));
                }
            }
        }
        Ok(remote)
    }

    fn add(&mut self, node: Ipv4Addr, mtu: u32) {
        self.nodes.insert(node);
        self.mtu = Some(self.mtu.map_or(mtu, |smallest| smallest.min(mtu)));
    }
}

/// The gateways of our IPv4 routes.
pub(super) async fn ipv4_gateways() -> Result<BTreeSet<Ipv4Addr>, Error> {
    let routes = list(&connect()?, false).await?;
    let gateway = |route: &RouteMessage| ipv4(ends(route)?.1);
    Ok(routes.iter().filter_map(gateway).collect())
}

/// Routes to the `remote` nodes use the device `tunnel`.
async fn set_routes(
    handle: &Handle,
    wanted: &Routes,
    remote: &BTreeSet<Ipv4Addr>,
    tunnel: Option<u32>,
) -> Result<(), Error> {
    let device = |via: IpAddr| tunnel.filter(|_| ipv4(via).is_some_and(|it| remote.contains(&it)));
    let mut missing = wanted.clone();
    for ipv6 in [false, true] {
        for route in list(handle, ipv6).await? {
            let Some((network, via)) = ends(&route) else {
                continue;
            };
            let tunneled = interface(&route).filter(|index| Some(*index) == tunnel);
            if wanted.get(&network) == Some(&via) && tunneled == device(via) {
                missing.remove(&network);
            } else if let Err(error) = handle.route().del(route).execute().await {
                tracing::warn!(%network, %error, "failed to delete stale route");
            }
        }
    }
    let mut done = Ok(());
    for (network, via) in missing {
        let add = handle.route().add(route(&network, via, device(via)));
        if let Err(source) = add.execute().await {
            done = done.and(Err(Error::Add {
                network,
                via,
                source,
            }));
        }
    }
    done
}

async fn list(handle: &Handle, ipv6: bool) -> Result<Vec<RouteMessage>, Error> {
    let all = if ipv6 {
        RouteMessageBuilder::<Ipv6Addr>::new().build()
    } else {
        RouteMessageBuilder::<Ipv4Addr>::new().build()
    };
    let routes: Vec<RouteMessage> = handle
        .route()
        .get(all)
        .execute()
        .try_collect()
        .await
        .map_err(Error::List)?;
    let is_ours = |route: &RouteMessage| {
        route.header.protocol == OURS && route.header.table == RouteHeader::RT_TABLE_MAIN
    };
    Ok(routes.into_iter().filter(is_ours).collect())
}

/// The destination and the gateway of a route.
fn ends(route: &RouteMessage) -> Option<(Prefix, IpAddr)> {
    let address = |address: &RouteAddress| match address {
        RouteAddress::Inet(address) => Some(IpAddr::from(*address)),
        RouteAddress::Inet6(address) => Some(IpAddr::from(*address)),
        _ => None,
    };
    let (mut network, mut via) = (None, None);
    for attribute in &route.attributes {
        match attribute {
            RouteAttribute::Destination(to) => network = address(to),
            RouteAttribute::Gateway(through) => via = address(through),
            _ => {}
        }
    }
    let network = Prefix::new(network?, route.header.destination_prefix_length).ok()?;
    Some((network, via?))
}

/// The index of a route's output interface.
fn interface(route: &RouteMessage) -> Option<u32> {
    let mut attributes = route.attributes.iter();
    attributes.find_map(|attribute| match attribute {
        RouteAttribute::Oif(index) => Some(*index),
        _ => None,
    })
}

fn route(network: &Prefix, via: IpAddr, tunnel: Option<u32>) -> RouteMessage {
    match (network.address(), via) {
        (IpAddr::V4(to), IpAddr::V4(via)) => {
            let route = RouteMessageBuilder::<Ipv4Addr>::new()
                .destination_prefix(to, network.length())
                .gateway(via)
                .protocol(OURS);
            match tunnel {
                Some(index) => route.output_interface(index).onlink().build(),
                None => route.build(),
            }
        }
        (IpAddr::V6(to), IpAddr::V6(via)) => RouteMessageBuilder::<Ipv6Addr>::new()
            .destination_prefix(to, network.length())
            .gateway(via)
            .protocol(OURS)
            .build(),
        _ => unreachable!("networks are paired with addresses of their family"),
    }
}

pub(super) fn ipv4(address: IpAddr) -> Option<Ipv4Addr> {
    match address {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

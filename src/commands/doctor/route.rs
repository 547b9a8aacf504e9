//! The route that the kernel takes to an address.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use futures::TryStreamExt as _;
use rtnetlink::packet_route::link::{LinkAttribute, LinkMessage};
use rtnetlink::packet_route::route::{RouteAddress, RouteAttribute, RouteMessage};
use rtnetlink::{Handle, RouteMessageBuilder};

#[derive(Default)]
pub(super) struct Route {
    pub(super) interface: String,
    /// The interface's.
    pub(super) mtu: u16,
    pub(super) gateway: Option<IpAddr>,
}

impl Route {
    /// `None` if the address is unreachable.
    pub(super) async fn find(netlink: &Handle, target: IpAddr) -> Option<Self> {
        let query = match target {
            IpAddr::V4(ip) => RouteMessageBuilder::<Ipv4Addr>::new()
                .destination_prefix(ip, 32)
                .build(),
            IpAddr::V6(ip) => RouteMessageBuilder::<Ipv6Addr>::new()
                .destination_prefix(ip, 128)
                .build(),
        };
        let found = netlink.route().get(query).execute();
        let found: Vec<RouteMessage> = found.try_collect().await.ok()?;
        let (mut route, mut index) = (Self::default(), None);
        for attribute in &found.first()?.attributes {
            match attribute {
                RouteAttribute::Oif(it) => index = Some(*it),
                RouteAttribute::Gateway(RouteAddress::Inet(ip)) => {
                    route.gateway = Some(IpAddr::V4(*ip))
                }
                RouteAttribute::Gateway(RouteAddress::Inet6(ip)) => {
                    route.gateway = Some(IpAddr::V6(*ip))
                }
                _ => {}
            }
        }
        let links = netlink.link().get().match_index(index?).execute();
        let links: Vec<LinkMessage> = links.try_collect().await.ok()?;
        for attribute in &links.first()?.attributes {
            match attribute {
                LinkAttribute::IfName(name) => route.interface.clone_from(name),
                LinkAttribute::Mtu(mtu) => route.mtu = u16::try_from(*mtu).unwrap_or(u16::MAX),
                _ => {}
            }
        }
        Some(route)
    }
}

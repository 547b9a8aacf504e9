//! The VXLAN devices that carry pod traffic to nodes on other subnets: one for each IP family of the nodes'
//! addresses. Either carries both families.
//!
//! ```text
//! route      10.244.2.0/24 via 198.51.100.7 dev pintle-vxlan onlink
//! neighbor   198.51.100.7 has the MAC address 0a:59:c6:33:64:07
//! FDB        0a:59:c6:33:64:07 is behind 198.51.100.7, UDP port 4789
//! ```
//! A node's MAC address is derived from its IP address, so nodes exchange nothing but their Node objects. The device
//! has the [tunnel addresses](nftables::Prefix::spare_address) of the node: the host's own connections use them as their source,
//! so that replies return through the tunnel and pass strict reverse-path filters.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};

use futures::TryStreamExt;
use nftables::Prefix;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use rtnetlink::packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage,
};
use rtnetlink::{Handle, LinkUnspec, LinkVxlan};
use rustix::io::Errno;

use super::Routes;
use crate::netlink::{self, errno, find_link, set_addresses};

/// The name of the device over IPv4, and of the nftables tables.
pub(crate) const DEVICE: &str = "pintle-vxlan";
/// The devices over IPv4 and over IPv6.
pub(crate) const DEVICES: [&str; 2] = [DEVICE, "pintle-vxlan6"];
/// The UDP port that IANA has assigned to VXLAN.
pub(crate) const PORT: u16 = 4789;
/// The VXLAN network identifier. It differs from those of flannel, Calico and Docker, which may share the port.
pub(super) const VNI: u32 = 80;
/// The kernel removes IPv6 from a link with a smaller MTU.
pub(super) const IPV6_MIN_MTU: u32 = 1280;

/// This node's end of the tunnels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// The node's addresses: the sources of the outer packets.
    pub(super) outer: Vec<IpAddr>,
    /// The addresses of the devices.
    pub(super) inner: Vec<IpAddr>,
}

/// The desired state of one device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Tunnel {
    pub(super) local: IpAddr,
    pub(super) addresses: Vec<IpAddr>,
    /// The routes that use it.
    pub(super) routes: Routes,
    /// The largest inner packet that all links to its peers carry.
    pub(super) mtu: u32,
}

/// An FDB or neighbor entry: an address and its MAC address.
type Entry = (IpAddr, Vec<u8>);

impl Tunnel {
    pub(super) fn carries(&self, ipv6: bool) -> bool {
        self.addresses.iter().any(|it| it.is_ipv6() == ipv6)
            || self.routes.keys().any(|it| it.is_ipv6() == ipv6)
    }

    fn neighbors(&self, ipv6: bool) -> BTreeSet<Entry> {
        let routes = self.routes.iter().filter(|it| it.0.is_ipv6() == ipv6);
        routes
            .map(|(pods, node)| (gateway(pods, *node), mac(*node)))
            .collect()
    }
}

/// A failure to set up the VXLAN device.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "the kernel has no VXLAN support, so pods on nodes of other subnets are unreachable: install and load the \
         module vxlan (CONFIG_VXLAN), or put all nodes on one link"
    )]
    Unsupported,
    #[error(
        "UDP port {PORT} is in use by another program, so pods on nodes of other subnets are unreachable"
    )]
    PortInUse,
    #[error("failed to configure the VXLAN device: {0}")]
    Netlink(#[source] rtnetlink::Error),
}

impl From<rtnetlink::Error> for Error {
    fn from(error: rtnetlink::Error) -> Self {
        match errno(&error) {
            Some(Errno::OPNOTSUPP) => Self::Unsupported,
            Some(Errno::ADDRINUSE) => Self::PortInUse,
            _ => Self::Netlink(error),
        }
    }
}

pub(super) fn name(ipv6: bool) -> &'static str {
    DEVICES[usize::from(ipv6)]
}

/// The size of the outer IP, UDP and VXLAN headers and the inner Ethernet header.
pub(super) fn overhead(ipv6: bool) -> u32 {
    if ipv6 { 70 } else { 50 }
}

/// The gateway of a tunneled route, which only selects the neighbor entry. In IPv6 it is link-local, because the kernel
/// may refuse a gateway to which it has a route by another device.
pub(super) fn gateway(pods: &Prefix, node: IpAddr) -> IpAddr {
    match (pods.is_ipv6(), node) {
        (false, IpAddr::V4(_)) => node,
        (false, IpAddr::V6(_)) => pods.address(),
        (true, _) => {
            let mut bytes = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0).octets();
            bytes[10..].copy_from_slice(&mac(node));
            IpAddr::from(bytes)
        }
    }
}

/// Creates or repairs a device, with entries for exactly its routes.
pub(super) async fn ensure(handle: &Handle, tunnel: &Tunnel) -> Result<(), Error> {
    let hardware = LinkAttribute::Address(mac(tunnel.local));
    let link = match find(handle, tunnel.local.is_ipv6()).await? {
        Some(link) if link.attributes.contains(&hardware) => link,
        _ => create(handle, tunnel.local).await?,
    };
    let index = link.header.index;
    let mtu = match tunnel.carries(true) {
        true => tunnel.mtu.max(IPV6_MIN_MTU),
        false => tunnel.mtu,
    };
    if !link.header.flags.contains(LinkFlags::Up) || netlink::mtu(&link) != Some(mtu) {
        let change = LinkUnspec::new_with_index(index).mtu(mtu).up().build();
        handle.link().set(change).execute().await?;
    }
    // IPv4 works even if the host has disabled IPv6.
    let addressed = set_addresses(handle, index, &tunnel.addresses).await;
    let peers = tunnel.routes.values().map(|it| (*it, mac(*it))).collect();
    set_entries(handle, index, AddressFamily::Bridge, peers).await?;
    set_entries(handle, index, AddressFamily::Inet, tunnel.neighbors(false)).await?;
    if tunnel.carries(true) {
        set_entries(handle, index, AddressFamily::Inet6, tunnel.neighbors(true)).await?;
    }
    Ok(addressed?)
}

/// Deletes a device if it exists; its routes and entries go with it.
pub(super) async fn remove(handle: &Handle, ipv6: bool) -> Result<(), Error> {
    if let Some(link) = find(handle, ipv6).await? {
        handle.link().del(link.header.index).execute().await?;
    }
    Ok(())
}

/// The device over one IP family, if it exists.
pub(super) async fn find(handle: &Handle, ipv6: bool) -> Result<Option<LinkMessage>, Error> {
    Ok(find_link(handle, name(ipv6)).await?)
}

/// The nodes that a device sends to.
pub(super) async fn peers(handle: &Handle, index: u32) -> Result<Vec<IpAddr>, Error> {
    let listed = list_entries(handle, index, AddressFamily::Bridge).await?;
    Ok(listed.iter().filter_map(entry).map(|it| it.0).collect())
}

/// Replaces the device of an earlier node address.
async fn create(handle: &Handle, local: IpAddr) -> Result<LinkMessage, Error> {
    let ipv6 = local.is_ipv6();
    remove(handle, ipv6).await?;
    let link = LinkVxlan::new(name(ipv6), VNI)
        .port(PORT)
        .learning(false)
        .address(mac(local));
    let link = match local {
        IpAddr::V4(local) => link.local(local),
        IpAddr::V6(local) => link.local6(local),
    };
    handle.link().add(link.build()).execute().await?;
    let missing = Error::Netlink(rtnetlink::Error::RequestFailed);
    find(handle, ipv6).await?.ok_or(missing)
}

async fn list_entries(
    handle: &Handle,
    index: u32,
    family: AddressFamily,
) -> Result<Vec<NeighbourMessage>, Error> {
    let neighbors = handle.neighbours();
    let listed = neighbors.get().set_address_family(family).execute();
    let mut listed: Vec<NeighbourMessage> = listed.try_collect().await?;
    listed.retain(|it| it.header.ifindex == index);
    Ok(listed)
}

/// Syncs the device's FDB (`Bridge`) or neighbor entries. Those for multicast are the kernel's.
async fn set_entries(
    handle: &Handle,
    index: u32,
    family: AddressFamily,
    mut missing: BTreeSet<Entry>,
) -> Result<(), Error> {
    let neighbors = handle.neighbours();
    for found in list_entries(handle, index, family).await? {
        if !entry(&found).is_some_and(|it| missing.remove(&it) || it.0.is_multicast()) {
            neighbors.del(found).execute().await?;
        }
    }
    for (address, mac) in missing {
        let add = if family == AddressFamily::Bridge {
            let add = neighbors.add_bridge(index, &mac);
            add.destination(address).flags(NeighbourFlags::Own)
        } else {
            neighbors.add(index, address).link_layer_address(&mac)
        };
        add.replace().execute().await?;
    }
    Ok(())
}

fn entry(message: &NeighbourMessage) -> Option<Entry> {
    let ip = |address: &NeighbourAddress| match address {
        NeighbourAddress::Inet(address) => Some(IpAddr::V4(*address)),
        NeighbourAddress::Inet6(address) => Some(IpAddr::V6(*address)),
        NeighbourAddress::Other(bytes) if bytes.len() == 4 => {
            <[u8; 4]>::try_from(&bytes[..]).ok().map(IpAddr::from)
        }
        NeighbourAddress::Other(bytes) if bytes.len() == 16 => {
            <[u8; 16]>::try_from(&bytes[..]).ok().map(IpAddr::from)
        }
        _ => None,
    };
    let (mut address, mut mac) = (None, None);
    for attribute in &message.attributes {
        match attribute {
            NeighbourAttribute::Destination(found) => address = ip(found),
            NeighbourAttribute::LinkLayerAddress(found) => mac = Some(found.clone()),
            _ => {}
        }
    }
    address.zip(mac)
}

/// A locally administered MAC address. All releases must derive the same.
fn mac(node: IpAddr) -> Vec<u8> {
    match node {
        IpAddr::V4(node) => [&[0x0a, 0x59][..], &node.octets()].concat(),
        IpAddr::V6(node) => {
            // The low 40 bits of FNV-1a.
            let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
            let hash = node
                .octets()
                .into_iter()
                .fold(0xcbf2_9ce4_8422_2325_u64, mix);
            [&[0x0e][..], &hash.to_be_bytes()[3..]].concat()
        }
    }
}

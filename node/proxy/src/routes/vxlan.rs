//! The VXLAN device that carries pod traffic to nodes on other subnets.
//!
//! ```text
//! route      10.244.2.0/24 via 198.51.100.7 dev pintle-vxlan onlink
//! neighbor   198.51.100.7 has the MAC address 0a:59:c6:33:64:07
//! FDB        0a:59:c6:33:64:07 is behind 198.51.100.7, UDP port 4789
//! ```
//! A node's MAC address is derived from its IP address, so nodes exchange nothing but their Node objects. The device
//! has the first address of the node's pod CIDR, which no pod gets: the host's own connections use it as their source,
//! so that replies return through the tunnel and pass strict reverse-path filters.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use futures::TryStreamExt;
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::address::AddressAttribute;
use rtnetlink::packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use rtnetlink::packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage,
};
use rtnetlink::{Handle, LinkUnspec, LinkVxlan};
use rustix::io::Errno;

/// The name of the device, and of its nftables table.
pub(crate) const DEVICE: &str = "pintle-vxlan";
/// The UDP port that IANA has assigned to VXLAN.
pub(crate) const PORT: u16 = 4789;
/// The VXLAN network identifier. It differs from those of flannel, Calico and Docker, which may share the port.
pub(super) const VNI: u32 = 80;
/// The size of the outer IPv4, UDP and VXLAN headers and the inner Ethernet header.
pub(super) const OVERHEAD: u32 = 50;

/// This node's end of the tunnel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// The node's address: the source of the outer packets.
    pub(super) outer: Ipv4Addr,
    /// The address of the device.
    pub(super) inner: Ipv4Addr,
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
    #[error("failed to configure the device {DEVICE}: {0}")]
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

/// Creates or repairs the device, with entries for exactly these peers, and returns its index.
pub(super) async fn ensure(
    handle: &Handle,
    own: Endpoint,
    mtu: u32,
    peers: &BTreeSet<Ipv4Addr>,
) -> Result<u32, Error> {
    let hardware = LinkAttribute::Address(mac(own.outer));
    let link = match find(handle).await? {
        Some(link) if link.attributes.contains(&hardware) => link,
        _ => create(handle, own.outer).await?,
    };
    let index = link.header.index;
    if !link.header.flags.contains(LinkFlags::Up) || self::mtu(&link) != Some(mtu) {
        let change = LinkUnspec::new_with_index(index).mtu(mtu).up().build();
        handle.link().set(change).execute().await?;
    }
    set_address(handle, index, own.inner).await?;
    for family in [AddressFamily::Bridge, AddressFamily::Inet] {
        set_neighbors(handle, index, family, peers).await?;
    }
    Ok(index)
}

/// Deletes the device if it exists; its routes and entries go with it.
pub(super) async fn remove(handle: &Handle) -> Result<(), Error> {
    if let Some(link) = find(handle).await? {
        handle.link().del(link.header.index).execute().await?;
    }
    Ok(())
}

/// The device, if it exists.
pub(super) async fn find(handle: &Handle) -> Result<Option<LinkMessage>, Error> {
    let links = handle.link().get().match_name(DEVICE).execute();
    match links.try_collect::<Vec<_>>().await {
        Err(error) if errno(&error) == Some(Errno::NODEV) => Ok(None),
        links => Ok(links?.pop()),
    }
}

/// The MTU of any link.
pub(super) fn mtu(link: &LinkMessage) -> Option<u32> {
    let mut attributes = link.attributes.iter();
    attributes.find_map(|attribute| match attribute {
        LinkAttribute::Mtu(mtu) => Some(*mtu),
        _ => None,
    })
}

/// Replaces the device of an earlier node address.
async fn create(handle: &Handle, local: Ipv4Addr) -> Result<LinkMessage, Error> {
    remove(handle).await?;
    let link = LinkVxlan::new(DEVICE, VNI)
        .port(PORT)
        .local(local)
        .learning(false)
        .address(mac(local));
    handle.link().add(link.build()).execute().await?;
    let missing = Error::Netlink(rtnetlink::Error::RequestFailed);
    find(handle).await?.ok_or(missing)
}

async fn set_address(handle: &Handle, index: u32, address: Ipv4Addr) -> Result<(), Error> {
    let listed = handle.address().get().set_link_index_filter(index);
    let listed: Vec<_> = listed.execute().try_collect().await?;
    let wanted = AddressAttribute::Local(address.into());
    let mut exists = false;
    for found in listed {
        if found.attributes.contains(&wanted) {
            exists = true;
        } else if found.header.family == AddressFamily::Inet {
            handle.address().del(found).execute().await?;
        }
    }
    if !exists {
        let add = handle.address().add(index, address.into(), 32);
        add.execute().await?;
    }
    Ok(())
}

/// Syncs the device's FDB (`Bridge`) or neighbor (`Inet`) entries. Both pair a peer's address with its MAC address.
async fn set_neighbors(
    handle: &Handle,
    index: u32,
    family: AddressFamily,
    peers: &BTreeSet<Ipv4Addr>,
) -> Result<(), Error> {
    let neighbors = handle.neighbours();
    let listed = neighbors.get().set_address_family(family).execute();
    let listed: Vec<NeighbourMessage> = listed.try_collect().await?;
    let mut missing = peers.clone();
    for entry in listed {
        if entry.header.ifindex == index && !peer(&entry).is_some_and(|peer| missing.remove(&peer))
        {
            neighbors.del(entry).execute().await?;
        }
    }
    for peer in missing {
        let (address, mac) = (IpAddr::V4(peer), mac(peer));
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

/// The peer of an entry, if the entry has that peer's MAC address.
fn peer(entry: &NeighbourMessage) -> Option<Ipv4Addr> {
    let mut attributes = entry.attributes.iter();
    let address = attributes.find_map(|attribute| match attribute {
        NeighbourAttribute::Destination(NeighbourAddress::Inet(address)) => Some(*address),
        NeighbourAttribute::Destination(NeighbourAddress::Other(bytes)) => {
            <[u8; 4]>::try_from(&bytes[..]).ok().map(Ipv4Addr::from)
        }
        _ => None,
    })?;
    let hardware = NeighbourAttribute::LinkLayerAddress(mac(address));
    entry.attributes.contains(&hardware).then_some(address)
}

/// A locally administered MAC address.
fn mac(node: Ipv4Addr) -> Vec<u8> {
    [&[0x0a, 0x59][..], &node.octets()].concat()
}

fn errno(error: &rtnetlink::Error) -> Option<Errno> {
    match error {
        rtnetlink::Error::NetlinkError(message) => Errno::from_io_error(&message.to_io()),
        _ => None,
    }
}

//! Links, addresses and routes in one network namespace, over rtnetlink.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::{AsFd as _, AsRawFd as _};

use anyhow::{Context, anyhow};
use futures::TryStreamExt as _;
use rtnetlink::packet_route::address::AddressHeaderFlags;
use rtnetlink::packet_route::link::{InfoData, InfoVeth, LinkAttribute, LinkMessage};
use rtnetlink::{
    Handle, LinkBridge, LinkMessageBuilder, LinkUnspec, LinkVeth, RouteMessageBuilder,
};
use rustix::io::Errno;
use rustix::thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space};

use super::network::subnet_of;
use super::process::on_thread;

/// The bridge on the host.
pub(crate) const BRIDGE: &str = proxy::firewall::LOCAL_CLUSTERS_BRIDGE;
pub(super) const ETHERNET_MTU: u32 = 1500;

/// A netlink socket. It stays in the namespace in which it was opened.
pub(crate) struct Links(Handle);

/// Creates a network namespace, which lasts as long as the file or a process in it.
pub(crate) fn new_namespace() -> anyhow::Result<File> {
    let create = || {
        sys::process::unshare(UnshareFlags::NEWNET)?;
        File::open("/proc/thread-self/ns/net")
    };
    on_thread(create).map_err(|error| {
        anyhow!("failed to create a network namespace ({error}): in a container, run it privileged")
    })
}

/// A locally administered MAC address that follows from an IP address, so that ARP caches survive a restart.
pub(crate) fn hardware_address(address: Ipv4Addr) -> Vec<u8> {
    [&[2, 0x50][..], &address.octets()].concat()
}

impl Links {
    pub(crate) fn of_host() -> anyhow::Result<Self> {
        Self::open().context("failed to open a netlink socket")
    }

    pub(crate) fn of(namespace: &File) -> anyhow::Result<Self> {
        let open = || {
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
            Self::open()
        };
        on_thread(open).context("failed to open a netlink socket in a namespace")
    }

    fn open() -> std::io::Result<Self> {
        let (connection, handle, _) = rtnetlink::new_connection()?;
        tokio::spawn(connection);
        Ok(Self(handle))
    }

    pub(super) fn handle(&self) -> &Handle {
        &self.0
    }

    /// The names of the links, by index.
    pub(super) async fn names(&self) -> anyhow::Result<BTreeMap<u32, String>> {
        let mut names = BTreeMap::new();
        for link in self.list().await? {
            for attribute in link.attributes {
                if let LinkAttribute::IfName(name) = attribute {
                    names.insert(link.header.index, name);
                }
            }
        }
        Ok(names)
    }

    /// The MTU of a link. That of a bridge is the smallest of its ports'.
    pub(super) async fn mtu(&self, index: u32) -> anyhow::Result<u32> {
        let links = self
            .list()
            .await?
            .into_iter()
            .filter(|it| it.header.index == index);
        let mtu = links.flat_map(|it| it.attributes).find_map(|it| match it {
            LinkAttribute::Mtu(mtu) => Some(mtu),
            _ => None,
        });
        Ok(mtu.unwrap_or(ETHERNET_MTU))
    }

    pub(super) async fn set_mtu(&self, name: &str, mtu: u32) -> anyhow::Result<()> {
        let link = LinkUnspec::new_with_index(self.index(name).await?).mtu(mtu);
        let set = self.0.link().set(link.build()).execute().await;
        set.with_context(|| format!("failed to set the MTU of the link {name}"))
    }

    async fn list(&self) -> anyhow::Result<Vec<LinkMessage>> {
        let links = self.0.link().get().execute().try_collect().await;
        links.context("failed to list the links")
    }

    /// The index of a link, if it exists. The request also has the kernel process a pending change of its carrier,
    /// which would otherwise wait for up to a second.
    pub(crate) async fn find(&self, name: &str) -> anyhow::Result<Option<u32>> {
        let mut links = Box::pin(self.0.link().get().match_name(name).execute());
        match links.try_next().await {
            Err(error) if errno(&error) == Some(Errno::NODEV) => Ok(None),
            found => Ok(found
                .with_context(|| format!("failed to find the link {name}"))?
                .map(|it| it.header.index)),
        }
    }

    pub(crate) async fn index(&self, name: &str) -> anyhow::Result<u32> {
        let index = self.find(name).await?;
        index.with_context(|| format!("the link {name} has disappeared"))
    }

    /// Creates a bridge unless it exists, and returns its index.
    pub(crate) async fn add_bridge(&self, name: &str) -> anyhow::Result<u32> {
        if self.find(name).await?.is_none() {
            // Without an address of its own, it would change with its ports.
            let address = hardware_address(rand::random::<u32>().into());
            let bridge = LinkBridge::new(name).address(address).build();
            let added = self.0.link().add(bridge).execute().await;
            added.map_err(|error| not_created(name, "bridge", &error))?;
        }
        self.set_up(name).await
    }

    /// Creates a veth pair from a bridge here to `eth0` in another namespace, where it is still down. Both ends
    /// have the bridge's MTU.
    pub(crate) async fn add_pair(
        &self,
        name: &str,
        bridge: u32,
        namespace: &File,
        address: Ipv4Addr,
    ) -> anyhow::Result<()> {
        // That of a namespace that has just ended may linger.
        self.delete(name).await?;
        let mtu = self.mtu(bridge).await?;
        let peer = LinkMessageBuilder::<LinkUnspec>::new()
            .name("eth0")
            .mtu(mtu)
            .address(hardware_address(address))
            .setns_by_fd(namespace.as_raw_fd());
        let pair = LinkVeth::new(name, "eth0").mtu(mtu).controller(bridge).up();
        let pair = pair.set_info_data(InfoData::Veth(InfoVeth::Peer(peer.build())));
        let added = self.0.link().add(pair.build()).execute().await;
        added.map_err(|error| not_created(name, "veth", &error))
    }

    /// Sets a link up, and returns its index.
    pub(crate) async fn set_up(&self, name: &str) -> anyhow::Result<u32> {
        let link = LinkUnspec::new_with_index(self.index(name).await?).up();
        let set = self.0.link().set(link.build()).execute().await;
        set.with_context(|| format!("failed to set the link {name} up"))?;
        self.index(name).await
    }

    /// Attaches a link to a bridge, or to none.
    pub(crate) async fn attach(&self, name: &str, bridge: Option<u32>) -> anyhow::Result<()> {
        let link = LinkUnspec::new_with_index(self.index(name).await?);
        let link = link.controller(bridge.unwrap_or(0)).build();
        let set = self.0.link().set(link).execute().await;
        set.with_context(|| format!("failed to change the bridge of the link {name}"))
    }

    pub(crate) async fn has_ports(&self, bridge: u32) -> anyhow::Result<bool> {
        let mut links = self.list().await?.into_iter();
        Ok(links.any(|it| it.attributes.contains(&LinkAttribute::Controller(bridge))))
    }

    /// Deletes a link, if it exists.
    pub(crate) async fn delete(&self, name: &str) -> anyhow::Result<()> {
        let Some(index) = self.find(name).await? else {
            return Ok(());
        };
        match self.0.link().del(index).execute().await {
            Err(error) if errno(&error) == Some(Errno::NODEV) => Ok(()),
            deleted => deleted.with_context(|| format!("failed to delete the link {name}")),
        }
    }

    pub(crate) async fn add_address(&self, link: u32, address: IpAddr) -> anyhow::Result<()> {
        let length = subnet_of(address).length();
        let mut request = self.0.address().add(link, address, length);
        if address.is_ipv6() {
            // During duplicate address detection, nothing could listen on it.
            request.message_mut().header.flags |= AddressHeaderFlags::Nodad;
        }
        let added = request.replace().execute().await;
        added.with_context(|| format!("failed to add the address {address}"))
    }

    /// Removes an address from a link, if that has it.
    pub(crate) async fn delete_address(&self, link: u32, address: IpAddr) -> anyhow::Result<()> {
        let failed = || format!("failed to remove the address {address}");
        let request = self.0.address().get().set_link_index_filter(link);
        let found = request.set_address_filter(address).execute();
        for message in found.try_collect::<Vec<_>>().await.with_context(failed)? {
            let deleted = self.0.address().del(message).execute().await;
            deleted.with_context(failed)?;
        }
        Ok(())
    }

    pub(crate) async fn add_default_route(&self, gateway: IpAddr) -> anyhow::Result<()> {
        let route = match gateway {
            IpAddr::V4(via) => RouteMessageBuilder::<Ipv4Addr>::new().gateway(via).build(),
            IpAddr::V6(via) => RouteMessageBuilder::<Ipv6Addr>::new().gateway(via).build(),
        };
        let added = self.0.route().add(route).execute().await;
        added.with_context(|| format!("failed to add the default route via {gateway}"))
    }
}

pub(super) fn errno(error: &rtnetlink::Error) -> Option<Errno> {
    match error {
        rtnetlink::Error::NetlinkError(message) => Errno::from_io_error(&message.to_io()),
        _ => None,
    }
}

fn not_created(name: &str, module: &str, error: &rtnetlink::Error) -> anyhow::Error {
    match errno(error) {
        Some(Errno::OPNOTSUPP) => anyhow!(
            "the kernel has no {module} devices, and local clusters require them: install its module and run \
             `modprobe {module}`"
        ),
        _ => anyhow!("failed to create the link {name}: {error}"),
    }
}

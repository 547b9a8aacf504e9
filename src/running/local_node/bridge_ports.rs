//! Finds the bridge port of a pod sandbox, which CRI does not tell.

use std::collections::HashMap;
use std::net::IpAddr;

use futures::TryStreamExt as _;
use rtnetlink::Handle;
use rtnetlink::packet_route::address::AddressAttribute;
use rtnetlink::packet_route::link::{LinkAttribute, LinkMessage};
use rtnetlink::sys::AsyncSocket as _;

/// The default bridge of the CNI `bridge` plugin, which another runtime attaches pods to.
pub(super) const CNI_BRIDGE: &str = "cni0";

/// The host's interfaces at one moment.
#[derive(Default)]
pub(super) struct BridgePorts {
    handle: Option<Handle>,
    by_name: HashMap<String, Link>,
    /// The ports of the CNI bridge, by the addresses of their other ends.
    by_address: HashMap<IpAddr, Vec<String>>,
}

/// A pod's port on its bridge.
#[derive(Clone)]
pub(super) struct Port {
    pub(super) name: String,
    /// The MAC address of the pod's end.
    pub(super) peer_mac: Option<[u8; 6]>,
}

/// An interface of the host.
#[derive(Clone, Default)]
struct Link {
    index: u32,
    name: String,
    bridge: Option<u32>,
    /// The index of a veth's other end, in `peer_namespace`.
    peer: Option<u32>,
    peer_namespace: Option<i32>,
    mac: Option<[u8; 6]>,
}

impl BridgePorts {
    pub(super) async fn read() -> anyhow::Result<Self> {
        let (mut connection, handle, _) = rtnetlink::new_connection()?;
        // Otherwise the kernel ignores the namespace that a request names.
        let socket = connection.socket_mut().socket_mut();
        socket.set_netlink_get_strict_chk(true)?;
        tokio::spawn(connection);
        let links = handle.link().get().execute().map_ok(Link::of);
        let links: Vec<Link> = links.try_collect().await?;
        let mut ports = Self {
            handle: Some(handle.clone()),
            by_name: links
                .iter()
                .map(|it| (it.name.clone(), it.clone()))
                .collect(),
            by_address: HashMap::new(),
        };
        let Some(bridge) = links.iter().find(|it| it.name == CNI_BRIDGE) else {
            return Ok(ports);
        };
        for port in links.iter().filter(|it| it.bridge == Some(bridge.index)) {
            for address in port.peer_addresses(&handle).await? {
                let names = ports.by_address.entry(address).or_default();
                names.push(port.name.clone());
            }
        }
        Ok(ports)
    }

    /// `built_in` is the name that the port would have on the built-in bridge. An address that two pods have given
    /// themselves identifies neither.
    pub(super) async fn find(&self, built_in: &str, address: IpAddr) -> Option<Port> {
        let by_address = || match self.by_address.get(&address)?.as_slice() {
            [only] => self.by_name.get(only),
            _ => None,
        };
        let link = self.by_name.get(built_in).or_else(by_address)?;
        Some(Port {
            name: link.name.clone(),
            peer_mac: link.peer_mac(self.handle.as_ref()?).await,
        })
    }
}

impl Link {
    fn of(message: LinkMessage) -> Self {
        let mut link = Self {
            index: message.header.index,
            ..Self::default()
        };
        for attribute in message.attributes {
            match attribute {
                LinkAttribute::IfName(name) => link.name = name,
                LinkAttribute::Controller(index) => link.bridge = Some(index),
                LinkAttribute::Link(index) => link.peer = Some(index),
                LinkAttribute::LinkNetNsId(id) => link.peer_namespace = Some(id),
                LinkAttribute::Address(bytes) => link.mac = bytes.try_into().ok(),
                _ => {}
            }
        }
        link
    }

    async fn peer_mac(&self, handle: &Handle) -> Option<[u8; 6]> {
        let mut request = handle.link().get().match_index(self.peer?);
        request.message_mut().attributes = vec![LinkAttribute::IfNetnsId(self.peer_namespace?)];
        let messages: Vec<_> = request.execute().try_collect().await.ok()?;
        Self::of(messages.into_iter().next()?).mac
    }

    async fn peer_addresses(&self, handle: &Handle) -> Result<Vec<IpAddr>, rtnetlink::Error> {
        let Some((peer, namespace)) = self.peer.zip(self.peer_namespace) else {
            return Ok(Vec::new());
        };
        let mut request = handle.address().get().set_link_index_filter(peer);
        request.message_mut().attributes = vec![AddressAttribute::TargetNetNsId(namespace)];
        let messages: Vec<_> = request.execute().try_collect().await?;
        let attributes = messages.into_iter().flat_map(|it| it.attributes);
        let addresses = attributes.filter_map(|attribute| match attribute {
            AddressAttribute::Address(address) => Some(address),
            _ => None,
        });
        Ok(addresses.collect())
    }
}

#[tokio::test]
async fn a_port_is_found_by_its_name_or_by_an_address_that_one_pod_has() {
    if !harness::is_root() || !harness::netns::isolate().unwrap() {
        return;
    }
    let network = "ip link add cni0 type bridge
        for pod in 1 2; do
            ip netns add pod$pod
            ip link add port$pod master cni0 type veth peer name eth0 address 02:00:00:00:00:07 netns pod$pod
            for address in 10.0.0.$pod fd00::$pod 10.0.0.9; do ip -n pod$pod address add $address dev eth0; done
        done";
    harness::netns::script(network).unwrap();
    let ports = BridgePorts::read().await.unwrap();
    for (built_in, address, expected) in [
        ("port1", "10.0.0.3", Some("port1")),
        ("absent", "10.0.0.1", Some("port1")),
        ("absent", "fd00::2", Some("port2")),
        ("absent", "10.0.0.3", None),
        ("absent", "10.0.0.9", None),
    ] {
        let found = ports.find(built_in, address.parse().unwrap()).await;
        let expected = expected.map(|name| (name.to_owned(), Some([2, 0, 0, 0, 0, 7])));
        assert_eq!(
            found.map(|it| (it.name, it.peer_mac)),
            expected,
            "{address}"
        );
    }
}

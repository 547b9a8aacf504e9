//! The links and addresses of this machine, over a blocking netlink socket.
//!
//! A floating address has a full-length prefix and is deprecated, so that the kernel does not choose it as a source.
//! Its metric, which has no effect without a prefix route, names its [`Owner`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;
use std::{fmt, io};

use ipnet::IpNet;
use rtnetlink::packet_core::{
    NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REPLACE, NLM_F_REQUEST, NetlinkMessage,
    NetlinkPayload,
};
use rtnetlink::packet_route::address::{
    AddressAttribute, AddressFlags, AddressMessage, AddressScope, CacheInfo,
};
use rtnetlink::packet_route::link::{LinkAttribute, LinkFlags, LinkMessage};
use rtnetlink::packet_route::{AddressFamily, RouteNetlinkMessage};
use rtnetlink::sys::Socket;
use rtnetlink::sys::protocols::NETLINK_ROUTE;
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use siphasher::sip::SipHasher13;

use crate::neighbor::Mac;

/// The highest byte of the metric of every floating address.
const MARK: u8 = b'p';
/// How the names of the pods' bridges and tunnels begin. Pods can send any frame there.
const POD_INTERFACES: [&str; 2] = ["pintle", "cni"];

/// Tells apart the addresses and rules of several servers on one machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner(u32);

/// A subnet on an Ethernet interface that is up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Link {
    /// The interface's name.
    pub name: String,
    /// The subnet's first address.
    pub network: IpAddr,
    /// The length of the subnet's prefix.
    pub prefix_length: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Interface {
    pub(crate) index: u32,
    pub(crate) mac: Mac,
}

/// The state of the machine, as one owner sees it.
#[derive(Default)]
pub(crate) struct Survey {
    pub(crate) links: BTreeMap<Link, Interface>,
    /// The owner's addresses, with the indexes of their interfaces.
    pub(crate) floating: BTreeMap<IpAddr, u32>,
    /// All other addresses.
    pub(crate) fixed: Vec<IpAddr>,
}

impl Owner {
    /// Derives the owner from a name.
    #[must_use]
    pub fn named(name: &[u8]) -> Self {
        let [first, second, third, ..] = SipHasher13::new().hash(name).to_be_bytes();
        Self(u32::from_be_bytes([MARK, first, second, third]))
    }

    fn of(message: &AddressMessage) -> Option<Self> {
        message.attributes.iter().find_map(|it| match it {
            AddressAttribute::RoutePriority(metric) if metric.to_be_bytes()[0] == MARK => {
                Some(Self(*metric))
            }
            _ => None,
        })
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

impl Link {
    /// Whether the subnet contains an address, if only as its network or broadcast address.
    #[must_use]
    pub fn spans(&self, address: IpAddr) -> bool {
        IpNet::new(self.network, self.prefix_length).is_ok_and(|it| it.contains(&address))
    }

    /// Whether a machine on this link can have an address.
    #[must_use]
    pub fn admits(&self, address: IpAddr) -> bool {
        let is_last =
            IpNet::new(self.network, self.prefix_length).is_ok_and(|it| it.broadcast() == address);
        self.spans(address) && address != self.network && !is_last
    }

    /// Lists links for a message.
    pub fn list<'a>(links: impl IntoIterator<Item = &'a Self>) -> String {
        let describe = |it: &Self| format!("{} ({}/{})", it.name, it.network, it.prefix_length);
        let mut texts: Vec<String> = links.into_iter().map(describe).collect();
        texts.sort();
        texts.dedup();
        if texts.is_empty() {
            "none".to_owned()
        } else {
            texts.join(", ")
        }
    }
}

impl Survey {
    pub(crate) fn take(owner: Option<Owner>) -> io::Result<Self> {
        let mut survey = Self::default();
        for message in addresses()? {
            let Some(address) = local_address(&message) else {
                continue;
            };
            if owner.is_some() && Owner::of(&message) == owner {
                survey.floating.insert(address, message.header.index);
                continue;
            }
            survey.fixed.push(address);
            let subnet =
                IpNet::new(address, message.header.prefix_len).map_err(io::Error::other)?;
            if message.header.scope == AddressScope::Universe
                && subnet.prefix_len() < subnet.max_prefix_len()
            {
                survey.add_link(message.header.index, subnet)?;
            }
        }
        Ok(survey)
    }

    /// The interface on which an address can float.
    pub(crate) fn interface_for(&self, address: IpAddr) -> Option<Interface> {
        let mut links = self.links.iter();
        links
            .find(|(link, _)| link.admits(address))
            .map(|(_, interface)| *interface)
    }

    fn add_link(&mut self, index: u32, subnet: IpNet) -> io::Result<()> {
        let mut query = LinkMessage::default();
        query.header.index = index;
        let Some(RouteNetlinkMessage::NewLink(found)) =
            request(RouteNetlinkMessage::GetLink(query), NLM_F_ACK)?.pop()
        else {
            return Ok(());
        };
        let mut name = String::new();
        let mut mac = None;
        for attribute in found.attributes {
            match attribute {
                LinkAttribute::IfName(it) => name = it,
                LinkAttribute::Address(bytes) => mac = bytes.try_into().ok().map(Mac),
                _ => {}
            }
        }
        let flags = found.header.flags;
        let is_usable = flags.contains(LinkFlags::LowerUp | LinkFlags::Broadcast)
            && !flags.contains(LinkFlags::Noarp)
            && !POD_INTERFACES.iter().any(|it| name.starts_with(it));
        if let Some(mac) = mac.filter(|_| is_usable) {
            let link = Link {
                name,
                network: subnet.network(),
                prefix_length: subnet.prefix_len(),
            };
            self.links.insert(link, Interface { index, mac });
        }
        Ok(())
    }
}

/// Whether this machine holds `address` as a floating one.
#[must_use]
pub fn is_floating(address: IpAddr) -> bool {
    let all = addresses().unwrap_or_default();
    all.iter()
        .any(|it| local_address(it) == Some(address) && Owner::of(it).is_some())
}

/// Adds an address, or renews its lifetime.
pub(crate) fn assign(
    owner: Owner,
    index: u32,
    address: IpAddr,
    lifetime: Duration,
) -> io::Result<()> {
    let mut lifetimes = CacheInfo::default();
    lifetimes.ifa_valid = u32::try_from(lifetime.as_secs()).map_err(io::Error::other)?;
    let mut message = address_message(index, address);
    message.attributes.extend([
        AddressAttribute::CacheInfo(lifetimes),
        AddressAttribute::RoutePriority(owner.0),
        // The election has probed for duplicates.
        AddressAttribute::Flags(AddressFlags::Nodad | AddressFlags::Noprefixroute),
    ]);
    request(
        RouteNetlinkMessage::NewAddress(message),
        NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE,
    )
    .map(drop)
}

/// Removes an address, unless it is gone already.
pub(crate) fn unassign(index: u32, address: IpAddr) -> io::Result<()> {
    let message = address_message(index, address);
    match request(RouteNetlinkMessage::DelAddress(message), NLM_F_ACK) {
        Err(error)
            if matches!(
                Errno::from_io_error(&error),
                Some(Errno::ADDRNOTAVAIL | Errno::NODEV)
            ) =>
        {
            Ok(())
        }
        removed => removed.map(drop),
    }
}

fn address_message(index: u32, address: IpAddr) -> AddressMessage {
    let mut message = AddressMessage::default();
    message.header.index = index;
    message.header.prefix_len = IpNet::from(address).prefix_len();
    message.header.family = match address {
        IpAddr::V4(_) => AddressFamily::Inet,
        IpAddr::V6(_) => AddressFamily::Inet6,
    };
    message.attributes = vec![
        AddressAttribute::Local(address),
        AddressAttribute::Address(address),
    ];
    message
}

fn addresses() -> io::Result<Vec<AddressMessage>> {
    let responses = request(
        RouteNetlinkMessage::GetAddress(AddressMessage::default()),
        NLM_F_DUMP,
    )?;
    let messages = responses.into_iter().filter_map(|it| match it {
        RouteNetlinkMessage::NewAddress(message) => Some(message),
        _ => None,
    });
    Ok(messages.collect())
}

fn local_address(message: &AddressMessage) -> Option<IpAddr> {
    let mut found = None;
    for attribute in &message.attributes {
        match attribute {
            AddressAttribute::Local(address) => return Some(*address),
            // Beside a local one, this is the peer's.
            AddressAttribute::Address(address) => found = Some(*address),
            _ => {}
        }
    }
    found
}

/// Sends a request, and collects the responses up to the acknowledgement or the end of the dump.
fn request(content: RouteNetlinkMessage, flags: u16) -> io::Result<Vec<RouteNetlinkMessage>> {
    let mut message = NetlinkMessage::from(content);
    message.header.flags = NLM_F_REQUEST | flags;
    message.finalize();
    let mut bytes = vec![0; message.buffer_len()];
    message.serialize(&mut bytes);
    let socket = Socket::new(NETLINK_ROUTE)?;
    socket.send(&bytes, 0)?;
    let mut responses = Vec::new();
    loop {
        let (datagram, _) = socket.recv_from_full()?;
        let mut rest = datagram.as_slice();
        while !rest.is_empty() {
            let response = NetlinkMessage::<RouteNetlinkMessage>::deserialize(rest)
                .map_err(io::Error::other)?;
            let length = response.header.length.next_multiple_of(4) as usize;
            rest = rest.get(length..).unwrap_or_default();
            match response.payload {
                NetlinkPayload::InnerMessage(inner) => responses.push(inner),
                NetlinkPayload::Error(error) if error.code.is_some() => return Err(error.to_io()),
                _ => return Ok(responses),
            }
        }
    }
}

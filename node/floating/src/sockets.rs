//! The raw sockets of one interface. None of their calls blocks.

use std::io::{self, Read as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV6};
use std::num::NonZeroU32;
use std::os::fd::AsRawFd as _;

use nix::sys::socket::LinkAddr;
use rustix::io::Errno;
use socket2::{Domain, Protocol, Socket, Type};

use crate::heartbeat::{self, Heartbeat};
use crate::host::Interface;
use crate::neighbor::{self, Answer, Mac};

/// The most messages that one call reads from a socket, so that a flood delays no heartbeat. The kernel drops the excess.
const MAX_READS: usize = 512;
/// Receivers ignore NDP messages with any other hop limit.
const NDP_HOP_LIMIT: u32 = 255;

pub(crate) struct Sockets {
    interface: Interface,
    heartbeats: Socket,
    arp: Socket,
    /// It is missing if the kernel has no IPv6.
    ndp: Option<Socket>,
}

impl Sockets {
    pub(crate) fn open(interface: Interface) -> io::Result<Self> {
        let links = links()?;
        let link = links
            .iter()
            .find(|it| it.ifindex() == interface.index as usize)
            .ok_or(Errno::NODEV)?;
        let ndp = match ndp_socket(interface.index) {
            Err(error) if Errno::from_io_error(&error) == Some(Errno::AFNOSUPPORT) => None,
            opened => Some(opened?),
        };
        Ok(Self {
            interface,
            heartbeats: packet_socket(link, heartbeat::ETHER_TYPE)?,
            arp: packet_socket(link, neighbor::ARP)?,
            ndp,
        })
    }

    pub(crate) fn send_heartbeat(&self, frame: &[u8]) -> io::Result<()> {
        self.heartbeats.send(frame).map(drop)
    }

    /// Asks who has an address.
    pub(crate) fn probe(&self, address: IpAddr) -> io::Result<()> {
        let mac = self.interface.mac;
        match address {
            IpAddr::V4(target) => self.send_arp(Ipv4Addr::UNSPECIFIED, target),
            IpAddr::V6(target) => self.send_ndp(
                &neighbor::solicitation(mac, target),
                neighbor::solicited_nodes(target),
            ),
        }
    }

    /// Tells the link that this machine has an address.
    pub(crate) fn announce(&self, address: IpAddr) -> io::Result<()> {
        let mac = self.interface.mac;
        match address {
            IpAddr::V4(target) => self.send_arp(target, target),
            IpAddr::V6(target) => {
                self.send_ndp(&neighbor::advertisement(mac, target), neighbor::ALL_NODES)
            }
        }
    }

    /// The heartbeats since the last call.
    pub(crate) fn heartbeats(&self) -> Vec<Heartbeat> {
        drain(&self.heartbeats, Heartbeat::parse)
    }

    /// What other machines have said about their addresses since the last call.
    pub(crate) fn answers(&self) -> Vec<Answer> {
        let mut answers = drain(&self.arp, neighbor::parse_arp);
        if let Some(socket) = &self.ndp {
            answers.extend(drain(socket, neighbor::parse_advertisement));
        }
        answers.retain(|it| it.mac != self.interface.mac);
        answers
    }

    fn send_arp(&self, sender: Ipv4Addr, target: Ipv4Addr) -> io::Result<()> {
        let frame = neighbor::arp_request(self.interface.mac, sender, target);
        self.arp.send(&frame).map(drop)
    }

    fn send_ndp(&self, message: &[u8], group: Ipv6Addr) -> io::Result<()> {
        let socket = self.ndp.as_ref().ok_or(Errno::AFNOSUPPORT)?;
        let destination = SocketAddrV6::new(group, 0, 0, self.interface.index);
        socket.send_to(message, &destination.into()).map(drop)
    }
}

/// Whether an interface of this machine has a MAC now. That of a Wi-Fi interface may change with each scan.
pub(crate) fn is_own(mac: Mac) -> bool {
    links().is_ok_and(|all| all.iter().any(|it| it.addr() == Some(mac.0)))
}

fn links() -> io::Result<Vec<LinkAddr>> {
    let all = nix::ifaddrs::getifaddrs()?;
    Ok(all
        .filter_map(|it| it.address?.as_link_addr().copied())
        .collect())
}

fn packet_socket(link: &LinkAddr, ether_type: u16) -> io::Result<Socket> {
    let protocol = Protocol::from(i32::from(ether_type.to_be()));
    let socket = Socket::new(Domain::PACKET, Type::RAW.nonblocking(), Some(protocol))?;
    nix::sys::socket::bind(socket.as_raw_fd(), link)?;
    // Until it was bound, it has received from all interfaces, also from those of pods.
    drain(&socket, |_| None::<()>);
    Ok(socket)
}

fn ndp_socket(index: u32) -> io::Result<Socket> {
    let socket = Socket::new(
        Domain::IPV6,
        Type::RAW.nonblocking(),
        Some(Protocol::ICMPV6),
    )?;
    socket.bind_device_by_index_v6(NonZeroU32::new(index))?;
    socket.set_multicast_hops_v6(NDP_HOP_LIMIT)?;
    socket.set_multicast_loop_v6(false)?;
    Ok(socket)
}

fn drain<T>(mut socket: &Socket, parse: fn(&[u8]) -> Option<T>) -> Vec<T> {
    let mut buffer = [0; 1536];
    let mut messages = Vec::new();
    for _ in 0..MAX_READS {
        // An interface that has gone down is noticed by the next survey.
        let Ok(length) = socket.read(&mut buffer) else {
            break;
        };
        messages.extend(parse(&buffer[..length]));
    }
    messages
}

#[test]
fn the_macs_of_this_machine_are_its_own() {
    // That of the loopback interface.
    assert!(is_own(Mac([0; 6])));
    assert!(!is_own(Mac([2, 0, 0x5e, 0xff, 0xff, 0xfe])));
}

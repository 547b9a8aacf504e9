//! conntrack: lists and deletes the kernel's connection tracking entries.
//!
//! A NAT mapping lasts as long as its conntrack entry. A UDP entry never expires while the client keeps sending, so its
//! packets go to the old destination, whatever the current rules are, until the entry is deleted.

use std::net::{IpAddr, SocketAddr};

use rustix::io::Errno;

use crate::attribute::{Writer, address, find};
use crate::list::DUMP;
use crate::socket::{Error, Socket, query};

const GET: u16 = 1 << 8 | 1;
const DELETE: u16 = 1 << 8 | 2;
const ACK: u16 = 4;
/// `CTA_TUPLE_ORIG`
const ORIGINAL: u16 = 1;
/// `CTA_TUPLE_REPLY`
const REPLY: u16 = 2;

/// A conntrack entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flow {
    /// The IP protocol number.
    pub protocol: u8,
    /// The source of the original direction.
    pub client: SocketAddr,
    /// The original destination, before NAT.
    pub destination: SocketAddr,
    /// The source of the reply direction.
    pub server: SocketAddr,
    /// The encoded original tuple, which identifies the entry.
    original: Vec<u8>,
}

impl Flow {
    /// Creates a flow without a conntrack entry, for testing decisions about flows.
    #[must_use]
    pub fn new(
        protocol: u8,
        client: SocketAddr,
        destination: SocketAddr,
        server: SocketAddr,
    ) -> Self {
        let original = Vec::new();
        Self {
            protocol,
            client,
            destination,
            server,
            original,
        }
    }
}

/// Lists the conntrack entries of a protocol.
///
/// # Errors
///
/// If the netlink request fails.
pub fn list(protocol: u8, ipv6: bool) -> Result<Vec<Flow>, Error> {
    dump(ipv6, |flow| flow.protocol == protocol)
}

/// Deletes the entries of all protocols that have this client or server.
///
/// # Errors
///
/// If a netlink request fails.
pub fn delete_of(address: IpAddr) -> Result<(), Error> {
    let is_party = |flow: &Flow| flow.client.ip() == address || flow.server.ip() == address;
    delete(&dump(address.is_ipv6(), is_party)?)
}

fn dump(ipv6: bool, is_wanted: impl Fn(&Flow) -> bool) -> Result<Vec<Flow>, Error> {
    query(GET, DUMP, family(ipv6), &[], |content| {
        flow(content).filter(&is_wanted)
    })
}

/// Deletes conntrack entries, ignoring those that no longer exist.
///
/// # Errors
///
/// If the kernel rejects a deletion.
pub fn delete(flows: &[Flow]) -> Result<(), Error> {
    let mut socket = Socket::open()?;
    for flow in flows {
        let mut tuple = Writer::default();
        tuple.nest(ORIGINAL, |out| out.0.extend_from_slice(&flow.original));
        let family = family(flow.destination.is_ipv6());
        match socket.query(DELETE, ACK, family, &tuple.0, |_| Some(())) {
            Ok(_) | Err(Error::Socket(Errno::NOENT)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn family(ipv6: bool) -> u8 {
    if ipv6 { 10 } else { 2 }
}

fn flow(content: &[u8]) -> Option<Flow> {
    let original = find(content, ORIGINAL)?;
    let (protocol, client, destination) = parse_tuple(original)?;
    let (_, server, _) = parse_tuple(find(content, REPLY)?)?;
    Some(Flow {
        protocol,
        client,
        destination,
        server,
        original: original.to_vec(),
    })
}

/// Protocol, source and destination of a tuple: `CTA_TUPLE_IP`, `CTA_TUPLE_PROTO`.
fn parse_tuple(tuple: &[u8]) -> Option<(u8, SocketAddr, SocketAddr)> {
    let (ip, ports) = (find(tuple, 1)?, find(tuple, 2)?);
    let address = |v4, v6| address(find(ip, v4).or_else(|| find(ip, v6))?);
    let port = |kind| Some(u16::from_be_bytes(find(ports, kind)?.try_into().ok()?));
    let protocol = *find(ports, 1)?.first()?;
    // Protocols without ports get the port 0.
    let source = SocketAddr::new(address(1, 3)?, port(2).unwrap_or(0));
    let destination = SocketAddr::new(address(2, 4)?, port(3).unwrap_or(0));
    Some((protocol, source, destination))
}

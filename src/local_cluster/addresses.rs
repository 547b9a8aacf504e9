//! A cluster's subnet and its ports on the host, and their syntax.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::str::FromStr;
use std::{fmt, io};

use nftables::Prefix;
use serde::{Deserialize, Serialize};

use super::network::{pool_of, subnet_of};

/// The /24 of a cluster's nodes. Its first address is the host's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subnet(pub(super) Ipv4Addr);

/// A port on the host that leads to a port of the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Published {
    pub(crate) listen: SocketAddr,
    pub(crate) port: u16,
    #[serde(default, skip_serializing_if = "Protocol::is_tcp")]
    pub(crate) protocol: Protocol,
    /// The only node that it leads to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
}

/// A port on the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HostPort {
    pub(crate) address: SocketAddr,
    pub(crate) protocol: Protocol,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Protocol {
    #[default]
    Tcp,
    Udp,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Invalid {
    #[error("expected a private IPv4 /24, such as 10.213.7.0/24")]
    Subnet,
    #[error("expected ports as [ADDRESS:]HOST_PORT:NODE_PORT[/udp][@NODE], such as 8080:80")]
    Ports,
    #[error("expected a port as [ADDRESS:]HOST_PORT[/udp], such as 8080")]
    HostPort,
}

impl Subnet {
    pub(super) fn prefix(self) -> Prefix {
        subnet_of(self.0.into())
    }

    pub(crate) fn pool(self) -> Prefix {
        pool_of(self.0.into())
    }

    pub(crate) fn gateway(self) -> Ipv4Addr {
        self.address(1)
    }

    pub(crate) fn address(self, last: u8) -> Ipv4Addr {
        let [a, b, c, _] = self.0.octets();
        Ipv4Addr::new(a, b, c, last)
    }

    pub(crate) fn node_addresses(self) -> impl Iterator<Item = Ipv4Addr> {
        (2..=254).map(move |last| self.address(last))
    }
}

impl FromStr for Subnet {
    type Err = Invalid;

    fn from_str(text: &str) -> Result<Self, Invalid> {
        let address = text.strip_suffix("/24").and_then(|it| it.parse().ok());
        let address = address.filter(|it: &Ipv4Addr| it.is_private() && it.octets()[3] == 0);
        address.map(Self).ok_or(Invalid::Subnet)
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.prefix().fmt(f)
    }
}

impl Published {
    pub(crate) fn host_port(&self) -> HostPort {
        HostPort {
            address: self.listen,
            protocol: self.protocol,
        }
    }

    /// A sentence about a cluster's port.
    pub(crate) fn describe(&self) -> String {
        let nodes = self.node.as_deref().unwrap_or("its nodes");
        format!(
            "{} leads to port {} of {nodes}.",
            self.host_port(),
            self.port
        )
    }
}

impl FromStr for Published {
    type Err = Invalid;

    fn from_str(text: &str) -> Result<Self, Invalid> {
        let (ports, node) = match text.split_once('@') {
            Some((_, "")) => return Err(Invalid::Ports),
            Some((ports, node)) => (ports, Some(node.to_owned())),
            None => (text, None),
        };
        let (ports, protocol) = split_protocol(ports);
        let (listen, port) = ports.rsplit_once(':').unwrap_or((ports, ports));
        Ok(Self {
            listen: parse_listen(listen).ok_or(Invalid::Ports)?,
            port: port
                .parse()
                .ok()
                .filter(|it| *it != 0)
                .ok_or(Invalid::Ports)?,
            protocol,
            node,
        })
    }
}

impl fmt::Display for Published {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}{}", self.listen, self.port, self.protocol.suffix())?;
        match &self.node {
            Some(node) => write!(f, "@{node}"),
            None => Ok(()),
        }
    }
}

impl HostPort {
    pub(crate) fn tcp(address: SocketAddr) -> Self {
        Self {
            address,
            protocol: Protocol::Tcp,
        }
    }

    /// Whether only one of the two can be open. `[::]` includes the IPv4 addresses.
    pub(super) fn overlaps(self, other: Self) -> bool {
        let includes = |wide: SocketAddr, narrow: SocketAddr| {
            wide.ip() == narrow.ip()
                || (wide.ip().is_unspecified() && (wide.is_ipv6() || narrow.is_ipv4()))
        };
        self.protocol == other.protocol
            && self.address.port() == other.address.port()
            && (includes(self.address, other.address) || includes(other.address, self.address))
    }

    /// Checks that the port can be opened.
    pub(super) fn probe(self) -> io::Result<()> {
        match self.protocol {
            Protocol::Tcp => TcpListener::bind(self.address).map(drop),
            Protocol::Udp => UdpSocket::bind(self.address).map(drop),
        }
    }
}

impl FromStr for HostPort {
    type Err = Invalid;

    /// Also takes a whole mapping, as `pintle cluster list` shows it.
    fn from_str(text: &str) -> Result<Self, Invalid> {
        if let Ok(published) = text.parse::<Published>() {
            return Ok(published.host_port());
        }
        let (listen, protocol) = split_protocol(text);
        let address = parse_listen(listen).ok_or(Invalid::HostPort)?;
        Ok(Self { address, protocol })
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.address, self.protocol.suffix())
    }
}

impl Protocol {
    #[expect(
        clippy::trivially_copy_pass_by_ref,
        reason = "serde passes a reference"
    )]
    fn is_tcp(&self) -> bool {
        *self == Self::Tcp
    }

    fn suffix(self) -> &'static str {
        match self {
            Self::Tcp => "",
            Self::Udp => "/udp",
        }
    }
}

/// An unknown protocol stays in the text, and makes its port invalid.
fn split_protocol(text: &str) -> (&str, Protocol) {
    match text.split_once('/') {
        Some((ports, "udp" | "UDP")) => (ports, Protocol::Udp),
        Some((ports, "tcp" | "TCP")) => (ports, Protocol::Tcp),
        _ => (text, Protocol::Tcp),
    }
}

fn parse_listen(text: &str) -> Option<SocketAddr> {
    let address: SocketAddr = match text.parse::<u16>() {
        Ok(port) => (Ipv4Addr::LOCALHOST, port).into(),
        Err(_) => text.parse().ok()?,
    };
    (address.port() != 0).then_some(address)
}

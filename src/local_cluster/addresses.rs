//! A cluster's subnet and its ports on the host, and their syntax.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::str::FromStr;

use nftables::Prefix;
use serde::{Deserialize, Serialize};

use super::network::{pool_of, subnet_of};

/// The /24 of a cluster's nodes. Its first address is the host's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subnet(pub(super) Ipv4Addr);

/// A TCP port on the host that leads to a port of the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Published {
    pub(crate) listen: SocketAddr,
    pub(crate) port: u16,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Invalid {
    #[error("expected a private IPv4 /24, such as 10.213.7.0/24")]
    Subnet,
    #[error("expected TCP ports as [ADDRESS:]HOST_PORT:NODE_PORT, such as 8080:80")]
    Ports,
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

impl FromStr for Published {
    type Err = Invalid;

    fn from_str(text: &str) -> Result<Self, Invalid> {
        let parse = || {
            let (host, port) = text.rsplit_once(':').unwrap_or((text, text));
            let listen: SocketAddr = match host.parse::<u16>() {
                Ok(port) => (Ipv4Addr::LOCALHOST, port).into(),
                Err(_) => host.parse().ok()?,
            };
            let port = port.parse().ok()?;
            (port != 0 && listen.port() != 0).then_some(Self { listen, port })
        };
        parse().ok_or(Invalid::Ports)
    }
}

impl fmt::Display for Published {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.listen, self.port)
    }
}

//! CIDR prefixes, such as `10.0.0.0/8`, for nftables rules and routes.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// A CIDR: an [`IpNet`] whose host bits are zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Prefix(IpNet);

/// An invalid CIDR.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid CIDR {0:?}: expected a value such as 10.0.0.0/8")]
pub struct InvalidPrefix(String);

impl Prefix {
    /// The network of `address` with `length` bits.
    ///
    /// # Errors
    ///
    /// If the length exceeds the address's bits.
    pub fn new(address: IpAddr, length: u8) -> Result<Self, InvalidPrefix> {
        IpNet::new(address, length)
            .map(|network| Self(network.trunc()))
            .map_err(|_| InvalidPrefix(format!("{address}/{length}")))
    }

    /// The network address.
    #[must_use]
    pub fn address(&self) -> IpAddr {
        self.0.addr()
    }

    /// The prefix length.
    #[must_use]
    pub fn length(&self) -> u8 {
        self.0.prefix_len()
    }

    /// Whether it is an IPv6 prefix.
    #[must_use]
    pub fn is_ipv6(&self) -> bool {
        self.0.addr().is_ipv6()
    }

    /// Whether it contains an address.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address)
    }

    /// An address that no host is given, and that a node's tunnel device can have: the first in IPv4, and the last in IPv6,
    /// whose first is the routers' anycast address.
    #[must_use]
    pub fn spare_address(self) -> IpAddr {
        if self.is_ipv6() {
            self.0.broadcast()
        } else {
            self.0.network()
        }
    }

    /// The netmask.
    pub(crate) fn mask(&self) -> Vec<u8> {
        match self.0 {
            IpNet::V4(network) => network.netmask().octets().to_vec(),
            IpNet::V6(network) => network.netmask().octets().to_vec(),
        }
    }
}

impl FromStr for Prefix {
    type Err = InvalidPrefix;

    fn from_str(text: &str) -> Result<Self, InvalidPrefix> {
        let (address, length) =
            gocompat::net::parse_cidr(text).ok_or_else(|| InvalidPrefix(text.to_owned()))?;
        Self::new(address, length)
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

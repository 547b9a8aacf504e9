//! nftables values and data types: comparison operands and set contents, laid out as in the kernel's registers.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// `IFNAMSIZ`
const INTERFACE: usize = 16;

/// A value, or a concatenation of values that are each padded to 4 bytes.
///
/// `u8` is a protocol, `u16` a port in network byte order, and `u32` a number in host byte order (marks, random
/// numbers, address types). Tuples are concatenated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Value(pub(crate) Vec<u8>);

impl Value {
    /// The name of an interface.
    #[must_use]
    pub fn interface(name: &str) -> Self {
        let mut bytes = name.as_bytes().to_vec();
        bytes.resize(INTERFACE, 0);
        Self(bytes)
    }

    /// An Ethernet address.
    #[must_use]
    pub fn mac(address: [u8; 6]) -> Self {
        Self(address.to_vec())
    }

    /// Concatenates values.
    #[must_use]
    pub fn join(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut bytes = Vec::new();
        for part in parts {
            bytes.extend_from_slice(&part.0);
            bytes.resize(bytes.len().next_multiple_of(4), 0);
        }
        Self(bytes)
    }

    /// The value's raw bytes.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// The next larger value of the same length; `None` after the largest.
    pub(crate) fn next(&self) -> Option<Self> {
        let mut bytes = self.0.clone();
        for byte in bytes.iter_mut().rev() {
            *byte = byte.wrapping_add(1);
            if *byte != 0 {
                return Some(Self(bytes));
            }
        }
        None
    }
}

impl From<u8> for Value {
    fn from(number: u8) -> Self {
        Self(vec![number])
    }
}

impl From<u16> for Value {
    fn from(port: u16) -> Self {
        Self(port.to_be_bytes().to_vec())
    }
}

impl From<u32> for Value {
    fn from(number: u32) -> Self {
        Self(number.to_ne_bytes().to_vec())
    }
}

impl From<Ipv4Addr> for Value {
    fn from(address: Ipv4Addr) -> Self {
        Self(address.octets().to_vec())
    }
}

impl From<Ipv6Addr> for Value {
    fn from(address: Ipv6Addr) -> Self {
        Self(address.octets().to_vec())
    }
}

impl From<IpAddr> for Value {
    fn from(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(address) => address.into(),
            IpAddr::V6(address) => address.into(),
        }
    }
}

impl<A: Into<Value>, B: Into<Value>> From<(A, B)> for Value {
    fn from((a, b): (A, B)) -> Self {
        Self::join([a.into(), b.into()])
    }
}

impl<A: Into<Value>, B: Into<Value>, C: Into<Value>> From<(A, B, C)> for Value {
    fn from((a, b, c): (A, B, C)) -> Self {
        Self::join([a.into(), b.into(), c.into()])
    }
}

/// A verdict on a packet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// `accept`; chains of later priorities still see the packet.
    Accept,
    /// Drops the packet.
    Drop,
    /// `return`: continues after the jump; in a base chain, applies its policy.
    Return,
    /// `jump`: runs another chain, then returns.
    Jump(String),
    /// `goto`: runs another chain without returning.
    Goto(String),
}

/// The data of a map element.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Data {
    /// A value, such as the address and port for [`crate::Rule::dnat_by`].
    Value(Value),
    /// A verdict.
    Verdict(Verdict),
}

impl From<Verdict> for Data {
    fn from(verdict: Verdict) -> Self {
        Self::Verdict(verdict)
    }
}

impl<V: Into<Value>> From<V> for Data {
    fn from(value: V) -> Self {
        Self::Value(value.into())
    }
}

/// The data types of sets. The kernel needs their lengths, and `nft list` their numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Type {
    /// An IPv4 address.
    Ip4,
    /// An IPv6 address.
    Ip6,
    /// An Ethernet address.
    Mac,
    /// An IP protocol number.
    Protocol,
    /// A port.
    Port,
    /// A packet mark.
    Mark,
    /// An integer in host byte order, such as a result of `numgen`.
    Number,
    /// The name of an interface.
    Interface,
}

impl Type {
    pub(crate) fn length(self) -> usize {
        match self {
            Self::Ip4 | Self::Mark | Self::Number => 4,
            Self::Ip6 | Self::Interface => 16,
            Self::Mac => 6,
            Self::Protocol => 1,
            Self::Port => 2,
        }
    }

    /// The number that nft gives the type (its `enum datatypes`).
    fn number(self) -> u32 {
        match self {
            Self::Number => 4,
            Self::Ip4 => 7,
            Self::Ip6 => 8,
            Self::Mac => 9,
            Self::Protocol => 12,
            Self::Port => 13,
            Self::Mark => 19,
            Self::Interface => 41,
        }
    }
}

/// The number and length of a concatenated type: six bits for each number, each length padded to 4 bytes.
pub(crate) fn joined(types: &[Type]) -> (u32, usize) {
    if let [one] = types {
        return (one.number(), one.length());
    }
    types.iter().fold((0, 0), |(number, length), one| {
        (
            number << 6 | one.number(),
            length + one.length().next_multiple_of(4),
        )
    })
}

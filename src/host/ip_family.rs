//! IP families, and values of which a dual-stack cluster has one per family.

#[cfg(test)]
mod tests;

use std::fmt;
use std::net::IpAddr;

use anyhow::{Context as _, ensure};
use nftables::Prefix;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    V4,
    V6,
}

/// A value that belongs to one IP family.
pub(crate) trait HasFamily: Copy + PartialEq {
    fn family(self) -> Family;
}

/// One value, or two of different families. As text they are comma-separated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PerFamily<T> {
    pub(crate) primary: T,
    pub(crate) secondary: Option<T>,
}

impl<T: HasFamily> PerFamily<T> {
    pub(crate) fn single(primary: T) -> Self {
        Self {
            primary,
            secondary: None,
        }
    }

    pub(crate) fn parse(
        text: &str,
        one: impl Fn(&str) -> anyhow::Result<T>,
    ) -> anyhow::Result<Self> {
        let mut values = text.split(',').map(|it| one(it.trim()));
        let primary = values.next().context("expected a value")??;
        let secondary = values.next().transpose()?;
        ensure!(
            values.next().is_none() && secondary.is_none_or(|it| it.family() != primary.family()),
            "expected at most one IPv4 and one IPv6 value"
        );
        Ok(Self { primary, secondary })
    }

    /// The values, primary first.
    pub(crate) fn values(self) -> impl Iterator<Item = T> {
        std::iter::once(self.primary).chain(self.secondary)
    }

    pub(crate) fn get(self, family: Family) -> Option<T> {
        self.values().find(|it| it.family() == family)
    }

    pub(crate) fn map<U>(self, convert: impl Fn(T) -> U) -> PerFamily<U> {
        PerFamily {
            primary: convert(self.primary),
            secondary: self.secondary.map(convert),
        }
    }

    pub(crate) fn families(self) -> PerFamily<Family> {
        self.map(T::family)
    }

    /// Whether this is `other` with a second family added.
    pub(crate) fn extends(self, other: Self) -> bool {
        self.secondary.is_some() && other == Self::single(self.primary)
    }
}

/// Parses a machine's addresses.
pub(crate) fn parse_addresses(text: &str) -> anyhow::Result<PerFamily<IpAddr>> {
    PerFamily::parse(text, parse_address)
}

/// Parses the addresses at which other machines reach this one.
pub(crate) fn parse_external_addresses(text: &str) -> anyhow::Result<PerFamily<IpAddr>> {
    PerFamily::parse(text, parse_external_address)
}

/// Parses an address at which other machines reach this one.
pub(crate) fn parse_external_address(text: &str) -> anyhow::Result<IpAddr> {
    let address = parse_address(text)?;
    ensure!(
        !address.is_loopback(),
        "other machines cannot reach the loopback address {address}"
    );
    Ok(address)
}

/// Whether an address is IPv4, or else global or unique local.
pub(crate) fn is_ipv4_or_routable(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(_) => true,
        IpAddr::V6(address) => (0x2000..0xfe00).contains(&address.segments()[0]),
    }
}

/// The address `offset` after the start of a network, which must contain it.
pub(crate) fn address_at(network: Prefix, offset: u128) -> IpAddr {
    match network.address() {
        IpAddr::V4(start) => IpAddr::V4((start.to_bits() | (offset as u32)).into()),
        IpAddr::V6(start) => IpAddr::V6((start.to_bits() | offset).into()),
    }
}

fn parse_address(text: &str) -> anyhow::Result<IpAddr> {
    let address = text.parse::<IpAddr>()?.to_canonical();
    ensure!(
        address.is_loopback()
            || (is_ipv4_or_routable(address)
                && !address.is_unspecified()
                && !address.is_multicast()),
        "{address} is not a routable unicast address"
    );
    Ok(address)
}

impl HasFamily for Family {
    fn family(self) -> Family {
        self
    }
}

impl HasFamily for IpAddr {
    fn family(self) -> Family {
        if self.is_ipv4() {
            Family::V4
        } else {
            Family::V6
        }
    }
}

impl HasFamily for Prefix {
    fn family(self) -> Family {
        self.address().family()
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::V4 => "IPv4",
            Self::V6 => "IPv6",
        })
    }
}

impl<T: fmt::Display> fmt::Display for PerFamily<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.secondary {
            Some(secondary) => write!(f, "{},{secondary}", self.primary),
            None => write!(f, "{}", self.primary),
        }
    }
}

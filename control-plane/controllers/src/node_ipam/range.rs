//! Ranges of addresses, and their parts.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// A range that is given out in parts of equal size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    first: IpAddr,
    length: u8,
    /// The length of the prefix of a part.
    part: u8,
}

impl FromStr for Range {
    type Err = String;

    /// `10.244.0.0/16`; its parts have 256 addresses, those of IPv6 2^64.
    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("{text} is no range of addresses");
        let (first, length) = text.split_once('/').ok_or_else(wrong)?;
        let first: IpAddr = first.parse().map_err(|_| wrong())?;
        let length: u8 = length.parse().map_err(|_| wrong())?;
        let part = if first.is_ipv4() { 24 } else { 64 };
        if length > part {
            return Err(format!("{text} is too small to have parts of /{part}"));
        }
        Self {
            first,
            length,
            part,
        }
        .with_part(part)
    }
}

impl Range {
    /// With parts of another size.
    ///
    /// # Errors
    ///
    /// If they are larger than the range, or than there are addresses.
    pub fn with_part(self, part: u8) -> Result<Self, String> {
        if part < self.length || part > self.width() {
            return Err(format!("parts of /{part} do not fit into /{}", self.length));
        }
        Ok(Self { part, ..self })
    }

    /// Whether its addresses are those of IPv4.
    #[must_use]
    pub fn is_ipv4(&self) -> bool {
        self.first.is_ipv4()
    }

    fn width(&self) -> u8 {
        if self.first.is_ipv4() { 32 } else { 128 }
    }

    /// The first part that does not touch any of those that are taken.
    #[must_use]
    pub fn free(&self, taken: &[String]) -> Option<String> {
        let rest = self.width() - self.part;
        let start = number(self.first) >> (self.width() - self.length);
        let start = start << (self.part - self.length);
        let count = 1u128.checked_shl((self.part - self.length).into())?;
        let taken = taken.iter().filter_map(|text| {
            let (first, length) = text.split_once('/')?;
            let (first, length) = (first.parse::<IpAddr>().ok()?, length.parse::<u8>().ok()?);
            let is_alike = first.is_ipv4() == self.first.is_ipv4() && length <= self.width();
            is_alike.then_some((number(first), length))
        });
        // Others may have given parts of other sizes.
        let (mut parts, mut larger) = (HashSet::new(), Vec::new());
        for (first, length) in taken {
            if length >= self.part {
                parts.insert(first >> rest);
            } else {
                larger.push((first, length));
            }
        }
        let is_free = |part: &u128| {
            let first = part << rest;
            let covers = |(other, length): &(u128, u8)| {
                let shift = u32::from(self.width() - length);
                other.checked_shr(shift) == first.checked_shr(shift)
            };
            !parts.contains(part) && !larger.iter().any(covers)
        };
        let part = (start..start + count).find(is_free)?;
        Some(format!("{}/{}", self.address(part << rest), self.part))
    }

    fn address(&self, number: u128) -> IpAddr {
        match u32::try_from(number) {
            Ok(number) if self.is_ipv4() => Ipv4Addr::from(number).into(),
            _ => Ipv6Addr::from(number).into(),
        }
    }
}

fn number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => u32::from(address).into(),
        IpAddr::V6(address) => address.into(),
    }
}

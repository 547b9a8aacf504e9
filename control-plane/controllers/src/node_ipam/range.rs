//! Ranges of addresses, and their parts.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::str::FromStr;

use ipnet::IpNet;

/// A range that is given out in parts of equal size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    network: IpNet,
    /// The length of the prefix of a part.
    part: u8,
}

impl FromStr for Range {
    type Err = String;

    /// `10.244.0.0/16`; its parts have 256 addresses, those of IPv6 2^64.
    fn from_str(text: &str) -> Result<Self, String> {
        let network = parse(text).ok_or_else(|| format!("{text} is no range of addresses"))?;
        let part = if network.addr().is_ipv4() { 24 } else { 64 };
        if network.prefix_len() > part {
            return Err(format!("{text} is too small to have parts of /{part}"));
        }
        Ok(Self { network, part })
    }
}

impl Range {
    /// With parts of another size.
    ///
    /// # Errors
    ///
    /// If they are larger than the range, or than there are addresses.
    pub fn with_part(self, part: u8) -> Result<Self, String> {
        if part < self.network.prefix_len() || part > self.network.max_prefix_len() {
            return Err(format!(
                "parts of /{part} do not fit into /{}",
                self.network.prefix_len()
            ));
        }
        Ok(Self { part, ..self })
    }

    /// Whether its addresses are those of IPv4.
    #[must_use]
    pub fn is_ipv4(&self) -> bool {
        self.network.addr().is_ipv4()
    }

    /// The first part that does not touch any of those that are taken.
    #[must_use]
    pub fn free(&self, taken: &[String]) -> Option<String> {
        // Another allocator may have assigned subnets of other sizes.
        let (mut occupied, mut larger) = (HashSet::new(), Vec::new());
        for subnet in taken.iter().filter_map(|text| parse(text)) {
            if subnet.prefix_len() < self.part {
                larger.push(subnet);
            } else if let Ok(enclosing) = IpNet::new(subnet.addr(), self.part) {
                occupied.insert(enclosing.trunc());
            }
        }
        let is_free = |subnet: &IpNet| {
            !occupied.contains(subnet) && !larger.iter().any(|other| other.contains(subnet))
        };
        let subnet = self.network.subnets(self.part).ok()?.find(is_free)?;
        Some(subnet.to_string())
    }
}

fn parse(text: &str) -> Option<IpNet> {
    let (address, length) = gocompat::net::parse_cidr(text)?;
    Some(IpNet::new(address, length).ok()?.trunc())
}

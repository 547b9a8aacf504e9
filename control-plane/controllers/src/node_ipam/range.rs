//! The cluster CIDR, and the allocation of per-node pod CIDRs from it.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::str::FromStr;

use ipnet::IpNet;

/// A cluster CIDR that is divided into node CIDRs of equal size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    network: IpNet,
    /// The prefix length of a node CIDR.
    node_mask: u8,
    /// The Service CIDR, which no node CIDR may overlap.
    services: Option<IpNet>,
}

/// The addresses of pods whose Node is gone, or has no CIDR.
#[derive(Default)]
pub(super) struct LeftBehind {
    /// On the node that is getting a CIDR.
    pub(super) own: Vec<IpNet>,
    pub(super) others: Vec<IpNet>,
}

/// Why there is no such [`Range`].
#[derive(Debug, thiserror::Error)]
pub enum RangeError {
    /// The text is no CIDR.
    #[error("invalid CIDR {0}")]
    Invalid(String),
    /// The prefix length of node CIDRs does not fit that of the cluster CIDR.
    #[error("node CIDR mask size /{0} is invalid for a cluster CIDR of /{1}")]
    NodeMask(u8, u8),
}

impl FromStr for Range {
    type Err = RangeError;

    /// Parses a CIDR such as `10.244.0.0/16`. Node CIDRs default to /24 for IPv4 and /64 for IPv6.
    fn from_str(text: &str) -> Result<Self, RangeError> {
        let range = Self::undivided(text).ok_or_else(|| RangeError::Invalid(text.to_owned()))?;
        range.with_node_mask(if range.is_ipv4() { 24 } else { 64 })
    }
}

impl Range {
    /// A cluster CIDR that is one node CIDR until [`Self::with_node_mask`] divides it. It may be smaller than the
    /// default mask allows.
    pub(crate) fn undivided(text: &str) -> Option<Self> {
        parse(text).map(|network| Self {
            network,
            node_mask: network.prefix_len(),
            services: None,
        })
    }

    /// Sets the prefix length of node CIDRs.
    ///
    /// # Errors
    ///
    /// If the node mask is shorter than the cluster CIDR's, or longer than an address.
    pub(crate) fn with_node_mask(self, node_mask: u8) -> Result<Self, RangeError> {
        if node_mask < self.network.prefix_len() || node_mask > self.network.max_prefix_len() {
            return Err(RangeError::NodeMask(node_mask, self.network.prefix_len()));
        }
        Ok(Self { node_mask, ..self })
    }

    /// Keeps node CIDRs out of a Service CIDR; one of the other IP family changes nothing.
    pub(crate) fn without(self, services: &str) -> Result<Self, RangeError> {
        let services = parse(services).ok_or_else(|| RangeError::Invalid(services.to_owned()))?;
        let services = Some(services).filter(|it| it.addr().is_ipv4() == self.is_ipv4());
        Ok(Self {
            services: services.or(self.services),
            ..self
        })
    }

    /// Whether it is an IPv4 CIDR.
    #[must_use]
    pub fn is_ipv4(&self) -> bool {
        self.network.addr().is_ipv4()
    }

    /// The first node CIDR that overlaps none of `taken`.
    #[must_use]
    pub fn free(&self, taken: &[String]) -> Option<String> {
        self.free_among(taken.iter().filter_map(|text| parse(text)))
    }

    /// Among the free node CIDRs, prefers that of the node's own pods, and then one without pods.
    pub(super) fn choose(&self, taken: &[IpNet], left: &LeftBehind) -> Option<String> {
        let used = || taken.iter().chain(&left.others).copied();
        let mut own = left.own.iter().filter(|it| self.network.contains(*it));
        let former = own.find_map(|address| {
            let network = IpNet::new(address.addr(), self.node_mask).ok()?.trunc();
            Self { network, ..*self }.free_among(used())
        });
        former
            .or_else(|| self.free_among(used()))
            .or_else(|| self.free_among(taken.iter().copied()))
    }

    fn free_among(&self, taken: impl Iterator<Item = IpNet>) -> Option<String> {
        // Another allocator may have assigned subnets of other sizes.
        let (mut occupied, mut larger) = (HashSet::new(), Vec::new());
        for subnet in taken.chain(self.services) {
            if subnet.prefix_len() < self.node_mask {
                larger.push(subnet);
            } else if let Ok(enclosing) = IpNet::new(subnet.addr(), self.node_mask) {
                occupied.insert(enclosing.trunc());
            }
        }
        Some(
            self.first_free(self.network, &occupied, &larger)?
                .to_string(),
        )
    }

    /// Bisects around the larger subnets: one of IPv6 can hold too many node CIDRs to step through.
    fn first_free(
        &self,
        part: IpNet,
        occupied: &HashSet<IpNet>,
        larger: &[IpNet],
    ) -> Option<IpNet> {
        if larger.iter().any(|it| it.contains(&part)) {
            return None;
        }
        if larger.iter().any(|it| part.contains(it)) {
            let mut halves = part.subnets(part.prefix_len() + 1).ok()?;
            return halves.find_map(|half| self.first_free(half, occupied, larger));
        }
        part.subnets(self.node_mask)
            .ok()?
            .find(|it| !occupied.contains(it))
    }
}

pub(super) fn parse(text: &str) -> Option<IpNet> {
    let (address, length) = gocompat::net::parse_cidr(text)?;
    Some(IpNet::new(address, length).ok()?.trunc())
}

//! The maps, chain and packet mark that the rules of all Services share.

use nftables::{Set, Type};

/// The bit of the packet mark that requests masquerading.
pub(crate) const MASQUERADE: u32 = 0x4000;
/// `invalid` in `ct state`: the packet has no conntrack entry, and cannot start one. So it gets no NAT and has no mark of
/// its connection. A closed socket's last segment is such a packet once a full table has evicted its entry.
pub(crate) const INVALID: u32 = 1;
/// The chain that rejects packets.
pub(crate) const REJECT: &str = "reject-chain";

/// The maps and sets of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Map {
    /// All cluster IPs; their other ports are refused.
    ClusterIps,
    /// Pairs of a local endpoint's address with itself, which match hairpin traffic.
    Hairpins,
    ServiceIps,
    NodePorts,
    NoEndpointIps,
    NoEndpointPorts,
    FirewallIps,
    FirewallPorts,
}

impl Map {
    pub(crate) const ALL: [Self; 8] = [
        Self::ClusterIps,
        Self::Hairpins,
        Self::ServiceIps,
        Self::NodePorts,
        Self::NoEndpointIps,
        Self::NoEndpointPorts,
        Self::FirewallIps,
        Self::FirewallPorts,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::ClusterIps => "cluster-ips",
            Self::Hairpins => "hairpin-connections",
            Self::ServiceIps => "service-ips",
            Self::NodePorts => "service-nodeports",
            Self::NoEndpointIps => "no-endpoint-services",
            Self::NoEndpointPorts => "no-endpoint-nodeports",
            Self::FirewallIps => "firewall-ips",
            Self::FirewallPorts => "firewall-nodeports",
        }
    }

    pub(crate) fn set(self, ipv6: bool) -> Set {
        let ip = if ipv6 { Type::Ip6 } else { Type::Ip4 };
        match self {
            Self::ClusterIps => Set::new(self.name(), &[ip]),
            Self::Hairpins => Set::new(self.name(), &[ip, ip]),
            Self::NodePorts | Self::NoEndpointPorts | Self::FirewallPorts => {
                Set::verdicts(self.name(), &[Type::Protocol, Type::Port])
            }
            _ => Set::verdicts(self.name(), &[ip, Type::Protocol, Type::Port]),
        }
    }
}

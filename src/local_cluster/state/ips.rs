//! The addresses of a cluster's nodes and of the host, in the cluster's IP families.

use std::net::{IpAddr, Ipv4Addr};

use super::{Node, Spec};
use crate::local_cluster::network::{IpFamily, to_ipv6};
use crate::local_cluster::ranges::given_ranges;

impl Spec {
    /// The node IPs that Kubernetes sees, the primary one first.
    pub(crate) fn node_ips(&self, node: &Node) -> Vec<IpAddr> {
        self.in_cluster(node.address)
    }

    pub(crate) fn primary_ip(&self, node: &Node) -> IpAddr {
        self.node_ips(node)[0]
    }

    /// The host's addresses on the bridge.
    pub(crate) fn gateways(&self) -> Vec<IpAddr> {
        self.ip_family.on_link(self.subnet.gateway())
    }

    /// The nodes' DNS server. Pods with `dnsPolicy: Default` use it too, so it is of the primary family.
    pub(crate) fn name_server(&self) -> IpAddr {
        self.in_cluster(self.subnet.gateway())[0]
    }

    fn in_cluster(&self, address: Ipv4Addr) -> Vec<IpAddr> {
        let ranges = given_ranges(&self.arguments);
        let is_ipv6_first = ranges.first().is_some_and(|(_, range)| range.is_ipv6());
        match self.ip_family {
            IpFamily::Ipv6 => vec![to_ipv6(address)],
            IpFamily::Dual if is_ipv6_first => vec![to_ipv6(address), address.into()],
            family => family.on_link(address),
        }
    }
}

//! The addresses of a cluster's nodes and of the host, in the cluster's IP families.

use std::net::{IpAddr, Ipv4Addr};

use nftables::Prefix;

use super::{Node, Spec};
use crate::host::ip_family::HasFamily as _;
use crate::local_cluster::addresses::{HostPort, Published};
use crate::local_cluster::network::{IpFamily, subnet_of, to_ipv6};
use crate::local_cluster::ranges::{SERVICE_FLAG, given_ranges, parse_ranges, value_of};
use crate::state::settings::service_cidr::default_range;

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
        self.host_ips()[0]
    }

    /// The host's addresses that pods can reach, the primary one first.
    pub(crate) fn host_ips(&self) -> Vec<IpAddr> {
        self.in_cluster(self.subnet.gateway())
    }

    /// The networks of the [`Self::gateways`].
    pub(crate) fn subnets(&self) -> Vec<Prefix> {
        self.gateways().into_iter().map(subnet_of).collect()
    }

    /// The ranges of the Services' cluster IPs.
    pub(crate) fn service_ranges(&self) -> Vec<Prefix> {
        match value_of(&self.arguments, SERVICE_FLAG) {
            Some(given) => parse_ranges(given).collect(),
            None => self
                .host_ips()
                .iter()
                .map(|it| default_range(it.family()))
                .collect(),
        }
    }

    /// The API's port on the host, and then the published ones.
    pub(crate) fn host_ports(&self) -> Vec<HostPort> {
        let mut ports = vec![HostPort::tcp(self.api_listen())];
        ports.extend(self.published.iter().map(Published::host_port));
        ports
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

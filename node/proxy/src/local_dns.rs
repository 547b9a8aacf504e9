//! Node-local cluster DNS: the `kube-dns` Service leads to the DNS server in this process while the process runs.
//! Otherwise the [heartbeat](crate::heartbeat) is missing, and queries go to the endpoints on other nodes.

use std::net::SocketAddr;

use nftables::{TCP, UDP};

pub use crate::service::LocalDns;
use crate::service::{Port, Service};

/// The namespace and the name of the Service.
pub(crate) const SERVICE: (&str, &str) = ("kube-system", "kube-dns");
const DNS_PORT: u16 = 53;

impl LocalDns {
    /// The Service with this server in front, or `None` if it selects the pods of another DNS deployment. A cluster
    /// whose servers have no node has no such Service, and gets the rules of one.
    pub(crate) fn override_service(&self, service: Option<&Service>) -> Option<Service> {
        let port = |name: &str, protocol| Port {
            name: name.to_owned(),
            protocol,
            port: DNS_PORT,
            node_port: None,
        };
        let mut service = service.cloned().unwrap_or_else(|| Service {
            ports: vec![port("dns", UDP), port("dns-tcp", TCP)],
            cluster_ips: vec![self.cluster_ip],
            ..Service::default()
        });
        service.local_dns = Some(*self);
        (!service.has_selector).then_some(service)
    }

    /// The server's address for a port of the Service.
    pub(crate) fn target(&self, port: &Port, ipv6: bool) -> Option<SocketAddr> {
        let target = match (port.protocol, port.port) {
            (UDP, DNS_PORT) => self.udp,
            (TCP, DNS_PORT) => self.tcp,
            _ => return None,
        };
        (target.is_ipv6() == ipv6 && self.cluster_ip.is_ipv6() == ipv6).then_some(target)
    }
}

//! Node-local cluster DNS: the `kube-dns` Service leads to the DNS server in this process while the process runs.
//!
//! Rules outlive the process, and so do pods. So the kernel decides: a heartbeat keeps an element in a set from
//! expiring, and without that element queries go to the Service's endpoints on other nodes.
//!
//! ```text
//! heartbeat ─▶ cluster IP, UDP port 9 ─▶ update the set, drop
//! query     ─▶ cluster IP, port 53    ─▶ the set has the element? ─ yes ─▶ this node's server
//!                                                                 └ no ──▶ another node's
//! ```
//! The heartbeat is a packet because a netlink transaction would change the generation of the ruleset, which makes
//! firewall managers read it again. Without endpoints on other nodes there is no heartbeat.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use nftables::{TCP, UDP};
use tokio::sync::watch;

pub use crate::service::LocalDns;
use crate::service::{Port, Service};

/// The namespace and the name of the Service.
pub(crate) const SERVICE: (&str, &str) = ("kube-system", "kube-dns");
/// The discard port.
pub(crate) const HEARTBEAT_PORT: u16 = 9;
/// How long after the last heartbeat queries still go to the local server.
pub(crate) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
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

/// Sends heartbeats to the cluster IP in `target` while there is one, for as long as it is polled.
pub(crate) async fn heartbeat(mut target: watch::Receiver<Option<IpAddr>>) {
    loop {
        let Ok(Some(address)) = target.wait_for(Option::is_some).await.map(|found| *found) else {
            return std::future::pending().await;
        };
        let any: IpAddr = match address {
            IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        // The rule drops the packet, which the kernel reports as an error. A new socket has no conntrack entry.
        let _ = UdpSocket::bind((any, 0)).and_then(|it| it.send_to(&[], (address, HEARTBEAT_PORT)));
        tokio::time::sleep(HEARTBEAT_INTERVAL).await;
    }
}

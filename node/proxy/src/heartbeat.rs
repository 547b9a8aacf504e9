//! The heartbeat by which the kernel knows that this process runs, and with it the node's DNS and API server.
//!
//! Rules outlive the process, and so do pods. So the kernel decides: a heartbeat keeps an element in a set from
//! expiring, and without that element new connections go to the Service's endpoints on other nodes.
//!
//! ```text
//! heartbeat ─▶ cluster IP, UDP port 9 ─▶ update the set, drop
//! client    ─▶ cluster IP             ─▶ the set has the element? ─ yes ─▶ the usual endpoints
//!                                                                 └ no ──▶ those of other nodes
//! ```
//! The heartbeat is a packet because a netlink transaction would change the generation of the ruleset, which makes
//! firewall managers read it again. Without endpoints on other nodes there is no heartbeat.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::time::Duration;

use tokio::sync::watch;

/// The discard port.
pub(crate) const PORT: u16 = 9;
/// How long after the last heartbeat the local server still gets connections.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(2);
const INTERVAL: Duration = Duration::from_millis(500);

/// Sends heartbeats to the cluster IP in `target` while there is one, for as long as it is polled.
pub(crate) async fn send(mut target: watch::Receiver<Option<IpAddr>>) {
    loop {
        let Ok(Some(address)) = target.wait_for(Option::is_some).await.map(|found| *found) else {
            return std::future::pending().await;
        };
        let any: IpAddr = match address {
            IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        // The rule drops the packet, which the kernel reports as an error. A new socket has no conntrack entry.
        let _ = UdpSocket::bind((any, 0)).and_then(|it| it.send_to(&[], (address, PORT)));
        tokio::time::sleep(INTERVAL).await;
    }
}

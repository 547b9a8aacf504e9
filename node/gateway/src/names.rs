//! Resolves the names of external backends in the server. A daemon connects only to addresses that were checked.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use addons::informer::Changes;
use tokio::sync::{Semaphore, watch};

const REFRESH_INTERVAL: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const FIRST_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// After so many failed lookups in a row, the last addresses are forgotten.
const MAX_FAILURES: u32 = 12;
/// Each blocks a thread.
const MAX_LOOKUPS: usize = 8;
/// EC2's metadata service, which is not link-local in IPv6.
const METADATA_V6: Ipv6Addr = Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254);

/// `None` until the first lookup has ended.
type Addresses = Option<Vec<IpAddr>>;

pub(crate) struct Names {
    followed: BTreeMap<String, watch::Receiver<Addresses>>,
    lookups: Arc<Semaphore>,
}

impl Names {
    pub(crate) fn new() -> Self {
        Self {
            followed: BTreeMap::new(),
            lookups: Arc::new(Semaphore::new(MAX_LOOKUPS)),
        }
    }

    /// Keeps exactly these names resolved.
    pub(crate) fn follow(&mut self, names: &BTreeSet<String>, changes: &Changes) {
        self.followed.retain(|name, _| names.contains(name));
        for name in names {
            self.followed.entry(name.clone()).or_insert_with(|| {
                let (sender, receiver) = watch::channel(None);
                tokio::spawn(refresh(
                    name.clone(),
                    sender,
                    self.lookups.clone(),
                    changes.clone(),
                ));
                receiver
            });
        }
    }

    /// Waits briefly for the first lookups.
    pub(crate) async fn resolved(&self) {
        let all = async {
            for receiver in self.followed.values() {
                _ = receiver.clone().wait_for(Option::is_some).await;
            }
        };
        _ = tokio::time::timeout(FIRST_LOOKUP_TIMEOUT, all).await;
    }

    pub(crate) fn has_changed(&self) -> bool {
        self.followed
            .values()
            .any(|it| it.has_changed().unwrap_or(false))
    }

    pub(crate) fn addresses(&mut self) -> BTreeMap<String, Vec<IpAddr>> {
        let all = self.followed.iter_mut();
        all.filter_map(|(name, it)| Some((name.clone(), it.borrow_and_update().clone()?)))
            .collect()
    }
}

/// The addresses that a user may have the gateway connect to: none that only the node can reach, and IPv6 only if
/// there is no IPv4.
pub(crate) fn permitted(addresses: &[IpAddr]) -> Vec<IpAddr> {
    let is_local = |address: &IpAddr| match address {
        IpAddr::V4(it) => it.is_link_local() || it.is_broadcast() || it.octets()[0] == 0,
        IpAddr::V6(it) => it.is_unicast_link_local() || it.is_unspecified() || *it == METADATA_V6,
    };
    let all = addresses.iter().map(IpAddr::to_canonical);
    let (v4, v6): (Vec<_>, Vec<_>) = all
        .filter(|it| !it.is_loopback() && !it.is_multicast() && !is_local(it))
        .partition(IpAddr::is_ipv4);
    if v4.is_empty() { v6 } else { v4 }
}

async fn refresh(
    name: String,
    sender: watch::Sender<Addresses>,
    lookups: Arc<Semaphore>,
    changes: Changes,
) {
    let mut failures = MAX_FAILURES;
    while let Some(permit) = lookups.acquire().await.ok().filter(|_| !sender.is_closed()) {
        let found = tokio::net::lookup_host((name.as_str(), 0)).await;
        let found =
            found.inspect_err(|error| tracing::debug!(name, %error, "failed to resolve a backend"));
        let mut found: BTreeSet<IpAddr> = found.into_iter().flatten().map(|it| it.ip()).collect();
        if found.iter().any(IpAddr::is_ipv6) {
            found.retain(|it| it.is_ipv6() || has_ipv4_route(*it));
        }
        drop(permit);
        failures = if found.is_empty() {
            failures.saturating_add(1)
        } else {
            0
        };
        let found = Some(Vec::from_iter(found));
        if !(1..MAX_FAILURES).contains(&failures) && *sender.borrow() != found {
            sender.send_replace(found);
            changes.notify();
        }
        tokio::time::sleep(if failures == 0 {
            REFRESH_INTERVAL
        } else {
            RETRY_INTERVAL
        })
        .await;
    }
}

/// Connecting a UDP socket looks up the route and sends nothing.
fn has_ipv4_route(address: IpAddr) -> bool {
    let connected =
        UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).and_then(|it| it.connect((address, 9)));
    !connected.is_err_and(|it| it.kind() == std::io::ErrorKind::NetworkUnreachable)
}

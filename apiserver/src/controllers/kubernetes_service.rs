//! Reconciles the `kubernetes` Service, by which pods find the API server, with its Endpoints, its EndpointSlice
//! and the default ServiceCIDR.
//!
//! The loop is driven by the watch cache and writes only what differs, so an idle server does not move the
//! store's revision.

mod lease;
mod objects;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api::status::Reason;
use futures::future::select_all;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::service_repair;
use crate::cache::Entry;
use crate::fault::Result;
use crate::flags::Reconciler;
use crate::health::Step;
use crate::retry::Retry;
use crate::server::Server;
use lease::Lease;
use objects::Objects;

/// The delay after a write, so that servers with contradictory flags do not flood the store.
const WRITE_INTERVAL: Duration = Duration::from_millis(500);
/// How often startup checks whether the `default` namespace exists.
const STARTUP_POLL: Duration = Duration::from_millis(10);
/// How long shutdown waits for the store.
const WITHDRAW_TIMEOUT: Duration = Duration::from_secs(2);

/// Reconciles the Service and repairs leaked ClusterIPs and node ports until `stop` turns true, then withdraws
/// this server's address if others remain. `address` is where the server listens, `advertised` where others reach
/// it. The watch cache must be fed until this returns.
pub(crate) async fn run(
    server: Arc<Server>,
    address: SocketAddr,
    advertised: Option<IpAddr>,
    mut reconciler: Reconciler,
    mut stop: watch::Receiver<bool>,
) {
    let is_ipv6 = server
        .shared()
        .ranges
        .cidrs
        .first()
        .is_some_and(|it| it.at(0).is_ipv6());
    let ip = advertised.unwrap_or_else(|| reachable(address.ip(), is_ipv6));
    if reconciler != Reconciler::None && !is_publishable(ip) {
        reconciler = Reconciler::None;
        if advertised.is_none() && address.ip().is_loopback() {
            tracing::info!("serving on loopback only, so the kubernetes Service gets no endpoint");
        } else {
            tracing::warn!(
                "failed to publish an endpoint of the kubernetes Service: pods cannot reach {ip}; \
                 set --advertise-address"
            );
        }
    }
    let own = SocketAddr::new(ip, address.port());
    let publisher = Publisher {
        server: &server,
        own,
        reconciler,
    };
    let mut lease = (reconciler == Reconciler::Lease).then(|| Lease::new(&server.cache, own));
    let running = async {
        while !server.shared().made.namespaces.load(Ordering::Relaxed) {
            server.cache.filled().await;
            sleep(STARTUP_POLL).await;
        }
        server.shared().startup.finish(Step::Services);
        // Other servers remove a published address that has no lease.
        if let Some(lease) = &mut lease {
            lease.announce(&server.shared().local_store).await;
        }
        let renewing = async {
            if let Some(lease) = &mut lease {
                lease.keep_alive(&server.shared().local_store).await;
            }
        };
        tokio::join!(renewing, publisher.keep(), service_repair::keep(&server));
    };
    tokio::select! {
        () = running => {}
        _ = stop.wait_for(|stopped| *stopped) => {}
    }
    let error = match timeout(WITHDRAW_TIMEOUT, publisher.withdraw(lease)).await {
        Ok(Ok(())) => return,
        Ok(Err(status)) => status.to_string(),
        Err(elapsed) => elapsed.to_string(),
    };
    tracing::warn!(%ip, error, "failed to remove this server from the kubernetes Service");
}

/// Returns the address to advertise for a bind address, by default one of the Service's family.
fn reachable(ip: IpAddr, is_ipv6: bool) -> IpAddr {
    if !ip.is_unspecified() && !ip.is_loopback() {
        return ip;
    }
    let (any, probe) = match is_ipv6 {
        true => ("[::]:0", "[2001:db8::1]:9"),
        false => ("0.0.0.0:0", "192.0.2.1:9"),
    };
    // Connecting a UDP socket sends nothing; it only selects the source address.
    let routed = UdpSocket::bind(any).and_then(|socket| {
        socket.connect(probe)?;
        socket.local_addr()
    });
    routed.map_or(ip, |local| local.ip())
}

/// Whether Endpoints may hold the address. A lease with any other would break every server's reconciler.
fn is_publishable(ip: IpAddr) -> bool {
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    !(ip.is_unspecified() || ip.is_loopback() || ip.is_multicast() || is_link_local)
}

struct Publisher<'a> {
    server: &'a Server,
    own: SocketAddr,
    reconciler: Reconciler,
}

impl Publisher<'_> {
    /// Reconciles now and after every relevant change; never returns.
    async fn keep(&self) {
        let cache = &self.server.cache;
        let mut retry = Retry::new("reconcile the kubernetes Service");
        let mut is_first = true;
        loop {
            // Taken before the objects are read, so that no change is missed.
            let watched = objects::WATCHED.map(|(prefix, key)| (prefix, Some(key)));
            let changes = watched.into_iter().chain([(lease::STORAGE_PREFIX, None)]);
            let changes: Vec<_> = changes
                .map(|(prefix, key)| {
                    let mut cursor = cache.bucket(prefix).follow_on(&cache.snapshot(prefix));
                    let is_relevant = move |entry: &Entry| key.is_none_or(|key| *entry.key == *key);
                    Box::pin(async move { cursor.more_of(is_relevant).await })
                })
                .collect();
            match self.reconcile(is_first, retry.is_persistent()).await {
                Ok(has_written) => {
                    retry.succeeded();
                    is_first = false;
                    if has_written {
                        sleep(WRITE_INTERVAL).await;
                    }
                    select_all(changes).await;
                }
                Err(error) => {
                    let delay = retry.failed(&error);
                    sleep(delay).await;
                }
            }
        }
    }

    /// One pass; returns whether it wrote. An object that cannot be written does not hold up the others.
    async fn reconcile(&self, is_first: bool, is_stuck: bool) -> Result<bool> {
        self.server.cache.catch_up().await?;
        let objects = Objects::read(self.server);
        let ip = self.own.ip();
        let (ips, leased_port) = match self.reconciler {
            Reconciler::Lease => {
                let (mut ips, port) = lease::list(&self.server.cache);
                // The key of this server may not be written yet, or be that of its previous run.
                if !self.server.shared().local_store.is_unfit() {
                    ips.insert(ip);
                }
                (ips, port.filter(|_| !is_first))
            }
            Reconciler::MasterCount(count) => (limit(objects.addresses(), ip, count), None),
            Reconciler::None => (BTreeSet::new(), None),
        };
        // There is one port for all servers. If theirs differ, that of the last one to start stays.
        let is_alone = matches!(self.reconciler, Reconciler::MasterCount(_)) && ips.len() == 1;
        let published = match self.reconciler {
            Reconciler::None => objects.target_port(),
            _ => objects.port(),
        };
        let published = published.filter(|_| !is_first && !is_alone);
        let port = leased_port.or(published).unwrap_or(self.own.port());
        let cidr = objects.ensure_service_cidr().await;
        let service = objects.ensure_service(port, is_stuck).await;
        let endpoints = objects.ensure_endpoints(&ips, port).await;
        Ok(cidr? | service? | endpoints?)
    }

    /// Removes this server's address, unless it is the last one.
    async fn withdraw(&self, lease: Option<Lease<'_>>) -> Result<()> {
        let cache = &self.server.cache;
        if !cache.is_filled()
            || matches!(
                self.reconciler,
                Reconciler::None | Reconciler::MasterCount(1)
            )
        {
            return Ok(());
        }
        if let Some(lease) = lease {
            lease.revoke().await?;
        }
        loop {
            cache.catch_up().await?;
            let objects = Objects::read(self.server);
            let (others, port) = if self.reconciler == Reconciler::Lease {
                lease::list(cache)
            } else {
                let mut others = objects.addresses();
                others.remove(&self.own.ip());
                (others, None)
            };
            let port = port.or(objects.port()).unwrap_or(self.own.port());
            match objects.ensure_endpoints(&others, port).await {
                Err(status) if status.reason == Reason::Conflict => {}
                outcome => return outcome.map(|_| ()),
            }
        }
    }
}

/// `published` with `own`, cut to `count` addresses. Those that follow `own` in sort order go first, as in
/// Kubernetes, so that the live servers end up evicting the dead ones.
fn limit(mut published: BTreeSet<IpAddr>, own: IpAddr, count: usize) -> BTreeSet<IpAddr> {
    published.remove(&own);
    let mut others: Vec<IpAddr> = published.into_iter().collect();
    let own_text = own.to_string();
    others.sort_by_cached_key(|ip| {
        let text = ip.to_string();
        (text < own_text, text)
    });
    let kept = others.into_iter().rev().take(count.saturating_sub(1));
    kept.chain([own]).collect()
}

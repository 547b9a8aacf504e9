//! Repair controller for ClusterIP and node port allocations that a crash left inconsistent, as in Kubernetes.
//!
//! An IP without a Service is released once two passes have found it; a Service's unallocated IP is allocated.

use std::collections::HashSet;
use std::time::Duration;

use api::status::Reason;

use crate::cache::Entry;
use crate::fault::Result;
use crate::kind::service::{addresses, held, ports};
use crate::retry::Retry;
use crate::server::{Gvr, Server};
use crate::storage::keys;

/// The time between two passes; the same as in Kubernetes.
const INTERVAL: Duration = Duration::from_secs(180);

pub(super) const ADDRESSES: Gvr<'_> = Gvr::new("networking.k8s.io", "v1", "ipaddresses");

/// The allocations that belonged to no Service in the previous pass.
#[derive(Debug, Default)]
struct Leaks {
    /// Each with its revision: an IP that was allocated again may be about to get its Service.
    addresses: HashSet<(String, i64)>,
    ports: ports::Bitmap,
}

/// Repairs at once and then periodically; never returns.
pub(super) async fn keep(server: &Server) {
    let mut leaks = Leaks::default();
    let mut retry = Retry::new("repair the ClusterIPs and node ports of Services");
    loop {
        let delay = match run(server, &mut leaks).await {
            Ok(()) => {
                retry.succeeded();
                INTERVAL
            }
            Err(error) => {
                // A leak must be seen in two passes that are a whole interval apart.
                leaks = Leaks::default();
                retry.failed(&error)
            }
        };
        tokio::time::sleep(delay).await;
    }
}

/// Creates the IPAddress of a Service's ClusterIP if it is missing, so that no other Service is given it.
async fn allocate(server: &Server, ip: &str, service: &Entry) -> Result<()> {
    let cache = &server.cache;
    let is_current = cache
        .bucket(keys::SERVICES)
        .get(&service.key)
        .is_some_and(|now| now.revision == service.revision);
    let is_missing = is_current && cache.bucket("ipaddresses").get(ip).is_none();
    let (true, Ok(ip)) = (is_missing, ip.parse()) else {
        return Ok(());
    };
    let object = addresses::object(ip, service.namespace(), service.name());
    match server.create_own(ADDRESSES, object).await {
        Err(status) if status.reason != Reason::AlreadyExists => Err(status),
        _ => Ok(()),
    }
}

/// Runs one repair pass over all ClusterIPs and node ports.
///
/// # Errors
/// The store cannot be read or written.
async fn run(server: &Server, leaks: &mut Leaks) -> Result<()> {
    let cache = &server.cache;
    cache.catch_up().await?;
    let mut used = HashSet::new();
    let services: Vec<_> = cache
        .snapshot(keys::SERVICES)
        .from("", "")
        .cloned()
        .collect();
    for service in services {
        // The allocations of an undecodable Service are unknown, and must not be released as leaked.
        let tree = service.tree().map_err(crate::fault::Status::internal)?;
        let ips: Vec<String> = held(&tree["spec"]).map(str::to_owned).collect();
        for ip in ips {
            if let Err(error) = allocate(server, &ip, &service).await {
                let service = &*service.key;
                tracing::warn!(service, ip, %error, "failed to create the IPAddress of a Service");
            }
            used.insert(ip);
        }
    }
    let mut lost = HashSet::new();
    for address in cache.snapshot("ipaddresses").from("", "") {
        let is_ours =
            address.label("ipaddress.kubernetes.io/managed-by") == Some("ipallocator.k8s.io");
        if !is_ours || used.contains(address.name()) {
            continue;
        }
        let allocation = (address.name().to_owned(), address.revision);
        if leaks.addresses.contains(&allocation) {
            tracing::info!(
                address = address.name(),
                "releasing leaked ClusterIP that no Service uses"
            );
            let address = address.tree().map_err(crate::fault::Status::internal)?;
            server.delete_examined(ADDRESSES, &address).await?;
        } else {
            lost.insert(allocation);
        }
    }
    leaks.addresses = lost;
    let range = &server.shared().ranges.ports;
    let wanted = ports::of_services(cache, range);
    let size = usize::from(range.end() - range.start()) + 1;
    let mut seen = ports::Bitmap::default();
    ports::change(cache, cache.store(), range, |bitmap| {
        seen = ports::Bitmap::default();
        let mut is_changed = false;
        for at in 0..size {
            match (bitmap.has(at), wanted.has(at)) {
                (false, true) => {
                    bitmap.set(at, true);
                    is_changed = true;
                }
                (true, false) if leaks.ports.has(at) => {
                    bitmap.set(at, false);
                    is_changed = true;
                }
                (true, false) => seen.set(at, true),
                _ => {}
            }
        }
        is_changed
    })
    .await?;
    leaks.ports = seen;
    Ok(())
}

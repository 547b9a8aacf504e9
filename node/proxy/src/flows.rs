//! Cleanup of stale UDP conntrack entries.
//!
//! As in Kubernetes' kube-proxy, an entry is deleted if its destination is a Service address and its reply source is not
//! one of that Service's endpoints. The next packet is then evaluated against the current rules.

#[cfg(test)]
mod tests;

use nftables::UDP;
use nftables::conntrack::{self, Flow};

use crate::rules::Datagrams;

/// Selects the stale conntrack entries.
pub(crate) fn stale(flows: Vec<Flow>, datagrams: &Datagrams) -> Vec<Flow> {
    let is_stale = |flow: &Flow| {
        let port = flow.destination.port();
        let by_ip = datagrams.get(&(Some(flow.destination.ip()), port));
        // Node ports are checked only if the destination is not a Service's address.
        let endpoints = by_ip.or_else(|| datagrams.get(&(None, port)));
        endpoints.is_some_and(|endpoints| !endpoints.contains(&flow.server))
    };
    flows.into_iter().filter(is_stale).collect()
}

/// Adds the addresses that no Service has any more, without endpoints.
pub(crate) fn with_removed(mut now: Datagrams, before: Datagrams) -> Datagrams {
    for address in before.into_keys() {
        now.entry(address).or_default();
    }
    now
}

/// Deletes the stale conntrack entries. After a failure, clients only have to wait for theirs to expire.
pub(crate) fn forget(datagrams: &Datagrams, ipv6: bool) {
    if datagrams.is_empty() {
        return;
    }
    let done = conntrack::list(UDP, ipv6)
        .map(|flows| stale(flows, datagrams))
        .and_then(|flows| conntrack::delete(&flows));
    if let Err(error) = done {
        tracing::warn!(%error, "failed to delete stale conntrack entries: UDP traffic may still go to removed endpoints");
    }
}

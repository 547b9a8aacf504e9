//! The second pod CIDR of the Nodes that registered before their cluster became dual-stack.
//!
//! A Node gets it once it reports an address of the new family. The node IPAM controller serves new Nodes from the start
//! of the range at the same time, so these come from its end.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::sync::Arc;

use addons::informer::{self, Changes, RETRY_INTERVAL};
use anyhow::{Context as _, anyhow};
use apiserver::server::Server;
use k8s_openapi::api::core::v1::Node;
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use nftables::Prefix;
use reconcile::FailureLog;

use crate::host::ip_family::{self, HasFamily as _};
use crate::host::machine;

/// Allocates subnets of `range` with `mask_size` bits for as long as it is polled, which only the leader may do.
pub(super) async fn allocate(server: Arc<Server>, range: Prefix, mask_size: u8) {
    let api = Api::<Node>::all(crate::running::rbac::client(
        &server,
        "system:kube-controller-manager",
        &[],
    ));
    let (changes, failures) = (Changes::default(), FailureLog::default());
    let nodes = changes.watch(api.clone(), informer::in_process(), |node: Node| {
        is_waiting(&node)
    });
    nodes.synced().await;
    loop {
        let is_needed = nodes.all().iter().any(|it| *it.1);
        if is_needed {
            let synced = sync(&server, &api, range, mask_size).await;
            failures.track("allocate pod CIDRs from", range, &synced);
        }
        changes.wait(is_needed.then_some(RETRY_INTERVAL)).await;
    }
}

async fn sync(
    server: &Server,
    api: &Api<Node>,
    range: Prefix,
    mask_size: u8,
) -> anyhow::Result<()> {
    // The informer may lack the last allocations.
    let nodes = api.list(&ListParams::default()).await?.items;
    let mut taken: Vec<Prefix> = nodes.iter().flat_map(pod_cidrs).collect();
    for node in &nodes {
        if !is_waiting(node) || pod_cidrs(node)[0].family() == range.family() {
            continue;
        }
        let name = node.name_any();
        let cidr = last_free(range, mask_size, &taken)
            .with_context(|| format!("none is left for node {name}"))?;
        let added = server.add_pod_cidr(&name, &cidr.to_string()).await;
        added.map_err(|error| anyhow!("failed to update node {name}: {error}"))?;
        taken.push(cidr);
    }
    Ok(())
}

/// Whether a Node has one pod CIDR, and an InternalIP of the other family.
fn is_waiting(node: &Node) -> bool {
    let cidrs = pod_cidrs(node);
    let [only] = cidrs.as_slice() else {
        return false;
    };
    let addresses = node
        .status
        .iter()
        .flat_map(|it| it.addresses.iter().flatten());
    let mut internal = addresses.filter(|it| it.type_ == "InternalIP");
    internal.any(|it| {
        it.address
            .parse::<IpAddr>()
            .is_ok_and(|ip| ip.family() != only.family())
    })
}

fn pod_cidrs(node: &Node) -> Vec<Prefix> {
    let cidrs = node
        .spec
        .iter()
        .flat_map(|it| it.pod_cidrs.iter().flatten());
    cidrs.filter_map(|it| it.parse().ok()).collect()
}

fn last_free(range: Prefix, mask_size: u8, taken: &[Prefix]) -> Option<Prefix> {
    let bits: u8 = if range.is_ipv6() { 128 } else { 32 };
    let size = |length: u8| 1_u128.checked_shl(bits.checked_sub(length)?.into());
    let mut end = size(range.length())?;
    loop {
        let offset = end.checked_sub(size(mask_size)?)?;
        let subnet = Prefix::new(ip_family::address_at(range, offset), mask_size).ok()?;
        let Some(other) = taken.iter().find(|it| machine::overlap(**it, subnet)) else {
            return Some(subnet);
        };
        // A larger subnet is skipped at once.
        end = offset - offset % size(other.length().min(mask_size))?;
    }
}

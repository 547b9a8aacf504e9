//! The addresses from which the servers' gateways connect to this node's pods.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use reconcile::informer;

use crate::informer::{Changes, Informer, on_demand};
use crate::nodes::SERVER_LABEL;

/// How long the rules wait for the servers' Nodes. Without that, each restart would cut the gateways off for a moment.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);

/// It watches the servers' Nodes only while a policy admits the gateway.
#[derive(Default)]
pub(super) struct Gateways(Option<Informer<Vec<IpAddr>>>);

impl Gateways {
    pub(super) async fn addresses(
        &mut self,
        is_needed: bool,
        client: &Client,
        changes: &Changes,
    ) -> BTreeSet<IpAddr> {
        let is_new = self.0.is_none();
        let servers = informer::config().labels(SERVER_LABEL);
        let start = || changes.watch(Api::all(client.clone()), servers, sources);
        let Some(nodes) = on_demand(&mut self.0, is_needed, start) else {
            return BTreeSet::new();
        };
        if is_new {
            // A later answer wakes the enforcer.
            let _ = tokio::time::timeout(SYNC_TIMEOUT, nodes.synced()).await;
        }
        nodes
            .all()
            .iter()
            .flat_map(|(_, it)| it.iter().copied())
            .collect()
    }
}

/// A server's own addresses, and those of its tunnel device.
fn sources(node: Node) -> Vec<IpAddr> {
    let listed = node
        .status
        .and_then(|it| it.addresses)
        .into_iter()
        .flatten();
    let own = listed.filter(|it| it.type_ == "InternalIP");
    let cidrs = node.spec.and_then(|it| it.pod_cidrs).into_iter().flatten();
    let tunnels = cidrs.filter_map(|it| Some(it.parse::<nftables::Prefix>().ok()?.spare_address()));
    own.filter_map(|it| it.address.parse().ok())
        .chain(tunnels)
        .collect()
}

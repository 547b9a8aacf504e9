//! The problems of a cluster's nodes and of their local volumes, for `pintle status`.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use addons::local_volume::{self, Volume};
use addons::network_policy;
use anyhow::Context as _;
use kube::Client;
use reconcile::call::{self, array, text};
use serde::Serialize;
use serde_json::Value;

use crate::operations::join_token::objects::annotation;
use crate::running::local_node::node_network;
use crate::running::node_bootstrap::duplicate;
use crate::state::data_dir::HERE;
use crate::state::release::{Release, TooOld};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NodeState {
    pub(crate) name: String,
    pub(crate) is_ready: bool,
    has_disk_pressure: bool,
    pub(crate) address: String,
    pub(crate) version: String,
    #[serde(skip)]
    pub(super) release: Option<Release>,
    /// The problems of its volumes and its network, as it reports them.
    #[serde(skip)]
    reported: Vec<String>,
    /// The addresses of its machines, if it has two.
    #[serde(skip)]
    duplicates: Option<String>,
}

impl NodeState {
    pub(super) fn of(node: &Value) -> Self {
        let of_type =
            |pointer: &str, kind: &str| array(node, pointer).iter().find(|it| it["type"] == kind);
        let address = of_type("/status/addresses", "InternalIP");
        let has =
            |kind| of_type("/status/conditions", kind).is_some_and(|it| it["status"] == "True");
        let mut reported = local_volume::reported_problems(node);
        for key in [
            node_network::PROBLEM_ANNOTATION,
            network_policy::PROBLEM_ANNOTATION,
        ] {
            reported.extend(
                annotation(node, key).and_then(|it| serde_json::from_str::<String>(it).ok()),
            );
        }
        Self {
            name: text(node, "/metadata/name").to_owned(),
            is_ready: has("Ready"),
            has_disk_pressure: has("DiskPressure"),
            address: address.map_or("", |it| text(it, "/address")).to_owned(),
            version: text(node, "/status/nodeInfo/kubeletVersion").to_owned(),
            release: Release::of_node(node),
            reported,
            duplicates: annotation(node, duplicate::ANNOTATION).map(str::to_owned),
        }
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        let name = &self.name;
        let not_ready = (!self.is_ready).then(|| format!("node {name} is not ready"));
        let short = (self.has_disk_pressure)
            .then(|| format!("node {name} is short of disk space, and evicts pods"));
        let reported = self.reported.iter();
        let reported = reported.map(move |problem| format!("node {name}: {problem}"));
        let duplicated = self.duplicates.as_ref().map(|addresses| {
            format!(
                "node {name} runs on two machines, {addresses}, as after a disk was cloned: stop pintle on the one \
                 whose volumes you do not need, run `pintle server reset` there, and join it with another --node-name"
            )
        });
        not_ready
            .into_iter()
            .chain(self.check_release().err().map(|it| it.to_string()))
            .chain(duplicated)
            .chain(short)
            .chain(reported)
    }

    /// A node that is down does not count: it may come back with any release.
    fn check_release(&self) -> Result<(), TooOld> {
        let running = self.release.filter(|_| self.is_ready);
        running.map_or(Ok(()), |it| it.check_peer(format!("node {}", self.name)))
    }
}

/// Keeps a machine from joining a cluster in which a node is too old. One page tells, and bounds the cost of a join.
pub(crate) async fn check_releases(client: &Client) -> anyhow::Result<()> {
    let page = match call::get(client, "/api/v1/nodes?limit=100").await {
        // The cluster is not Pintle's.
        Err(error) if error.code() == Some(403) => return Ok(()),
        page => page.context("failed to list the nodes")?,
    };
    for node in array(&page, "/items") {
        NodeState::of(node).check_release()?;
    }
    Ok(())
}

/// The problem of a running node whose Node was deleted. A kubelet registers only when it starts.
pub(super) fn unregistered(name: &str) -> String {
    format!("node {name} is not registered: restart pintle on it")
}

/// The problem of a running node whose certificate is revoked or has expired.
pub(super) fn rejected(name: &str) -> String {
    format!(
        "node {name} was removed, or its certificate is invalid: restart pintle on it with a new --token"
    )
}

/// One problem for each missing Node that claims are bound to. Their pods can run nowhere. The claims that are `restoring`
/// have a problem of their own.
pub(super) fn missing(nodes: &[NodeState], volumes: Vec<Value>, restoring: &[&str]) -> Vec<String> {
    let volumes = volumes.into_iter().map(serde_json::from_value);
    let stranded = volumes.flatten().filter_map(Volume::of).filter(|volume| {
        let is_claimed = !volume.is_released && !volume.record.claim.is_empty();
        is_claimed
            && !restoring.contains(&&*volume.record.claim)
            && nodes.iter().all(|node| node.name != volume.node)
    });
    let stranded = Vec::from_iter(stranded);
    let problem = |name: &String| {
        let own = stranded.iter().filter(|volume| volume.node == *name);
        let claims = Vec::from_iter(own.map(|volume| &*volume.record.claim));
        format!(
            "{}; if it is gone for good, run `pintle snapshot restore-volume CLAIM --node OTHER{HERE}` on each claim that has \
             its volume there, or delete those without a backup: {}",
            unregistered(name),
            claims.join(", ")
        )
    };
    let names = BTreeSet::from_iter(stranded.iter().map(|volume| &volume.node));
    names.into_iter().map(problem).collect()
}

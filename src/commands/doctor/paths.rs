//! The checks of the paths from a running machine to the cluster's other machines.
//!
//! Nodes are tested concurrently and under one deadline. Those with the same finding share a row.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use futures::future::{join_all, select_ok};
use futures::{StreamExt as _, stream};
use kube::Client;
use reconcile::call;

use super::peer::{Finding, Peer};
use super::pod_path::PodNetwork;
use super::ports;
use crate::clients::store::READ_TIMEOUT;
use crate::operations::admin::{self, Admin};
use crate::running::local_node::node_name;
use crate::running::node_bootstrap::connection::connect;
use crate::running::node_bootstrap::credentials;
use crate::running::node_bootstrap::csr::Kind;
use crate::running::node_bootstrap::servers::Known;
use crate::running::preflight::{Check, Status, Subject};

const TIMEOUT: Duration = Duration::from_secs(10);
/// Nodes that are tested at once. Each takes about ten sockets.
const CONCURRENCY: usize = 48;
/// The names that a row lists.
const MAX_NAMES: usize = 4;

pub(super) fn checks(subject: &Subject<'_>) -> Vec<Check> {
    let data_dir = &subject.up.data_dir;
    let skipped = |error: anyhow::Error| {
        let message = format!("the paths to other nodes were not tested: {error:#}");
        vec![Check::warning("paths", message)]
    };
    let checks = admin::block_on(async {
        // These need no API server, which a blocked port may have made unavailable.
        let ports = async {
            match subject.is_server {
                true => ports::store(data_dir).await,
                false => ports::any_api(data_dir).await,
            }
        };
        let (ports, nodes) = tokio::join!(ports, test_nodes(subject));
        let mut checks = rows(ports);
        checks.extend(nodes.map_or_else(skipped, rows));
        Ok(checks)
    });
    checks.unwrap_or_else(skipped)
}

async fn test_nodes(subject: &Subject<'_>) -> anyhow::Result<Vec<(String, Finding)>> {
    let data_dir = &subject.up.data_dir;
    let (client, mut peers) = list_nodes(data_dir, subject.is_server).await?;
    let own = node_name::recorded(data_dir).filter(|_| subject.has_node());
    peers.retain(|peer| Some(&peer.name) != own.as_ref());
    if peers.is_empty() && subject.is_server {
        return Ok(Vec::new());
    }
    let network = match own {
        Some(_) => Some(PodNetwork::read(data_dir, client.clone()).await?),
        None => None,
    };
    let (client, network) = (&client, network.as_ref());
    let tests = stream::iter(peers.iter().enumerate()).map(|(index, peer)| async move {
        (
            index,
            test_node(client, network, peer, subject.is_server).await,
        )
    });
    let tests = tests
        .buffer_unordered(CONCURRENCY)
        .take_until(tokio::time::sleep(TIMEOUT));
    let (mut findings, done) = tokio::join!(ports::api(client, &peers), tests.collect::<Vec<_>>());
    let late = format!("not tested within {} s", TIMEOUT.as_secs());
    let mut results = vec![vec![Finding::new("paths", Status::Warning, late)]; peers.len()];
    for (index, found) in done {
        results[index] = found;
    }
    for (peer, found) in peers.iter().zip(results) {
        findings.extend(found.into_iter().map(|it| (peer.name.clone(), it)));
    }
    Ok(findings)
}

async fn test_node(
    client: &Client,
    network: Option<&PodNetwork>,
    peer: &Peer,
    is_server: bool,
) -> Vec<Finding> {
    if !peer.is_ready {
        let message = "not ready, so not tested: run `pintle doctor` there";
        return vec![Finding::new("paths", Status::Warning, message)];
    }
    let kubelet = async {
        match is_server {
            true => Some(ports::kubelet(client, peer).await),
            false => None,
        }
    };
    let families = peer
        .pods
        .iter()
        .filter_map(|pods| Some(network?.test(peer, *pods)));
    let (mut findings, kubelet) = tokio::join!(join_all(families), kubelet);
    findings.extend(kubelet);
    findings
}

/// The Nodes, and the client of the server that was first to list them. A worker acts as its kube-proxy, since a
/// kubelet may read only its own Node.
async fn list_nodes(data_dir: &Path, is_server: bool) -> anyhow::Result<(Client, Vec<Peer>)> {
    let mut clients = Vec::new();
    if is_server {
        let data_dir = data_dir.to_owned();
        clients.push(Admin { data_dir }.api().await?);
    } else {
        let ca = credentials::read(&credentials::ca_path(data_dir))?;
        let pair = credentials::load(data_dir, Kind::Kubelet)?;
        let proxy = credentials::load(data_dir, Kind::Proxy).ok();
        for url in &Known::read(data_dir)?.urls {
            let fallback = proxy.as_ref().map(|it| connect(url, &ca, it.auth()));
            let kubelet = connect(url, &ca, pair.auth())?;
            clients.push(reconcile::client::as_kube_proxy(
                kubelet,
                fallback.transpose()?,
            ));
        }
    }
    ensure!(!clients.is_empty(), "this node knows no server");
    let lists = clients.into_iter().map(|client| {
        Box::pin(async move {
            let nodes = call::within(READ_TIMEOUT, call::list(&client, "/api/v1/nodes")).await;
            nodes.map(|nodes| (client, Vec::from_iter(nodes.iter().map(Peer::of))))
        })
    });
    let first = select_ok(lists).await;
    Ok(first
        .map_err(|error| anyhow!("failed to list the Nodes: {error}"))?
        .0)
}

/// One row for each distinct finding, with the machines that it applies to.
fn rows(findings: Vec<(String, Finding)>) -> Vec<Check> {
    let mut groups: Vec<(Finding, Vec<String>)> = Vec::new();
    for (name, finding) in findings {
        match groups.iter_mut().find(|group| group.0 == finding) {
            Some(group) => group.1.push(name),
            None => groups.push((finding, vec![name])),
        }
    }
    groups.sort_by_key(|group| group.0.check);
    let row = |(finding, names): (Finding, Vec<String>)| {
        let listed = names[..names.len().min(MAX_NAMES)].join(", ");
        let message = match names.len().saturating_sub(MAX_NAMES) {
            0 => format!("{listed}: {}", finding.message),
            more => format!("{listed} and {more} more: {}", finding.message),
        };
        let mut check = Check::ok(finding.check, message);
        check.status = finding.status;
        check
    };
    groups.into_iter().map(row).collect()
}

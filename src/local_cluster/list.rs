//! The listings of clusters and of nodes. They show the machines, and need no API server.

use std::io::Write;
use std::net::IpAddr;

use serde::Serialize;

use super::state::{Cluster, Node, StateDir};
use super::{api, machine, network, service};
use crate::host::table::{self, Format};

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct ClusterEntry {
    name: String,
    status: &'static str,
    api: String,
    subnet: String,
    ip_family: &'static str,
    published: Vec<String>,
    nodes: Vec<NodeEntry>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct NodeEntry {
    name: String,
    role: &'static str,
    status: &'static str,
    /// The first of `addresses`.
    address: IpAddr,
    addresses: Vec<IpAddr>,
    /// Of its process 1.
    pid: Option<u32>,
}

pub(crate) fn clusters(all: &StateDir, format: Format, out: &mut dyn Write) -> anyhow::Result<()> {
    let entry = |name| match all.read(&name) {
        Ok(cluster) => describe(&cluster),
        Err(_) => ClusterEntry {
            name: name.to_string(),
            status: "Damaged",
            ..ClusterEntry::default()
        },
    };
    let entries = Vec::from_iter(all.names()?.into_iter().map(entry));
    if format == Format::Json {
        return Ok(table::write_json(out, &entries)?);
    }
    let rows = entries.into_iter().map(|it| {
        let count = |role| {
            let all = it.nodes.iter().filter(|node| node.role == role);
            let running = all.clone().filter(|node| node.status == "Running");
            format!("{}/{}", running.count(), all.count())
        };
        let (servers, nodes, ports) = (count("server"), count("node"), it.published.join(","));
        [
            it.name,
            it.status.to_owned(),
            servers,
            nodes,
            it.api,
            it.subnet,
            ports,
        ]
    });
    let header = [
        "NAME", "STATUS", "SERVERS", "NODES", "API", "SUBNET", "PORTS",
    ];
    Ok(table::write(out, header, rows)?)
}

pub(crate) fn nodes(cluster: &Cluster, format: Format, out: &mut dyn Write) -> anyhow::Result<()> {
    let entries = describe(cluster).nodes;
    if format == Format::Json {
        return Ok(table::write_json(out, &entries)?);
    }
    let rows = entries.into_iter();
    let rows = rows.map(|it| {
        [
            it.name,
            it.role.into(),
            it.status.into(),
            network::comma_separated(&it.addresses),
        ]
    });
    Ok(table::write(
        out,
        ["NAME", "ROLE", "STATUS", "ADDRESS"],
        rows,
    )?)
}

fn describe(cluster: &Cluster) -> ClusterEntry {
    let (home, spec) = (&cluster.home, &cluster.spec);
    let nodes = Vec::from_iter(spec.nodes.iter().map(|it| describe_node(cluster, it)));
    let are_all = |status| nodes.iter().all(|it| it.status == status);
    let status = match home.relay() {
        _ if !spec.is_complete && home.is_locked() => "Pending",
        _ if !spec.is_complete => "Incomplete",
        Some(_) if are_all("Running") => "Running",
        None if are_all("Stopped") => "Stopped",
        _ => "Degraded",
    };
    ClusterEntry {
        name: home.name.to_string(),
        status,
        api: api::url(cluster),
        subnet: spec.subnet.to_string(),
        ip_family: spec.ip_family.name(),
        published: spec.published.iter().map(ToString::to_string).collect(),
        nodes,
    }
}

fn describe_node(cluster: &Cluster, node: &Node) -> NodeEntry {
    let init = cluster.home.init(node);
    let status = match &init {
        None => "Stopped",
        Some(_) if node.is_disconnected || cluster.home.relay().is_none() => "Disconnected",
        Some(_) if machine::is_ready(cluster, node) => "Running",
        Some(init) => match service::state(init) {
            Some(service::State::Stopped) => "Inactive",
            Some(service::State::Failed) => "Failed",
            _ => "Starting",
        },
    };
    NodeEntry {
        name: node.name.clone(),
        role: if node.is_server { "server" } else { "node" },
        status,
        address: cluster.spec.primary_ip(node),
        addresses: cluster.spec.node_ips(node),
        pid: init.map(|it| it.pid()),
    }
}

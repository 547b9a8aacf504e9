//! The release of each machine, and the order of an upgrade: servers before nodes, and the leader last among them.

use serde::Serialize;

use super::nodes::NodeState;
use crate::operations::members::{Role, ServerState};
use crate::state::cluster_record::ClusterRecord;
use crate::state::release::Release;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MachineRelease {
    pub(crate) name: String,
    pub(crate) release: Release,
    /// `server` or `node`.
    pub(super) kind: &'static str,
}

/// In the order of an upgrade. Nodes that are not Pintle's are left out, and so is all that is unknown while this
/// server's store does not respond.
pub(super) fn of(
    servers: &[ServerState],
    nodes: &[NodeState],
    record: &ClusterRecord,
) -> Vec<MachineRelease> {
    let mut servers = Vec::from_iter(servers.iter().filter(|it| !it.name.is_empty()));
    servers.sort_by_key(|it| it.role == Role::Leader);
    let mut machines = Vec::new();
    for server in servers {
        let entry = record.servers.get(&format!("{:0>16}", server.id));
        let name = entry.map_or(&server.name, |it| &it.name);
        let of_node = nodes
            .iter()
            .find(|it| it.name == *name)
            .and_then(|it| it.release);
        let silent = (!record.servers.is_empty()).then_some(Release::UNRECORDED);
        if let Some(release) = of_node.or(entry.map(|it| it.release)).or(silent) {
            machines.push(MachineRelease {
                name: name.clone(),
                release,
                kind: "server",
            });
        }
    }
    for node in nodes {
        if let Some(release) = node
            .release
            .filter(|_| machines.iter().all(|it| it.name != node.name))
        {
            machines.push(MachineRelease {
                name: node.name.clone(),
                release,
                kind: "node",
            });
        }
    }
    machines
}

/// The first machine that is behind the newest one.
pub(super) fn next(machines: &[MachineRelease]) -> Option<String> {
    let newest = machines.iter().map(|it| it.release).max()?;
    machines
        .iter()
        .find(|it| it.release < newest)
        .map(|it| it.name.clone())
}

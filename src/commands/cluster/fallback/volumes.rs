//! Directs a `pintle volume` command to the node of a local cluster that has the volume.

use std::ffi::OsString;
use std::fs::File;
use std::io::Write as _;
use std::os::fd::IntoRawFd as _;

use addons::local_volume::{Disk, Volumes};
use anyhow::bail;
use rustix::fs::{MemfdFlags, memfd_create};

use crate::local_cluster::api;
use crate::local_cluster::state::{Cluster, Node};
use crate::operations::admin::block_on;
use crate::operations::volumes::{self, is_named};
use crate::running::locate::Invocation;
use crate::state::data_dir::VOLUMES;

/// The node of the volume's PV, or else the only one with a copy, or else `server`.
pub(super) fn node_of<'a>(
    invocation: &Invocation,
    cluster: &'a Cluster,
    server: &'a Node,
) -> anyhow::Result<&'a Node> {
    let Ok(Some(name)) = invocation.flags.try_get_one::<String>("volume") else {
        return Ok(server);
    };
    let nodes = &cluster.spec.nodes;
    // While the API is down, the disks decide.
    if let Ok(known) = block_on(read_volumes(cluster, server)) {
        if let Some(volume) = known.find(name) {
            let node = nodes.iter().find(|node| node.name == volume.node);
            return Ok(node.unwrap_or(server));
        }
        // The claim gets a new volume, wherever its former ones are.
        if invocation.words == ["volume", "import"] && name.contains('/') {
            return Ok(server);
        }
    }
    let holders: Vec<&Node> = nodes
        .iter()
        .filter(|node| has_copy(cluster, node, name))
        .collect();
    match holders[..] {
        [] => Ok(server),
        [node] => Ok(node),
        _ => bail!(
            "several nodes have a copy of {name}: name one from `pintle volume list`, or run this with \
             `pintle cluster shell {} NODE`",
            cluster.home.name
        ),
    }
}

/// A `--kubeconfig` with the administrator's credentials. Its file is in memory, for this process and its forks.
pub(super) fn credentials_flag(cluster: &Cluster) -> anyhow::Result<OsString> {
    let mut file = File::from(memfd_create("kubeconfig", MemfdFlags::CLOEXEC)?);
    file.write_all(api::kubeconfig(cluster)?.as_bytes())?;
    Ok(format!("--kubeconfig=/proc/self/fd/{}", file.into_raw_fd()).into())
}

async fn read_volumes(cluster: &Cluster, server: &Node) -> anyhow::Result<volumes::Cluster> {
    volumes::Cluster::of(api::client(cluster, server).await?, &server.name).await
}

/// Whether a node has a volume with this name, PV or claim, also in its trash.
fn has_copy(cluster: &Cluster, node: &Node, name: &str) -> bool {
    let volumes = Volumes::new(cluster.home.data_dir(node).join(VOLUMES));
    let is_copy = |disk: &Disk| {
        let record = disk.record().ok().flatten();
        disk.name() == name || record.is_some_and(|record| is_named(&record, name))
    };
    let live = volumes.list().unwrap_or_default();
    let trashed = volumes.trash().list().unwrap_or_default();
    live.iter()
        .chain(trashed.iter().map(|it| &it.disk))
        .any(is_copy)
}

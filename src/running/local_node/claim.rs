//! Host ownership: ensures that one Pintle node at a time uses a network namespace. The pod bridge, the Service rules
//! and the routes exist once in it, so only the node that has claimed them may use or remove them.
//!
//! Three things make up the claim: [a lock](NetworkLock), held while the process runs; the pods on the bridge, which
//! outlive the process; and [a record](Record) in the node's state directory of who made the claim.

use std::path::Path;
use std::{fs, io};

use anyhow::{Context, bail};
use proxy::firewall::LOCAL_CLUSTERS_BRIDGE;
use proxy::uplink::Uplink;

use super::identity::NodeId;
use super::identity::record::Record;
use super::network_lock::NetworkLock;
use super::node_config::NodeConfig;
use super::{daemons, standard_paths, teardown};
use crate::state::data_dir::LOCAL_CLUSTERS_RUN_DIR;

const ANOTHER_NODE: &str = "another Pintle node is running on this machine";

/// Claims the host for a node that is about to start.
///
/// # Errors
/// If another node runs here or still has pods here, or the data directory was moved away from under running pods.
pub(crate) async fn take(node_config: &NodeConfig) -> anyhow::Result<NetworkLock> {
    let (id, data_dir) = (node_config.id, node_config.data_dir.as_path());
    let Some(lock) = NetworkLock::try_take()? else {
        bail!("{ANOTHER_NODE}{}", advice(Some(id)));
    };
    if let Some(old) = Record::read(id).filter(|record| record.is_moved())
        && teardown::has_processes(id)
    {
        bail!(
            "the data directory was moved from {} while its pods were running: move it back, \
             or end them with `pintle down --data-dir {}`",
            old.data_dir.display(),
            osutil::shell::path(data_dir)
        );
    }
    for orphan in former_nodes(data_dir, Some(id)) {
        inherit_firewall(orphan, id)?;
        if teardown::orphan(orphan).await? > 0 {
            let path = data_dir.display();
            tracing::warn!(%path, "ended the pods of a deleted or replaced data directory");
        }
    }
    if node_config.runtime.is_none() {
        let settings = id.runtime(data_dir);
        runtime::forget_foreign_pods(&settings, &id.cgroup_root())?;
    }
    if teardown::foreign_pods(data_dir, id).await? > 0 {
        bail!(
            "pods of another cluster are still running on this machine{}",
            advice(Some(id))
        );
    }
    for (other, record) in neighbours(Some(id)) {
        daemons::end(other).await?;
        standard_paths::release(other)?;
        inherit_firewall(other, id)?;
        record.without_network().write(other)?;
    }
    let families = node_config.pods.ranges.families().values();
    Record::new(data_dir, families)?.write(id)?;
    inherit_forwarding(id).context("failed to record the state of IP forwarding")?;
    Ok(lock)
}

/// If a node is running in this network namespace, the message for another that is to start. It takes no lock.
pub(crate) fn running_node() -> Option<String> {
    NetworkLock::is_taken().then(|| format!("{ANOTHER_NODE}{}", advice(None)))
}

/// The nodes that hold this network namespace by their records.
pub(crate) fn holders() -> Vec<(NodeId, Record)> {
    let records = NodeId::all()
        .into_iter()
        .filter_map(|id| Some((id, Record::read(id)?)));
    records
        .filter(|(_, record)| record.holds_network())
        .collect()
}

/// The nodes, other than `current`, that were started from a directory at this path which has since gone.
pub(crate) fn former_nodes(data_dir: &Path, current: Option<NodeId>) -> Vec<NodeId> {
    let was_here = |id: &NodeId| match Record::read(*id) {
        Some(record) => record.data_dir == data_dir && record.holds_network(),
        None => *id == NodeId::legacy(data_dir),
    };
    let others = NodeId::all().into_iter().filter(|id| Some(*id) != current);
    others.filter(was_here).collect()
}

/// The other nodes that hold this network namespace by their records.
fn neighbours(id: Option<NodeId>) -> Vec<(NodeId, Record)> {
    let mut all = holders();
    all.retain(|(other, _)| Some(*other) != id);
    all
}

/// How to end the cluster that is in the way.
fn advice(id: Option<NodeId>) -> String {
    let directory = match neighbours(id).first() {
        Some((_, record)) => osutil::shell::path(&record.data_dir),
        None => "<its data directory>".to_owned(),
    };
    format!(": end it with `pintle down --data-dir {directory}`, or use --no-node")
}

/// Whichever node has the network also removes the firewall exceptions that an earlier one made.
fn inherit_firewall(from: NodeId, to: NodeId) -> io::Result<()> {
    if !from.firewall_dir().exists() || to.firewall_dir().exists() {
        return Ok(());
    }
    fs::create_dir_all(to.state_dir())?;
    fs::rename(from.firewall_dir(), to.firewall_dir())
}

/// Local clusters in this network namespace may have turned forwarding on. The node then limits and restores it too.
fn inherit_forwarding(id: NodeId) -> io::Result<()> {
    let bridge = Path::new("/proc/sys/net/ipv4/conf").join(LOCAL_CLUSTERS_BRIDGE);
    if !bridge.exists() {
        return Ok(());
    }
    Uplink::share_records(Path::new(LOCAL_CLUSTERS_RUN_DIR), &id.firewall_dir())
}

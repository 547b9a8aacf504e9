//! Ends the pods of a data directory on which no process runs.

use std::path::Path;

use anyhow::{Context, bail};

use super::container_runtime::ContainerRuntime;
use super::identity::NodeId;
use super::{claim, storage, teardown};

/// Ends the pods of a locked data directory, given by its canonical path. Returns whether it had a node.
pub(crate) fn end(path: &Path) -> anyhow::Result<bool> {
    let container_runtime = ContainerRuntime::find(path)?;
    let had_node = take_down(path, NodeId::find(path)?.zip(container_runtime.as_ref()))?;
    storage::detach(path)?;
    if container_runtime.is_some() {
        ContainerRuntime::forget(path)?;
    }
    Ok(had_node)
}

/// Ends the pods of data directories that were at this path and are gone. Returns whether there was any.
pub(crate) fn end_orphans(path: &Path) -> anyhow::Result<bool> {
    take_down(path, None)
}

/// Takes down the node of a data directory, and those of earlier directories at its path. Returns whether there was any.
fn take_down(path: &Path, node: Option<(NodeId, &ContainerRuntime)>) -> anyhow::Result<bool> {
    let former = claim::former_nodes(path, node.map(|(id, _)| id));
    if node.is_none() && former.is_empty() {
        return Ok(false);
    }
    if !rustix::process::geteuid().is_root() {
        bail!("stopping pods requires root");
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("failed to start the async runtime")?;
    runtime.block_on(async {
        for id in former {
            if claim::NetworkLock::try_take()?.is_none() {
                bail!(
                    "the node of the former {} is still running: stop its process first",
                    path.display()
                );
            }
            teardown::host(id, true).await?;
        }
        match node {
            Some((id, container_runtime)) => teardown::node(path, id, container_runtime).await,
            None => Ok(()),
        }
    })?;
    Ok(true)
}

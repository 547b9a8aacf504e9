//! Ends the pods of a data directory on which no process runs.

use std::path::Path;

use anyhow::{Context, bail};

use super::container_runtime::ContainerRuntime;
use super::graceful_stop::{self, Grace};
use super::identity::NodeId;
use super::identity::record::Record;
use super::network_lock::NetworkLock;
use super::{claim, floating, storage, teardown};
use crate::host::progress;

/// Ends the pods of a locked data directory, given by its canonical path. Returns whether it had a node.
pub(crate) fn end(path: &Path, grace: &Grace) -> anyhow::Result<bool> {
    let container_runtime = ContainerRuntime::find(path)?;
    let node = NodeId::find(path)?.zip(container_runtime.as_ref());
    if let Some((id, container_runtime)) = node
        && let Err(error) = stop_gracefully(path, id, container_runtime, grace)
    {
        progress::warn(&format!(
            "failed to stop the pods gracefully, killing them: {error:#}"
        ));
    }
    let had_node = take_down(path, node)?;
    floating::clear_server(path)?;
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

fn stop_gracefully(
    path: &Path,
    id: NodeId,
    container_runtime: &ContainerRuntime,
    grace: &Grace,
) -> anyhow::Result<()> {
    // The teardown reports a lack of privileges.
    if matches!(grace, Grace::None) || !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    if *container_runtime == ContainerRuntime::Embedded {
        // The shims of a moved directory cannot record an exit, so a stop would time out.
        let is_moved = Record::read(id).is_some_and(|it| it.is_moved());
        if is_moved || !id.state_dir().exists() {
            return Ok(());
        }
        storage::attach(path)?;
        runtime::forget_foreign_pods(&id.runtime(path), &id.cgroup_root())?;
    }
    let give = async |cri: &_| grace.give(cri, path).await;
    async_runtime()?.block_on(graceful_stop::with_runtime(
        path,
        id,
        container_runtime,
        give,
    ))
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
    async_runtime()?.block_on(async {
        for id in former {
            if NetworkLock::try_take()?.is_none() {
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

fn async_runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let built = builder.enable_all().build();
    built.context("failed to start the async runtime")
}

//! `pintle down`: stops a running `pintle up` or `pintle join` and all pods of its node, which would otherwise keep
//! running.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, bail};

use crate::up::container_runtime::ContainerRuntime;
use crate::up::identity::NodeId;
use crate::up::lock::Lock;
use crate::up::{claim, data_dir, storage, teardown};

/// The flags of `pintle down`.
#[derive(clap::Args)]
pub(crate) struct Down {
    /// Data directory of the `pintle up` or `pintle join` to stop
    #[arg(long, default_value = "pintle-data")]
    data_dir: PathBuf,
    /// Delete the cluster's data as well; other files in the data directory are kept
    #[arg(long)]
    purge: bool,
}

impl Down {
    /// The command without `--purge`.
    pub(crate) fn keeping_data(data_dir: PathBuf) -> Self {
        let purge = false;
        Self { data_dir, purge }
    }

    /// Runs the command and reports on `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let shown = self.data_dir.display();
        let path = resolve(&self.data_dir).with_context(|| format!("failed to find {shown}"))?;
        if !data_dir::exists(&path) {
            // The pods of a directory that has been deleted still have to be ended.
            if end_pods(&path, None)? {
                return Ok(writeln!(out, "ended all pods")?);
            }
            fs::metadata(&path).with_context(|| format!("failed to find {shown}"))?;
            bail!("{shown} is not a data directory of `pintle up`");
        }
        let _lock = Lock::take_over(&path)?;
        let container_runtime = ContainerRuntime::find(&path)?;
        if end_pods(&path, NodeId::find(&path)?.zip(container_runtime.as_ref()))? {
            writeln!(out, "ended all pods")?;
        }
        storage::detach(&path)?;
        if container_runtime.is_some() {
            ContainerRuntime::forget(&path)?;
        }
        if self.purge {
            match data_dir::purge(&path)?.as_slice() {
                [] => writeln!(out, "removed {shown}")?,
                kept => writeln!(
                    out,
                    "removed the cluster from {shown}; kept {}",
                    kept.join(", ")
                )?,
            }
        }
        Ok(())
    }
}

/// Takes down the node of a data directory, and those of earlier directories at its path. Returns whether there was any.
fn end_pods(path: &Path, node: Option<(NodeId, &ContainerRuntime)>) -> anyhow::Result<bool> {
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

/// The canonical form of a path whose end may not exist.
fn resolve(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    match (fs::canonicalize(&path), path.parent(), path.file_name()) {
        (Err(error), Some(parent), Some(name)) if error.kind() == io::ErrorKind::NotFound => {
            Ok(resolve(parent)?.join(name))
        }
        (resolved, ..) => resolved,
    }
}

//! `pintle volume`: lists, exports, imports, restores and deletes the local volumes of this machine's node.
//!
//! The commands work on the disk themselves, under the same lock per volume as the node's agent, so Pintle may be
//! running or stopped.

mod archive;
mod delete;
mod export;
mod generations;
mod import;
mod inventory;
mod list;
mod partial;
mod restore;

use std::io::Write;
use std::path::PathBuf;

use crate::operations::admin::block_on;
use inventory::Inventory;

/// The flags and subcommand of `pintle volume`.
#[derive(clap::Args)]
pub(crate) struct Volume {
    /// Data directory of the node on this machine
    #[arg(long, global = true, default_value = "pintle-data")]
    data_dir: PathBuf,
    /// Kubeconfig with an administrator's credentials, to change PersistentVolumes from a node that is not a server
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// List this node's volumes, with the missing, orphaned and deleted ones
    #[command(alias = "ls")]
    List(list::List),
    /// Write the files of a volume to a gzip-compressed tar archive
    Export(export::Export),
    /// Fill a volume from a tar archive, or move it to this node
    Import(import::Import),
    /// Bring back a volume from the trash, give an orphaned one a PersistentVolume, or accept an outdated one
    Restore(restore::Restore),
    /// Move orphaned volumes to the trash, or delete volumes in the trash for good
    Delete(delete::Delete),
}

impl Volume {
    /// Runs the subcommand and prints its result to `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        block_on(async {
            let node = Inventory::read(&self.data_dir, self.kubeconfig.as_deref()).await?;
            match &self.action {
                Action::List(list) => list.run(&node, out),
                Action::Export(export) => export.run(&node, out),
                Action::Import(import) => import.run(&node, out).await,
                Action::Restore(restore) => restore.run(&node, out).await,
                Action::Delete(delete) => delete.run(&node, out),
            }
        })
    }
}

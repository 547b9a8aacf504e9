//! `pintle snapshot`: saves, lists and restores backups of a cluster.

mod list;
mod restore;
mod restore_volume;
mod save;
mod source;
mod verify;
mod volumes;

use std::io::Write;

use clap::Subcommand;

use crate::operations::admin::{Admin, block_on};
use crate::operations::cluster_record;
use crate::state::cluster_record::LocalCopy;

/// The subcommand of `pintle snapshot`.
#[derive(clap::Args)]
pub(crate) struct Snapshot {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Save a snapshot of the running cluster: its objects, CAs and keys in one file
    Save(save::Save),
    /// List snapshots, and the times that the cluster can be restored to
    #[command(alias = "ls")]
    List(list::List),
    /// Restore a stopped server, or a new one, from a snapshot or to a point in time
    Restore(restore::Restore),
    /// Restore the volume of one claim from its backup, while the cluster runs
    RestoreVolume(restore_volume::RestoreVolume),
    /// Read a snapshot and the backups of its volumes back, and check them
    Verify(verify::Verify),
    /// Let a cluster that was restored on another machine write to its bucket and --snapshot-dir, once the original is gone
    TakeOver(Admin),
}

impl Snapshot {
    /// Runs the subcommand and prints its result to `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        match &self.action {
            Action::Save(save) => block_on(save.run(out)),
            Action::List(list) => block_on(list.run(out)),
            Action::Restore(restore) => block_on(restore.run(out)),
            Action::RestoreVolume(restore) => block_on(restore.run(out)),
            Action::Verify(verify) => block_on(verify.run(out)),
            Action::TakeOver(admin) => block_on(take_over(admin, out)),
        }
    }
}

async fn take_over(admin: &Admin, out: &mut dyn Write) -> anyhow::Result<()> {
    cluster_record::update(admin.store()?, |record| record.is_copy = false).await?;
    // A restore reads this, and the server may stop before it has renewed it.
    if let Some(mut copy) = LocalCopy::of_present_cluster(&admin.data_dir) {
        copy.record.is_copy = false;
        copy.write(&admin.data_dir)?;
    }
    Ok(writeln!(
        out,
        "Within 10 s, the servers write their backups to their bucket and snapshot directory."
    )?)
}

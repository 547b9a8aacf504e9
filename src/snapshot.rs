//! `pintle snapshot`: saves, lists and restores backups of a cluster.
//!
//! ```text
//! store ─ save ─▶ file ─▶ directory ─▶ S3            a server does the same on a schedule
//!                  │
//!                  └─ restore ─ (history: replay the store's archive) ─▶ install ─▶ data directory
//! ```

mod directory;
mod encryption;
mod file;
mod history;
pub(crate) mod install;
mod list;
mod name;
mod restore;
mod s3;
pub(crate) mod save;
pub(crate) mod schedule;
mod target;

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use jiff::Timestamp;

use crate::admin::block_on;
pub(crate) use schedule::ScheduleFlags;
use target::Target;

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
}

/// A cluster's newest local snapshot.
pub(crate) struct Latest {
    /// When it was taken.
    pub(crate) time: Timestamp,
    /// Its file.
    pub(crate) path: PathBuf,
}

impl Snapshot {
    /// Runs the subcommand and prints its result to `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        match &self.action {
            Action::Save(save) => block_on(save.run(out)),
            Action::List(list) => block_on(list.run(out)),
            Action::Restore(restore) => block_on(restore.run(out)),
        }
    }
}

/// Finds the newest snapshot of a server's cluster in its snapshot directory.
pub(crate) fn latest(data_dir: &Path) -> anyhow::Result<Option<Latest>> {
    let cluster = name::cluster_of(data_dir)?;
    let mut found = directory::list(&Target::recorded(data_dir)?.dir(data_dir))?;
    found.retain(|it| Some(&it.manifest.cluster) == cluster.as_ref());
    Ok(found.pop().map(|it| Latest {
        time: it.manifest.created,
        path: it.path,
    }))
}

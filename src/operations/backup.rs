//! Snapshots of a cluster: their file format, where they are kept, and how they are taken and installed.
//!
//! ```text
//! store ─ save ─▶ file ─▶ directory ─▶ S3            a server does the same on a schedule
//!                  │
//!                  └─ restore ─ (history: replay the store's archive) ─▶ install ─▶ data directory
//! ```

pub(crate) mod departure;
pub(crate) mod deputy;
pub(crate) mod directory;
pub(crate) mod encryption;
pub(crate) mod file;
pub(crate) mod grants;
pub(crate) mod history;
pub(crate) mod install;
pub(crate) mod local_directory;
pub(crate) mod name;
pub(crate) mod permissions;
mod policy;
pub(crate) mod revocations;
pub(crate) mod save;
mod schedule;
pub(crate) mod succession;
pub(crate) mod target;

use std::path::{Path, PathBuf};

use jiff::Timestamp;

pub(crate) use schedule::{ScheduleFlags, Taken};
use target::Target;

/// A cluster's newest local snapshot.
pub(crate) struct Latest {
    /// When it was taken.
    pub(crate) time: Timestamp,
    /// Its file.
    pub(crate) path: PathBuf,
}

/// Finds the newest snapshot of a server's cluster in its snapshot directory.
pub(crate) fn latest(data_dir: &Path) -> anyhow::Result<Option<Latest>> {
    let cluster = name::cluster_of(data_dir)?;
    let mut found = Target::recorded(data_dir)?.local_snapshots(data_dir)?;
    found.retain(|it| Some(&it.manifest.cluster) == cluster.as_ref());
    // Those from the future were taken while the clock was wrong.
    let now = Timestamp::now();
    found.sort_by_key(|it| it.manifest.created <= now);
    Ok(found.pop().map(|it| Latest {
        time: it.manifest.created,
        path: it.path,
    }))
}

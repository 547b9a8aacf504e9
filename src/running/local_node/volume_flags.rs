//! The retention of the volume trash. It lasts from one start to the next, so that an omitted flag deletes nothing.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};

use crate::state::data_dir::TRASH_RETENTION;

const DEFAULT_RETENTION: Duration = Duration::from_secs(24 * 60 * 60);
const VERSION: u32 = 1;

/// The flags that configure a node's local volumes.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct VolumeFlags {
    /// How long deleted local volumes stay in this node's trash, unless its disk runs short of space; later starts
    /// remember it [default: 24h]
    #[arg(long, value_parser = gocompat::duration::parse_non_negative)]
    volume_trash_retention: Option<Duration>,
}

#[derive(Deserialize, Serialize)]
struct Record {
    version: u32,
    retention: Duration,
}

impl VolumeFlags {
    /// Records the flag if it is given, and returns the retention that applies.
    pub(super) fn settle_retention(&self, data_dir: &Path) -> anyhow::Result<Duration> {
        let path = data_dir.join(TRASH_RETENTION);
        let recorded = read(&path);
        let Some(retention) = self.volume_trash_retention else {
            return recorded.with_context(|| {
                format!(
                    "failed to read {}, which --volume-trash-retention replaces",
                    path.display()
                )
            });
        };
        if recorded.ok() != Some(retention) {
            let bytes = serde_json::to_vec(&Record {
                version: VERSION,
                retention,
            })?;
            // A shorter retention is a remedy for a full disk, so it must apply without a record, too.
            if let Err(error) = osutil::fs::write_private(&path, &bytes) {
                tracing::warn!(%error, path = %path.display(), "failed to record the trash retention");
            }
        }
        Ok(retention)
    }
}

fn read(path: &Path) -> anyhow::Result<Duration> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(DEFAULT_RETENTION),
        bytes => bytes?,
    };
    let Record { version, retention } = serde_json::from_slice(&bytes)?;
    ensure!(version == VERSION, "its version {version} is unknown");
    Ok(retention)
}

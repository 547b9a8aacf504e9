//! Whether a cluster's pod network is encrypted with WireGuard.
//!
//! The setting carries the time of the start that gave the flag, and the later of two settings applies. So one that is
//! missing or outdated never turns encryption off. Neither does a flag that was left in a server's configuration:
//! `--wireguard=false` acts only if the server's previous start did not have it.
//!
//! A node whose disk is full keeps the setting in its directory in `/run` until there is space.

use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::{fmt, fs};

use anyhow::{Context as _, bail};

use super::record;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::{NODE_ID, NODE_STATE_ROOT};

const RECORD: &str = "pki/wireguard";
/// Marks a server whose last start had `--wireguard=false`.
pub(super) const OFF_FLAG_USED: &str = "pki/wireguard-off-flag";

/// Ordered by precedence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Setting {
    /// In Unix seconds; 0 if the flag was never given.
    time: i64,
    pub(crate) is_enabled: bool,
}

/// Whether the cluster in `data_dir` uses WireGuard.
pub(crate) fn is_enabled(data_dir: &Path) -> anyhow::Result<bool> {
    Ok(Setting::read(data_dir)?.is_enabled)
}

/// Moves a setting that is kept in `/run` to the data directory.
pub(crate) fn persist(data_dir: &Path) -> anyhow::Result<()> {
    let Some(path) = volatile_record(data_dir).filter(|it| it.exists()) else {
        return Ok(());
    };
    record::write(
        &data_dir.join(RECORD),
        &Setting::read(data_dir)?.to_string(),
    )?;
    fs::remove_file(&path).with_context(|| format!("failed to remove {}", path.display()))
}

/// Records whether this start has `--wireguard=false`.
pub(super) fn note_off_flag(data_dir: &Path, is_given: bool) -> anyhow::Result<()> {
    let path = data_dir.join(OFF_FLAG_USED);
    if path.exists() == is_given {
        Ok(())
    } else if is_given {
        record::write(&path, "")
    } else {
        fs::remove_file(&path).with_context(|| format!("failed to remove {}", path.display()))
    }
}

/// A snapshot's files with the data directory's setting, if that is the later one. The nodes keep that one too.
pub(crate) fn keep_later(files: ClusterFiles, data_dir: &Path) -> ClusterFiles {
    const NAME: &str = "wireguard";
    // A restore is the remedy for a damaged record.
    let present = Setting::read(data_dir).unwrap_or_default();
    let restored = files.get(NAME).and_then(|it| Setting::from_str(it).ok());
    if present <= restored.unwrap_or_default() {
        return files;
    }
    files.with(NAME, format!("{present}\n"))
}

/// As [`keep_later`], for the files of a cluster that was `replaced` and is about to return.
pub(crate) fn hand_over(data_dir: &Path, replaced: &Path) -> anyhow::Result<()> {
    let present = Setting::read(data_dir).unwrap_or_default();
    if present <= Setting::read(replaced).unwrap_or_default() {
        return Ok(());
    }
    present.record(replaced)
}

impl Setting {
    pub(super) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let durable = record::read(&data_dir.join(RECORD), Self::from_str)?;
        match volatile_record(data_dir).filter(|it| it.exists()) {
            Some(path) => Ok(durable.max(record::read(&path, Self::from_str)?)),
            None => Ok(durable),
        }
    }

    pub(super) fn record(self, data_dir: &Path) -> anyhow::Result<()> {
        let line = self.to_string();
        record::write(&data_dir.join(RECORD), &line)
            .or_else(|error| record::write(&volatile_record(data_dir).ok_or(error)?, &line))
    }

    /// A setting that overrides this one, even if the clock is behind.
    pub(super) fn changed_to(self, is_enabled: bool) -> Self {
        let time = jiff::Timestamp::now()
            .as_second()
            .max(self.time.saturating_add(1));
        Self { time, is_enabled }
    }
}

impl FromStr for Setting {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let (is_enabled, time) = match text.trim().split_once(' ') {
            Some(("enabled", time)) => (true, time),
            Some(("disabled", time)) => (false, time),
            _ => bail!("expected `enabled` or `disabled`, and a time"),
        };
        Ok(Self {
            time: time.parse()?,
            is_enabled,
        })
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = if self.is_enabled {
            "enabled"
        } else {
            "disabled"
        };
        write!(f, "{state} {}", self.time)
    }
}

/// `None` unless the data directory's node has run since the machine booted.
fn volatile_record(data_dir: &Path) -> Option<PathBuf> {
    let id = fs::read_to_string(data_dir.join(NODE_ID)).ok()?;
    let id = u64::from_str_radix(id.trim(), 16).ok()?;
    let directory = Path::new(NODE_STATE_ROOT).join(format!("{id:016x}"));
    directory.is_dir().then(|| directory.join("wireguard"))
}

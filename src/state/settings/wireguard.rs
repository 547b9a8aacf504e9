//! Whether a cluster's pod network is encrypted with WireGuard.
//!
//! The setting carries the time of the start that gave the flag, and the later of two settings applies. So one that is
//! missing or outdated never turns encryption off.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

use anyhow::bail;

use super::record;

pub(super) const RECORD: &str = "pki/wireguard";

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

impl Setting {
    pub(super) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        record::read(&data_dir.join(RECORD), Self::from_str)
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

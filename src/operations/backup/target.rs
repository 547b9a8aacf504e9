//! Where snapshots are kept: a local directory, and optionally an S3 bucket.
//!
//! A server records its flags in the data directory, and `pintle snapshot` takes them as its defaults. The record holds
//! no credentials.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use anyhow::Context;
use serde::{Deserialize, Serialize};

use super::directory::{self, Local};
use crate::state::cluster_record::{ClusterRecord, ServerRecord};
use crate::state::data_dir::HERE;
use crate::state::data_dir::SNAPSHOT_TARGET;
use snapshots::s3::{S3, S3Flags};

/// That of `--snapshot-interval`.
pub(super) const DEFAULT_INTERVAL: Duration = Duration::from_secs(12 * 60 * 60);

/// The flags that say where snapshots are kept.
#[derive(clap::Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Target {
    /// Directory for snapshots [default: `snapshots` in the data directory]
    #[arg(long)]
    pub(super) snapshot_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) s3: S3Flags,
    /// The age public keys that the server encrypts to.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) recipients: Vec<String>,
    /// Whether it was told to upload them unencrypted. Other servers do not inherit that.
    #[arg(skip)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) allows_plain: bool,
    /// Orders the changes of those two on all servers. It follows the clock, and grows with each change.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) encryption_serial: Option<i64>,
    /// The time between scheduled snapshots, if the server was told.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) interval: Option<Duration>,
    /// Whether it archives every write, if it was told.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) point_in_time_restore: Option<bool>,
    /// How many scheduled snapshots the server keeps, if it was told.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) retention: Option<u16>,
}

/// Why a server's snapshots do not go where its settings say.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(
        "this cluster is a restored copy, so it writes no backups to its bucket or --snapshot-dir, which the original \
         may use: once that is gone for good, run `pintle snapshot take-over{HERE}`"
    )]
    Copy,
    #[error(
        "snapshots hold the cluster's keys, and are not uploaded unless they are encrypted: pass \
         --snapshot-recipient, or --no-snapshot-encryption"
    )]
    Unencrypted,
}

impl Target {
    /// A directory, without a bucket.
    pub(crate) fn directory(path: &Path) -> Self {
        Self {
            snapshot_dir: Some(path.to_owned()),
            ..Self::default()
        }
    }

    /// The settings in a server's entry. Release 0.1.3 has its schedule only among the arguments.
    pub(crate) fn of_server(server: &ServerRecord) -> Self {
        let mut own: Self = serde_json::from_value(server.snapshots.clone()).unwrap_or_default();
        for argument in &server.portable_arguments {
            if argument == "--point-in-time-restore" {
                own.point_in_time_restore = Some(true);
            } else if let Some(text) = argument.strip_prefix("--snapshot-interval=") {
                own.interval = gocompat::duration::parse_non_negative(text).ok();
            }
        }
        own
    }

    /// The flags of the server's last start.
    pub(crate) fn recorded(data_dir: &Path) -> anyhow::Result<Self> {
        let path = data_dir.join(SNAPSHOT_TARGET);
        let failed = || format!("failed to read {}", path.display());
        match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            bytes => serde_json::from_slice(&bytes.with_context(failed)?).with_context(failed),
        }
    }

    /// Records a server's flags, with absolute paths.
    pub(crate) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        let path = data_dir.join(SNAPSHOT_TARGET);
        let write = || {
            let own = self.absolute()?;
            match Self::recorded(data_dir) {
                Ok(recorded) if recorded == own => Ok(()),
                _ => osutil::fs::write_private(&path, &serde_json::to_vec(&own)?),
            }
        };
        write().with_context(|| format!("failed to write {}", path.display()))
    }

    /// Completes a command's flags with those of the server.
    pub(crate) fn or_recorded(&self, data_dir: &Path) -> anyhow::Result<Self> {
        let recorded = Self::recorded(data_dir)?;
        Ok(Self {
            snapshot_dir: self.snapshot_dir.clone().or(recorded.snapshot_dir),
            s3: self.s3.clone().or(recorded.s3),
            ..recorded
        })
    }

    /// The same with absolute paths.
    pub(crate) fn absolute(&self) -> io::Result<Self> {
        let mut own = self.clone();
        let paths = own.s3.paths().into_iter().chain([&mut own.snapshot_dir]);
        for path in paths.flatten() {
            *path = std::path::absolute(&*path)?;
        }
        Ok(own)
    }

    /// Gives a data directory the backup settings that it lacks: these, or else those of a lost server. Files on that
    /// server are not expected here. Returns whether there were any.
    pub(crate) fn inherit(&self, mut lost: Self, data_dir: &Path) -> anyhow::Result<bool> {
        lost.forget_missing_files();
        let recorded = Self::recorded(data_dir)?;
        let mut inherited = recorded.clone();
        inherited.snapshot_dir = inherited.snapshot_dir.or_else(|| self.snapshot_dir.clone());
        inherited.retention = inherited.retention.or(lost.retention);
        if !recorded.has_bucket() {
            inherited.s3 = self.s3.clone().or(lost.s3.clone());
        }
        inherited.take_missing_schedule(&lost);
        // The cluster may have got recipients since, so the permission to do without is not inherited.
        if recorded.recipients.is_empty() && !lost.recipients.is_empty() {
            inherited.take_encryption(lost);
        }
        if inherited == recorded {
            return Ok(false);
        }
        inherited.record(data_dir)?;
        Ok(true)
    }

    /// The same with what it lacks of the bucket, retention and schedule of a server whose backups it takes over.
    pub(crate) fn standing_in_for(mut self, other: Self) -> Self {
        if !self.has_bucket() {
            self.s3 = other.s3;
        }
        self.retention = self.retention.or(other.retention);
        // A running schedule cannot be turned off.
        self.interval = self.interval.or(other.interval.filter(|it| !it.is_zero()));
        self
    }

    /// The time between scheduled snapshots; 0 if there are none.
    pub(crate) fn interval(&self) -> Duration {
        self.interval.unwrap_or(DEFAULT_INTERVAL)
    }

    /// The same with the bucket of a lost server, unless it has one.
    pub(crate) fn or_bucket_of(&self, mut lost: Self) -> Self {
        lost.forget_missing_files();
        let mut own = self.clone();
        if !own.has_bucket() {
            own.s3 = lost.s3;
        }
        own
    }

    fn forget_missing_files(&mut self) {
        for path in self.s3.paths() {
            path.take_if(|it| !it.exists());
        }
    }

    /// Encrypts to `recipients` from now on. Without any, snapshots are uploaded unencrypted.
    pub(crate) fn set_encryption(&mut self, recipients: &[String]) {
        if self.lacks_encryption_setting() || self.recipients != recipients {
            let next = self.encryption_serial.unwrap_or(0).saturating_add(1);
            self.encryption_serial = Some(next.max(jiff::Timestamp::now().as_second()));
        }
        self.recipients = recipients.to_vec();
        self.allows_plain = recipients.is_empty();
    }

    /// Whether it has neither recipients nor the permission to do without.
    pub(crate) fn lacks_encryption_setting(&self) -> bool {
        self.recipients.is_empty() && !self.allows_plain
    }

    /// Takes the recipients that any of the cluster's servers was given last, unless its own setting is later.
    pub(crate) fn follow_recipients(&mut self, record: &ClusterRecord) {
        let servers = record.servers.values().map(Self::of_server);
        let encrypting = servers.filter(|it| !it.recipients.is_empty());
        if let Some(latest) = encrypting.max_by_key(|it| it.encryption_serial)
            && (self.lacks_encryption_setting()
                || latest.encryption_serial > self.encryption_serial)
        {
            self.take_encryption(latest);
        }
    }

    fn take_encryption(&mut self, other: Self) {
        self.recipients = other.recipients;
        self.allows_plain = other.allows_plain;
        self.encryption_serial = other.encryption_serial;
    }

    pub(super) fn take_missing_schedule(&mut self, other: &Self) {
        self.interval = self.interval.or(other.interval);
        self.point_in_time_restore = self.point_in_time_restore.or(other.point_in_time_restore);
    }

    /// The local directory.
    pub(crate) fn dir(&self, data_dir: &Path) -> PathBuf {
        let default = || data_dir.join("snapshots");
        self.snapshot_dir.clone().unwrap_or_else(default)
    }

    /// The directories that may hold snapshots. A [copy](Refusal::Copy) keeps its own in the default one.
    pub(crate) fn dirs(&self, data_dir: &Path) -> Vec<PathBuf> {
        let (dir, default) = (self.dir(data_dir), Self::default().dir(data_dir));
        let is_other = default.canonicalize().ok() != dir.canonicalize().ok();
        let default = (is_other && self.has_recorded_dir(data_dir)).then_some(default);
        [dir].into_iter().chain(default).collect()
    }

    /// The snapshots in [those](Self::dirs), oldest first.
    pub(crate) fn local_snapshots(&self, data_dir: &Path) -> anyhow::Result<Vec<Local>> {
        let mut found = Vec::new();
        for dir in self.dirs(data_dir) {
            found.extend(directory::list(&dir)?);
        }
        found.sort_by_key(|it| it.manifest.created);
        Ok(found)
    }

    /// Drops the places that the cluster may not write its snapshots to, and says why.
    pub(crate) fn restrict(&mut self, record: &ClusterRecord, data_dir: &Path) -> Option<Refusal> {
        let is_shared = self.has_recorded_dir(data_dir);
        if record.is_copy && (is_shared || self.has_bucket()) {
            self.s3 = S3Flags::default();
            self.snapshot_dir.take_if(|_| is_shared);
            return Some(Refusal::Copy);
        }
        if self.has_bucket() && self.lacks_encryption_setting() {
            self.s3 = S3Flags::default();
            return Some(Refusal::Unencrypted);
        }
        None
    }

    /// Whether its directory is the server's `--snapshot-dir`.
    fn has_recorded_dir(&self, data_dir: &Path) -> bool {
        let recorded = Self::recorded(data_dir).ok().and_then(|it| it.snapshot_dir);
        recorded.is_some() && recorded == self.absolute().ok().and_then(|it| it.snapshot_dir)
    }

    /// Whether backups go to the data directory, and so are lost with the server.
    pub(crate) fn is_data_dir(&self) -> bool {
        self.snapshot_dir.is_none() && !self.has_bucket()
    }

    /// Whether snapshots are uploaded.
    pub(crate) fn has_bucket(&self) -> bool {
        self.s3 != S3Flags::default()
    }

    /// A client of the bucket, if there is one. It reads the credentials, and sends no request.
    pub(crate) fn s3(&self) -> anyhow::Result<Option<S3>> {
        self.s3.client()
    }
}

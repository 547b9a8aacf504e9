//! Where snapshots are kept: a local directory, and optionally an S3 bucket.
//!
//! A server records its flags in the data directory, and `pintle snapshot` takes them as its defaults. The record holds
//! no credentials.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;
use serde::{Deserialize, Serialize};

use super::directory::{self, Local};
use super::s3::{S3, S3Flags};
use crate::state::cluster_record::ClusterRecord;
use crate::state::data_dir::SNAPSHOT_TARGET;

/// The flags that say where snapshots are kept.
#[derive(clap::Args, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Target {
    /// Directory for snapshots [default: `snapshots` in the data directory]
    #[arg(long)]
    pub(super) snapshot_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(super) s3: S3Flags,
    /// The age public keys that the server encrypts to.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) recipients: Vec<String>,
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
         may use: once that is gone for good, run `pintle snapshot take-over`"
    )]
    Copy,
}

impl Target {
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
    pub(super) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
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
            recipients: recorded.recipients,
            retention: recorded.retention,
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
        for path in lost.s3.paths() {
            path.take_if(|it| !it.exists());
        }
        let recorded = Self::recorded(data_dir)?;
        let mut inherited = recorded.clone();
        inherited.snapshot_dir = inherited.snapshot_dir.or_else(|| self.snapshot_dir.clone());
        inherited.retention = inherited.retention.or(lost.retention);
        if !recorded.has_bucket() {
            inherited.s3 = self.s3.clone().or(lost.s3);
        }
        if recorded.recipients.is_empty() {
            inherited.recipients = lost.recipients;
        }
        if inherited == recorded {
            return Ok(false);
        }
        inherited.record(data_dir)?;
        Ok(true)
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
        None
    }

    /// Whether its directory is the server's `--snapshot-dir`.
    fn has_recorded_dir(&self, data_dir: &Path) -> bool {
        let recorded = Self::recorded(data_dir).ok().and_then(|it| it.snapshot_dir);
        recorded.is_some() && recorded == self.absolute().ok().and_then(|it| it.snapshot_dir)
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

#[test]
fn a_machine_with_some_settings_still_inherits_the_encryption() {
    let directory = tempfile::tempdir().unwrap();
    let target = |retention, recipients: &[&str]| Target {
        retention: Some(retention),
        recipients: recipients.iter().map(|it| (*it).to_owned()).collect(),
        ..Target::default()
    };
    target(3, &[]).record(directory.path()).unwrap();
    assert!(
        Target::default()
            .inherit(target(9, &["age1"]), directory.path())
            .unwrap()
    );
    assert_eq!(
        Target::recorded(directory.path()).unwrap(),
        target(3, &["age1"])
    );
}

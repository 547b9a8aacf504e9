//! Copies a member's data directory into that of a new cluster, for the v2 `etcdctl backup` and for
//! `etcdutl snapshot restore` from a dead member's directory.
//!
//! The member's own files are copied first, and the copy is opened with the member's normal recovery, so it is consistent whether or
//! not the member is running. The result is then restored like any other backup.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::RwLock;

use super::{Error, Opened, open};
use crate::apply::{AuthMeta, Effects, Meta, Shared, machine};
use crate::backend::MemoryBackend;
use crate::cluster::{Initial, InitialError};
use crate::config::{self, Config};
use crate::datadir;
use crate::disk::Real;
use crate::mvcc::{self, Store};
use crate::raft::Committed;
use crate::snapshot::{self, Digest, Restore, Restored, Spool, Target};
use crate::snapshot_transfer::is_checkpoint_name;

/// Attempts to copy files that change meanwhile, since a checkpoint removes WAL segments.
const ATTEMPTS: usize = 5;

/// The source and destination of a copy.
#[derive(Debug)]
pub struct Copy<'a> {
    /// The data directory of a member.
    pub data_dir: &'a Path,
    /// Its WAL directory, if separate.
    pub wal_dir: Option<&'a Path>,
    /// The data directory to create; may exist if it is empty.
    pub backup_dir: &'a Path,
    /// The copy's WAL directory, if separate.
    pub backup_wal_dir: Option<&'a Path>,
    /// Whether the keys, leases and users of the v3 API are copied, too.
    pub with_v3: bool,
}

/// An error in copying a data directory.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The source directory has no member.
    #[error("{} is not a Pintle data directory", .0.display())]
    NoMember(PathBuf),
    /// Files cannot be read or written.
    #[error("cannot copy {}: {why}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        why: io::Error,
    },
    /// The copied files are corrupt.
    #[error(transparent)]
    Open(#[from] Error),
    /// The state cannot be rebuilt from the copied files.
    #[error(transparent)]
    State(#[from] crate::apply::MetaError),
    /// The store cannot be read.
    #[error(transparent)]
    Mvcc(#[from] mvcc::Error),
    /// The destination cannot be written.
    #[error(transparent)]
    Snapshot(#[from] snapshot::Error),
    /// The member's name or URLs are invalid.
    #[error("{0}")]
    Initial(#[from] InitialError),
    /// The settings are invalid, or the random number generator failed.
    #[error("{0}")]
    Settings(String),
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> CopyError {
    let path = path.to_owned();
    move |why| CopyError::Io { path, why }
}

/// The data directory of a member of ours that `path` stands for: the directory itself, its `member`, or
/// `member/snap/db`, where Go's etcd has its database and ours has nothing, or the empty one of an etcd that was
/// started there by mistake.
#[must_use]
pub fn data_dir_of(path: &Path) -> Option<&Path> {
    let data_dir = if path.ends_with("member/snap/db") {
        let data_dir = osutil::fs::parent(path.parent()?.parent()?);
        datadir::has_no_other_database(data_dir).then_some(data_dir)?
    } else if path.ends_with("member") && !path.join("member").exists() {
        osutil::fs::parent(path)
    } else {
        path
    };
    datadir::wal_of(data_dir).map(|_| data_dir)
}

/// Restores the checkpoint and the whole log of the member in `data_dir`, in place of `restore`'s backup.
/// `data_dir` is only read.
///
/// # Errors
/// See [`CopyError`].
pub fn restore_from(data_dir: &Path, restore: &Restore<'_>) -> Result<Restored, CopyError> {
    let log = datadir::wal_of(data_dir);
    if let Some(log) = &log {
        fs::read_dir(log).map_err(failed(log))?;
    }
    let copy = Copy {
        data_dir,
        wal_dir: log.as_deref(),
        backup_dir: restore.data_dir,
        backup_wal_dir: restore.wal_dir,
        with_v3: true,
    };
    let target = Target::claim(restore.data_dir)?;
    let staging = target.staging()?;
    let state = copy.state(copy.open_copy(staging.path())?)?;
    let file = staging.path().join("backup.db");
    write(snapshot::take(&state, staging.path())?, &file)?;
    let restore = Restore {
        file: &file,
        digest: Digest::Ignored,
        ..*restore
    };
    Ok(restore.run_in(&target)?)
}

impl Copy<'_> {
    /// Makes the copy. The source is only read, and a failure leaves no files behind.
    ///
    /// # Errors
    /// See [`CopyError`].
    pub fn run(&self) -> Result<(), CopyError> {
        let target = Target::claim(self.backup_dir)?;
        let staging = target.staging()?;
        let opened = self.open_copy(staging.path())?;
        let own = opened.identity.member_id;
        let state = self.state(opened)?;
        let member = state.read().members.get(own).cloned().unwrap_or_default();
        let name = if member.name.is_empty() {
            "default"
        } else {
            &member.name
        };
        let initial = initial(name, &member.peer_urls)?;
        let file = staging.path().join("backup.db");
        write(snapshot::take(&state, staging.path())?, &file)?;
        let restore = Restore {
            file: &file,
            digest: Digest::Ignored,
            data_dir: self.backup_dir,
            wal_dir: self.backup_wal_dir,
            initial: &initial,
            bump_revision: 0,
        };
        restore.run_in(&target)?;
        Ok(())
    }

    /// Copies the files and opens the copy.
    fn open_copy(&self, staging: &Path) -> Result<Opened, CopyError> {
        let mut attempt = 0;
        loop {
            attempt += 1;
            let target = staging.join(format!("attempt-{attempt}"));
            let outcome = self.copy_files(&target).and_then(|()| open_member(&target));
            match outcome {
                Err(error @ CopyError::NoMember(_)) => return Err(error),
                Err(error) if attempt == ATTEMPTS => return Err(error),
                Err(error) => tracing::debug!(%error, attempt, "retrying data directory copy"),
                Ok(opened) => return Ok(opened),
            }
        }
    }

    fn copy_files(&self, target: &Path) -> Result<(), CopyError> {
        let member = self.data_dir.join("member");
        let log = self.wal_dir.map(Path::to_owned);
        let log = log.or_else(|| datadir::wal_of(self.data_dir));
        let log = log.ok_or_else(|| CopyError::NoMember(self.data_dir.to_owned()))?;
        let unusable = |error| failed(self.data_dir)(io::Error::other(error));
        let own = datadir::inspect(self.data_dir, Some(&log)).map_err(unusable)?;
        let target = target.join("member");
        for file in &own.files {
            if let Ok(name) = file.strip_prefix(&member)
                && name
                    .iter()
                    .next()
                    .and_then(OsStr::to_str)
                    .is_some_and(is_checkpoint_name)
            {
                copy_file(file, &target.join(name))?;
            }
        }
        // The WAL is copied last: it may be ahead of the checkpoint, but not behind it.
        let segments = datadir::segments(&log).map_err(unusable)?;
        if segments.is_empty() {
            return Err(CopyError::NoMember(self.data_dir.to_owned()));
        }
        for segment in segments {
            let name = segment.file_name().unwrap_or_default();
            copy_file(&segment, &target.join("wal").join(name))?;
        }
        Ok(())
    }

    /// Returns the state at the end of the WAL, without the data that is excluded. All entries are applied, since the
    /// persisted commit index lags behind acknowledged writes.
    fn state(&self, opened: Opened) -> Result<Shared, CopyError> {
        let Opened {
            mut state, boot, ..
        } = opened;
        if self.with_v3 {
            // A command that meets a damaged value would panic.
            let view = state.store.begin_pinned_export();
            view.records(|_, _| Ok::<_, mvcc::Error>(()))?;
        }
        let mut effects = Effects::new();
        for (entry, _) in boot.tail {
            machine::execute(&mut state, &Committed::read(&entry), &mut effects);
            effects.clear();
        }
        if !self.with_v3 {
            let backend = Arc::new(MemoryBackend::default());
            let store = Store::open(backend, mvcc::Options::default())?;
            let meta = Meta {
                leases: Vec::new(),
                alarms: Vec::new(),
                auth: None::<AuthMeta>,
                ..Meta::of(&state)
            };
            state = meta.restore(store)?;
        }
        Ok(Arc::new(RwLock::new(state)))
    }
}

fn copy_file(from: &Path, to: &Path) -> Result<(), CopyError> {
    let dir = osutil::fs::parent(to);
    fs::create_dir_all(dir).map_err(failed(dir))?;
    fs::copy(from, to).map(drop).map_err(failed(from))
}

/// The settings of a command line.
fn settings(flags: &[String]) -> Result<Config, CopyError> {
    let parsed = config::parse(flags, &[]).result;
    parsed.map_err(|error| CopyError::Settings(error.to_string()))
}

fn open_member(data_dir: &Path) -> Result<Opened, CopyError> {
    let config = settings(&[format!("--data-dir={}", data_dir.display())])?;
    // A member that has data contacts no peer.
    Ok(open(&config, Arc::new(Real::new()), &|_, _, _| {})?)
}

/// Returns a one-member cluster with unique IDs.
fn initial(name: &str, peer_urls: &[String]) -> Result<Initial, CopyError> {
    let token = getrandom::u64().map_err(|error| CopyError::Settings(error.to_string()))?;
    let cluster: Vec<String> = peer_urls
        .iter()
        .map(|url| format!("{name}={url}"))
        .collect();
    let config = settings(&[
        format!("--name={name}"),
        format!("--initial-cluster={}", cluster.join(",")),
        format!("--initial-advertise-peer-urls={}", peer_urls.join(",")),
        format!("--initial-cluster-token={token:x}"),
    ])?;
    Ok(Initial::of(&config)?)
}

fn write(mut spool: Spool, file: &Path) -> Result<(), CopyError> {
    let mut out = File::create(file).map_err(failed(file))?;
    while let Some(chunk) = spool.next_chunk().map_err(failed(file))? {
        out.write_all(&chunk.blob).map_err(failed(file))?;
    }
    Ok(())
}

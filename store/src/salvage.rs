//! Salvage: makes a new data directory from what is intact in a damaged one, which is only read (docs/store/maintenance.md).
//!
//! ```text
//! sled's log, extents ─▶ base ─▶ scratch store ─ replay of the WAL ─▶ backup and report ─▶ restore
//! ```
//!
//! A lost value is replaced by a random *placeholder*, so that the replay assigns the same revisions as the member did.
//! A key that still has the placeholder at the end is lost.
//!
//! Invariant: a key in the result has its current value, or the report names it.

mod base;
mod commands;
mod output;
mod replay;
mod report;

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use tempfile::TempDir;

use self::base::Base;
use self::replay::Replay;
pub(crate) use self::report::Authentication;
pub use self::report::{Gap, Report};
use crate::apply::{META_KEY, MetaError};
use crate::backend::{self, LazyBackend};
use crate::mvcc::salvage::{Found, MANIFEST_KEY};
use crate::snapshot::{self, Digest, Restore, Target};
use crate::{command, datadir, mvcc, snapshot_transfer, wal};

/// Why nothing was salvaged.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The directory has nothing to salvage.
    #[error("{} holds no readable WAL or checkpoint of a Pintle member", .0.display())]
    Nothing(PathBuf),
    /// A member runs on the directory.
    #[error("data directory {} is in use; stop its member first", .0.display())]
    InUse(PathBuf),
    /// The output would be inside the input.
    #[error("{} is inside the damaged directory; choose another place", .0.display())]
    Inside(PathBuf),
    /// The separate WAL directory does not exist.
    #[error("the member's WAL directory {} is missing; mount it, or create it empty if it is lost", .0.display())]
    NoLog(PathBuf),
    /// Nobody could log in to the result.
    #[error(
        "authentication was probably enabled, but the user root is lost; pass --allow-auth-off to salvage the keys without it"
    )]
    RootLost,
    /// A file cannot be read or written.
    #[error("failed to access {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The system has no randomness.
    #[error("failed to get random bytes: {0}")]
    Random(getrandom::Error),
    /// The entry at this index has an unknown format.
    #[error("failed to decode the intact log entry {0}, use the release that wrote it: {1}")]
    Command(u64, command::DecodeError),
    /// The WAL cannot be read.
    #[error(transparent)]
    Log(#[from] wal::Error),
    /// The keys cannot be read or written.
    #[error(transparent)]
    Store(#[from] mvcc::Error),
    /// The member's metadata cannot be read.
    #[error(transparent)]
    Meta(#[from] MetaError),
    /// A checkpoint cannot be read.
    #[error(transparent)]
    Checkpoints(#[from] snapshot_transfer::Error),
    /// The new member cannot be built.
    #[error(transparent)]
    Restore(#[from] snapshot::Error),
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::Io { path, source }
}

/// Salvages the data directory `restore.file`. With `allow_auth_off`, authentication stays off if its state is lost.
///
/// # Errors
/// Nothing has been created then. Lost data is no error, but part of the report.
pub fn run(restore: &Restore<'_>, allow_auth_off: bool) -> Result<Report, Error> {
    let source = restore.file;
    for output in restore.wal_dir.into_iter().chain([restore.data_dir]) {
        check_outside(source, output)?;
    }
    let _lock = lock(source)?;
    let remains = Remains::read(source)?;
    let target = Target::claim(restore.data_dir)?;
    let (staging, mut report) = remains.best_backup(&target, allow_auth_off)?;
    report.corrected_bits = remains.corrected_bits;
    drop(remains);
    let restore = Restore {
        file: &staging.path().join(BACKUP),
        digest: Digest::Ignored,
        ..*restore
    };
    report.revision = restore.run_in(&target)?.revision;
    Ok(report)
}

/// Writes the state of the stopped member in `source`, damaged or not, as a backup without a digest to `file`, whose
/// directory must be empty.
///
/// # Errors
/// As [`run`].
pub fn to_backup(source: &Path, file: &Path) -> Result<Report, Error> {
    let _lock = lock(source)?;
    let remains = Remains::read(source)?;
    let target = Target::claim(osutil::fs::parent(file))?;
    let (staging, report) = remains.best_backup(&target, true)?;
    std::fs::rename(staging.path().join(BACKUP), file).map_err(failed(file))?;
    Ok(report)
}

/// The name of the intermediate backup.
const BACKUP: &str = "salvaged.db";

/// Everything that could be read.
struct Remains {
    log: wal::salvage::Remains,
    chunks: Found,
    newest: Base,
    /// Older states from which the WAL is complete.
    older: Vec<Base>,
    corrected_bits: usize,
}

impl Remains {
    fn read(source: &Path) -> Result<Self, Error> {
        let log = match datadir::wal_of(source) {
            Some(dir) if !dir.exists() => return Err(Error::NoLog(dir)),
            Some(dir) => wal::salvage::read(&dir)?,
            None => wal::salvage::read(&source.join("member").join("wal"))?,
        };
        let read = |dir: &Path| backend::salvage::read(dir, &[MANIFEST_KEY, META_KEY]);
        let applied = |dir: &Path| {
            let (newest, _) = base::choose(&read(dir).ok()?.writes, &log, 0).ok()?;
            Some(newest.meta.applied_index)
        };
        let reached = if log.has_end {
            log.last_index
        } else {
            u64::MAX
        };
        let member = source.join("member");
        let mut dir = snapshot_transfer::current(&member, log.mark, applied)?;
        if !dir.exists() {
            // The mark of a received Raft snapshot may be lost.
            dir = snapshot_transfer::current(&member, reached, applied)?;
        }
        let checkpoint = read(&dir).map_err(failed(&dir))?;
        if log.entries.is_empty() && checkpoint.values.is_empty() && checkpoint.writes.is_empty() {
            return Err(Error::Nothing(source.to_owned()));
        }
        let chunks = Found::search(checkpoint.values, checkpoint.extents);
        let (newest, older) = base::choose(&checkpoint.writes, &log, chunks.last_revision)?;
        Ok(Self {
            corrected_bits: log.corrected_bits + checkpoint.corrected_bits,
            chunks,
            log,
            newest,
            older,
        })
    }

    /// The WAL may still have what the newest checkpoint has lost. If all bases fail, the error is that of the newest.
    fn best_backup(
        &self,
        target: &Target,
        allow_auth_off: bool,
    ) -> Result<(TempDir, Report), Error> {
        let mut best = self.backup(&self.newest, target, allow_auth_off);
        for base in &self.older {
            if best.as_ref().is_ok_and(|best| best.1.is_complete()) {
                break;
            }
            let Ok(other) = self.backup(base, target, allow_auth_off) else {
                continue;
            };
            let severity = best.as_ref().ok().map(|best| best.1.severity());
            if severity.is_none_or(|severity| other.1.severity() < severity) {
                best = Ok(other);
            }
        }
        best
    }

    /// Replays the WAL over `base`, and writes the result to [`BACKUP`] in a temporary directory.
    fn backup(
        &self,
        base: &Base,
        target: &Target,
        allow_auth_off: bool,
    ) -> Result<(TempDir, Report), Error> {
        let mut placeholder = vec![0; 16];
        getrandom::fill(&mut placeholder).map_err(Error::Random)?;
        let placeholder = Bytes::from(placeholder);
        let scratch = target.staging()?;
        let backend = LazyBackend::open(&scratch.path().join("sled")).map_err(mvcc::Error::from)?;
        let imported = self.chunks.import(
            &base.manifest,
            base.keys_index.is_some(),
            &placeholder,
            &backend,
        )?;
        let store = mvcc::Store::open(Arc::new(backend), mvcc::Options::default())?;
        // If the last chunks have lost their keys, the WAL is the only source of those that it still has.
        let lacks_chunks = store.key_count() == 0 || store.revision() < self.chunks.last_revision;
        let keys_index = base.keys_index.map(|index| {
            if lacks_chunks {
                base.meta.applied_index
            } else {
                index
            }
        });
        let mut replay = Replay::new(base.meta.clone().restore(store)?, placeholder, &imported);
        replay.revision_max = replay.revision_max.max(self.chunks.last_revision);
        replay.run(&self.log, keys_index)?;
        let staging = target.staging()?;
        let report = output::write(replay, allow_auth_off, &staging.path().join(BACKUP))?;
        Ok((staging, report))
    }
}

fn check_outside(source: &Path, output: &Path) -> Result<(), Error> {
    let source = source.canonicalize().map_err(failed(source))?;
    let absolute = std::path::absolute(output).map_err(failed(output))?;
    let existing = absolute.ancestors().find_map(|dir| dir.canonicalize().ok());
    if existing.is_some_and(|dir| dir.starts_with(source)) {
        return Err(Error::Inside(output.to_owned()));
    }
    Ok(())
}

/// Keeps a member from starting, if the directory has its lock file.
fn lock(source: &Path) -> Result<Option<File>, Error> {
    let file = File::open(source.join("member").join("lock")).ok();
    match file.as_ref().map(File::try_lock_shared) {
        Some(Err(TryLockError::WouldBlock)) => Err(Error::InUse(source.to_owned())),
        _ => Ok(file),
    }
}

//! Recovery at startup: loads the backend checkpoint, then reads the WAL entries after it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use prost::Message;

use super::Error;
use super::bootstrap::{self, QueryPeer};
use super::checkpoints::{CLOSE_TIMEOUT, Checkpoints, read_meta};
use super::replay::Tail;
use crate::apply::{Identity, Meta, State};
use crate::archive;
use crate::backend::original::Original;
use crate::backend::{Backend, LazyBackend, await_closed};
use crate::config::Config;
use crate::datadir;
use crate::disk::Disk;
use crate::raft::Boot;
use crate::snapshot_transfer::{self, DiskStaging, Staging as _};
use crate::wal::{self, Wal};

/// The recovered contents of a data directory.
pub struct Opened {
    /// The member's identity.
    pub identity: Identity,
    /// The state as of the checkpoint.
    pub state: State,
    /// Raft's initial state.
    pub boot: Boot,
    /// The WAL, ready to be written.
    pub wal: Wal,
    /// `<data-dir>/member`.
    pub directory: PathBuf,
    /// Loads checkpoints.
    pub checkpoints: Checkpoints,
}

/// Opens the member in `config.data_dir`, or bootstraps it if there is none, querying its peers for the cluster.
///
/// # Errors
/// The directory is unusable, corrupt or another member's; or a new member cannot join the cluster with these flags.
pub fn open(
    config: &Config,
    disk: Arc<dyn Disk>,
    query_peer: QueryPeer<'_>,
) -> Result<Opened, Error> {
    let mut recovery = Recovery::begin(config, disk, query_peer, usize::MAX)?;
    let state = recovery.load()?;
    recovery.finish(state, config)
}

/// A member whose WAL has been read.
pub(super) struct Recovery {
    pub(super) identity: Identity,
    pub(super) summary: wal::Summary,
    pub(super) tail: Tail,
    pub(super) checkpoints: Checkpoints,
    /// The last entry that the archive has, which gets the later ones only from the apply loop.
    pub(super) archived: u64,
    wal: Wal,
    log_dir: PathBuf,
    directory: PathBuf,
}

impl Recovery {
    /// Opens or creates the WAL, and keeps at most `loaded_bytes_max` of its entries in memory.
    pub(super) fn begin(
        config: &Config,
        disk: Arc<dyn Disk>,
        query_peer: QueryPeer<'_>,
        loaded_bytes_max: usize,
    ) -> Result<Self, Error> {
        let directory = config.data_dir.join("member");
        disk.create_dir_all(&directory)
            .map_err(Error::io("create", &directory))?;
        let log_dir = config.wal_dir.clone();
        let log_dir = log_dir.unwrap_or_else(|| directory.join("wal"));
        let options = wal::Options {
            unsafe_no_fsync: config.unsafe_no_fsync,
            ..wal::Options::default()
        };
        let mut tail = Tail::new(loaded_bytes_max);
        let mut read_log = || {
            Wal::open_with(disk.clone(), &log_dir, options.clone(), &mut |step| {
                tail.visit(step)
            })
        };
        let (wal, summary) = match read_log() {
            Err(wal::Error::Empty { .. }) => {
                check_is_new(&directory, &log_dir)?;
                let metadata = bootstrap::identity(config, query_peer)?.encode_to_vec();
                Wal::create(disk.clone(), &log_dir, &metadata, options.clone())?;
                read_log()?
            }
            other => other?,
        };
        if summary.torn_bytes > 0 {
            tracing::warn!(
                bytes = summary.torn_bytes,
                "truncated torn write at the end of the WAL; it was never acknowledged"
            );
        }
        datadir::record_wal_location(&directory, config.wal_dir.as_deref())
            .map_err(Error::io("record the WAL directory in", &directory))?;
        let identity =
            Identity::decode(summary.metadata.clone()).map_err(|source| Error::Identity {
                path: log_dir.clone(),
                source,
            })?;
        let checkpoints = Checkpoints {
            values: Arc::new(wal.reader()),
            staging: Arc::new(DiskStaging::new(&directory)),
            current: Mutex::new(checkpoint(&directory, summary.snapshot.as_ref())?),
        };
        let archived = match &config.archive_dir {
            // Starting the archive meets an error again, and reports it.
            Some(dir) => archive::last_index(dir, identity.member_id).unwrap_or(0),
            None => u64::MAX,
        };
        Ok(Self {
            archived,
            identity,
            summary,
            tail,
            checkpoints,
            wal,
            log_dir,
            directory,
        })
    }

    /// Loads the checkpoint, and applies the committed entries that do not fit into memory.
    pub(super) fn load(&mut self) -> Result<State, Error> {
        let path = self.checkpoints.current.lock().clone();
        let mut state = self.load_or_leave_unchanged(&path)?;
        let last = self.summary.hard_state.commit.min(self.archived);
        self.tail
            .apply_unloaded(&mut state, last, &self.wal.reader(), &path)?;
        Ok(state)
    }

    /// Leaves a damaged checkpoint as it was, for salvage.
    fn load_or_leave_unchanged(&mut self, path: &Path) -> Result<State, Error> {
        let staging = self.checkpoints.staging.clone();
        let original = Original::keep(path, &staging.incoming()).unwrap_or_else(|error| {
            tracing::warn!(%error, path = %path.display(), "failed to copy the checkpoint before opening it");
            staging.abandon();
            None
        });
        let loaded = self.load_checkpoint(path);
        if loaded.as_ref().is_err_and(Error::is_checkpoint_damage)
            && let Some(original) = original
            && await_closed(path, CLOSE_TIMEOUT).is_ok()
            && let Err(error) = original.put_back()
        {
            tracing::warn!(%error, path = %path.display(), "failed to put the damaged checkpoint back");
        }
        staging.abandon();
        loaded
    }

    fn load_checkpoint(&mut self, path: &Path) -> Result<State, Error> {
        let backend: Arc<dyn Backend> = Arc::new(LazyBackend::open(path)?);
        // A sparse copy gets its disk space back: the checkpoint's reserve above, then the log.
        self.wal.check_space();
        let meta = read_meta(&*backend)?.unwrap_or_else(|| Meta::first(&self.identity));
        if self.summary.last_index < meta.applied_index {
            return Err(Error::Ahead {
                applied: meta.applied_index,
                last: self.summary.last_index,
                path: self.log_dir.clone(),
            });
        }
        check_mark(
            self.summary.snapshot.as_ref(),
            meta.applied_index,
            self.tail.is_complete(),
            path,
        )?;
        Ok(meta.restore(self.checkpoints.store(path, backend)?)?)
    }

    /// Prepares Raft's start from `state`.
    pub(super) fn finish(self, state: State, config: &Config) -> Result<Opened, Error> {
        let hard_state = self.summary.hard_state;
        let boot = Boot {
            term: hard_state.term,
            vote: hard_state.vote,
            commit: hard_state.commit,
            applied: state.applied,
            conf: state.conf.clone(),
            tail: self.tail.after(state.applied.0, &self.wal.reader())?,
        };
        let mut opened = Opened {
            identity: self.identity,
            state,
            boot,
            wal: self.wal,
            directory: self.directory,
            checkpoints: self.checkpoints,
        };
        if config.force_new_cluster {
            force_new_cluster(&mut opened, hard_state)?;
        }
        Ok(opened)
    }
}

/// Appends the entries that remove all other members.
fn force_new_cluster(opened: &mut Opened, hard_state: wal::HardState) -> Result<(), Error> {
    let Opened {
        identity,
        state,
        boot,
        wal,
        ..
    } = opened;
    let entries = boot.tail.iter().map(|(entry, _)| entry);
    let forced = bootstrap::force(identity.member_id, &Meta::of(state), entries, hard_state)?;
    tracing::info!(
        "cluster-id" = %format_args!("{:x}", identity.cluster_id),
        "local-member-id" = %format_args!("{:x}", identity.member_id),
        "wal-commit-index" = hard_state.commit,
        "commit-index" = forced.hard_state.commit,
        "forcing restart member"
    );
    boot.term = forced.hard_state.term;
    boot.vote = forced.hard_state.vote;
    boot.commit = forced.hard_state.commit;
    boot.tail.retain(|(entry, _)| entry.index <= forced.kept);
    let positions = wal.append(&wal::Batch {
        entries: forced.entries.clone(),
        hard_state: Some(forced.hard_state),
        snapshot: None,
    })?;
    boot.tail.extend(forced.entries.into_iter().zip(positions));
    Ok(())
}

/// Fails if a member without a log has had one. Started anew, it would have forgotten its votes and entries.
fn check_is_new(member: &Path, log_dir: &Path) -> Result<(), Error> {
    let newest = snapshot_transfer::current(member, u64::MAX, |_| None)?;
    if let Some(meta) = read_meta(&LazyBackend::open(&newest)?)? {
        return Err(Error::Ahead {
            applied: meta.applied_index,
            last: 0,
            path: log_dir.to_owned(),
        });
    }
    // A spare segment is created only after the one before it has a frame.
    let segments = datadir::segments(log_dir).unwrap_or_default();
    let numbers = segments
        .iter()
        .filter_map(|path| wal::segment_number(path.file_name()?.to_str()?));
    match numbers.max() {
        None | Some(0) => Ok(()),
        Some(spare) => Err(wal::Error::Missing {
            file: wal::segment_path(log_dir, spare - 1),
        }
        .into()),
    }
}

/// Returns the path of the current checkpoint, and removes all others and partial snapshots.
fn checkpoint(member: &Path, mark: Option<&wal::SnapshotMark>) -> Result<PathBuf, Error> {
    let applied = |path: &Path| {
        let backend = LazyBackend::open(path).ok()?;
        Some(read_meta(&backend).ok()??.applied_index)
    };
    let current = snapshot_transfer::current(member, mark.map_or(0, |mark| mark.index), applied)?;
    snapshot_transfer::remove_others(member, &current)?;
    Ok(current)
}

/// The WAL records a checkpoint only once it is durable, and then drops the entries that it covers, so an older
/// checkpoint means corruption. Recovery is possible only if the checkpoint is entirely missing and the WAL still
/// starts at its first entry: then everything is replayed.
fn check_mark(
    mark: Option<&wal::SnapshotMark>,
    applied: u64,
    is_log_complete: bool,
    path: &Path,
) -> Result<(), Error> {
    let Some(mark) = mark.filter(|mark| mark.index > applied) else {
        return Ok(());
    };
    if applied > 0 || !is_log_complete {
        return Err(Error::Behind {
            applied,
            named: mark.index,
            path: path.to_owned(),
        });
    }
    tracing::warn!(
        path = %path.display(),
        "checkpoint is missing, rebuilding the state from the complete WAL"
    );
    Ok(())
}

#[cfg(test)]
mod tests;

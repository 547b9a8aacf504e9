//! Recovery at startup: loads the backend checkpoint, then reads the WAL entries after it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use prost::Message;

use super::Error;
use super::bootstrap::{self, QueryPeer};
use super::checkpoints::{Checkpoints, read_meta};
use crate::apply::{Identity, Meta, State};
use crate::backend::{Backend, LazyBackend};
use crate::config::Config;
use crate::datadir;
use crate::disk::Disk;
use crate::raft::Boot;
use crate::snapshot_transfer::{self, DiskStaging};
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
    let directory = config.data_dir.join("member");
    disk.create_dir_all(&directory)
        .map_err(Error::io("create", &directory))?;
    let log_dir = config.wal_dir.clone();
    let log_dir = log_dir.unwrap_or_else(|| directory.join("wal"));
    let options = wal::Options {
        unsafe_no_fsync: config.unsafe_no_fsync,
        ..wal::Options::default()
    };
    let (mut wal, mut summary, mut entries) = match read_log(&disk, &log_dir, &options) {
        Err(wal::Error::Empty { .. }) => {
            let metadata = bootstrap::identity(config, query_peer)?.encode_to_vec();
            Wal::create(disk.clone(), &log_dir, &metadata, options.clone())?;
            read_log(&disk, &log_dir, &options)?
        }
        other => other?,
    };
    datadir::record_wal_location(&directory, config.wal_dir.as_deref())
        .map_err(Error::io("record the WAL directory in", &directory))?;
    let identity =
        Identity::decode(summary.metadata.clone()).map_err(|source| Error::Identity {
            path: log_dir.clone(),
            source,
        })?;
    let sled = checkpoint(&directory, summary.snapshot.as_ref())?;
    let backend: Arc<dyn Backend> = Arc::new(LazyBackend::open(&sled)?);
    // A sparse copy gets its disk space back: the checkpoint's reserve above, then the log.
    wal.check_space();
    let meta = read_meta(&*backend)?.unwrap_or_else(|| Meta::first(&identity));
    let applied = (meta.applied_index, meta.applied_term);
    if summary.last_index < applied.0 {
        return Err(Error::Ahead {
            applied: applied.0,
            last: summary.last_index,
            path: log_dir,
        });
    }
    let first = entries.first().map(|(entry, _)| entry.index);
    check_mark(summary.snapshot.as_ref(), applied.0, first, &sled)?;
    if config.force_new_cluster {
        let behind = entries.iter().map(|(entry, _)| entry);
        let behind = behind.filter(|entry| entry.index > applied.0);
        let forced = bootstrap::force(identity.member_id, &meta, behind, summary.hard_state)?;
        tracing::info!(
            "cluster-id" = %format_args!("{:x}", identity.cluster_id),
            "local-member-id" = %format_args!("{:x}", identity.member_id),
            "wal-commit-index" = summary.hard_state.commit,
            "commit-index" = forced.hard_state.commit,
            "forcing restart member"
        );
        summary.hard_state = forced.hard_state;
        entries.retain(|(entry, _)| entry.index <= forced.kept);
        let positions = wal.append(&wal::Batch {
            entries: forced.entries.clone(),
            hard_state: Some(forced.hard_state),
            snapshot: None,
        })?;
        entries.extend(forced.entries.into_iter().zip(positions));
    }
    let checkpoints = Checkpoints {
        values: Arc::new(wal.reader()),
        staging: Arc::new(DiskStaging::new(&directory)),
        current: Mutex::new(sled.clone()),
    };
    let store = checkpoints.store(&sled, backend)?;
    let boot = Boot {
        term: summary.hard_state.term,
        vote: summary.hard_state.vote,
        commit: summary.hard_state.commit,
        applied,
        conf: meta.conf(),
        tail: entries
            .into_iter()
            .filter(|(entry, _)| entry.index > applied.0)
            .collect(),
    };
    let state = meta.restore(store)?;
    Ok(Opened {
        identity,
        state,
        boot,
        wal,
        directory,
        checkpoints,
    })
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
    first: Option<u64>,
    path: &Path,
) -> Result<(), Error> {
    let Some(mark) = mark.filter(|mark| mark.index > applied) else {
        return Ok(());
    };
    if applied > 0 || first != Some(1) {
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

type Log = (Wal, wal::Summary, Vec<(wal::Entry, wal::Position)>);

/// Opens the WAL, and collects the entries that may need to be replayed.
fn read_log(disk: &Arc<dyn Disk>, dir: &Path, options: &wal::Options) -> Result<Log, wal::Error> {
    let mut entries: Vec<(wal::Entry, wal::Position)> = Vec::new();
    let (wal, summary) =
        Wal::open_with(disk.clone(), dir, options.clone(), &mut |step| match step {
            wal::Step::Entry(entry, position) => entries.push((entry.to_entry(), position)),
            wal::Step::Truncate { from } => entries.retain(|(entry, _)| entry.index < from),
            // A complete WAL may have to replace a lost checkpoint; see `check_mark`.
            wal::Step::Covered(_) if entries.first().is_some_and(|(entry, _)| entry.index == 1) => {
            }
            wal::Step::Covered(index) => entries.retain(|(entry, _)| entry.index > index),
        })?;
    if summary.torn_bytes > 0 {
        tracing::warn!(
            bytes = summary.torn_bytes,
            "truncated torn write at the end of the WAL; it was never acknowledged"
        );
    }
    Ok((wal, summary, entries))
}

#[cfg(test)]
mod tests;

//! Returns the unused disk space of a member that is not running, for `etcdutl defrag`.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::RwLock;

use super::open::Recovery;
use super::{CopyError, Error};
use crate::apply::machine::{self, Machine};
use crate::apply::{Effects, State};
use crate::config;
use crate::datadir::DataDir;
use crate::disk::Real;
use crate::mvcc::{self, Revision, Rewrite, Store};
use crate::raft::{Boot, Committed, Kind};
use crate::wal;

/// Versions that are removed at a time.
const COMPACT_SLICE_VERSIONS: usize = 10_000;

/// Has the `--archive-dir` of the member's last start. Even a clean stop can leave entries that are not archived.
const ARCHIVE_DIR: &str = "member/pintle.archive-dir";

/// Records where the member archives its log. A checkpoint of entries that are not there would keep them from being
/// replayed.
pub(super) fn record_archive(data: &DataDir, archive: Option<&Path>) {
    let path = data.path().join(ARCHIVE_DIR);
    let archive = archive.map(|dir| std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned()));
    if archive == recorded_archive(data) {
        return;
    }
    let recorded = match archive {
        Some(dir) => osutil::fs::write_private(&path, dir.as_os_str().as_bytes()),
        None => fs::remove_file(&path),
    };
    if let Err(error) = recorded {
        tracing::warn!(%error, path = %path.display(), "failed to record the directory of the archive");
    }
}

/// Applies the committed log, and takes checkpoints until none would return any more space.
///
/// # Errors
/// The member's files cannot be read or written, or damaged values keep some space from returning.
pub fn defragment(data: &DataDir) -> Result<(), CopyError> {
    let config = config::parse(&[], &[]).result;
    let mut config = config.map_err(|error| CopyError::Settings(error.to_string()))?;
    config.data_dir = data.path().to_owned();
    config.wal_dir = Some(data.wal()).filter(|wal| *wal != data.path().join("member/wal"));
    config.archive_dir = recorded_archive(data);
    let mut recovery = Recovery::begin(
        &config,
        Arc::new(Real::new()),
        &|_, _, _| {},
        super::replay::LOADED_BYTES_MAX,
    )?;
    let state = recovery.load()?;
    let archived = recovery.archived;
    let mut opened = recovery.finish(state, &config)?;
    let tail = &mut opened.boot.tail;
    tail.retain(|(entry, _)| entry.index <= archived);
    apply_committed(&mut opened.state, &opened.boot, opened.identity.member_id)?;
    while !opened.state.store.compact_step(COMPACT_SLICE_VERSIONS) {}
    let rewrite = Rewrite {
        is_thorough: true,
        is_tight: opened.wal.space_is_low(),
    };
    opened.wal.lend_space(true);
    let mut machine = Machine::new(Arc::new(RwLock::new(opened.state)), 0, None);
    let mut is_stuck = false;
    while !is_stuck && machine.state.read().store.has_garbage(rewrite) {
        let Some((job, mark)) = machine.checkpoint(rewrite) else {
            break;
        };
        let done = job.run()?;
        is_stuck = done.is_stuck;
        machine.checkpointed(Ok(done));
        let batch = wal::Batch {
            snapshot: Some(mark),
            ..Default::default()
        };
        opened.wal.append(&batch).map_err(Error::from)?;
        opened.wal.cut(u64::MAX).map_err(Error::from)?;
    }
    opened.wal.lend_space(false);
    if is_stuck {
        name_damage(&machine.state.read().store)?;
    }
    Ok(())
}

fn recorded_archive(data: &DataDir) -> Option<PathBuf> {
    let recorded = fs::read(data.path().join(ARCHIVE_DIR)).ok()?;
    Some(OsStr::from_bytes(&recorded).into())
}

/// Fails with the first damaged chunk.
fn name_damage(store: &Store) -> Result<(), mvcc::Error> {
    let first = store.chunk_after(Revision::default());
    let mut chunks = std::iter::successors(first, |chunk| store.chunk_after(chunk.last()));
    chunks.try_for_each(|chunk| chunk.verify().map(drop))
}

fn apply_committed(state: &mut State, boot: &Boot, own: u64) -> Result<(), mvcc::Error> {
    for (entry, position) in &boot.tail {
        let entry = Committed {
            position: Some(*position),
            ..Committed::read(entry)
        };
        // The WAL's commit index lags, but what a sole voter has made durable is committed.
        let is_own_quorum = state.conf.is_sole_voter(own) && entry.kind == Kind::Command;
        if entry.index > boot.commit && !is_own_quorum {
            break;
        }
        machine::try_execute(state, &entry, &mut Effects::new()).map_err(|halted| halted.cause)?;
    }
    Ok(())
}

//! Returns the unused disk space of a member that is not running, for `etcdutl defrag`.

use std::fs::{self, File};
use std::sync::Arc;

use parking_lot::RwLock;

use super::open::Recovery;
use super::{CopyError, Error};
use crate::apply::machine::{self, Machine};
use crate::apply::{Effects, State};
use crate::config;
use crate::datadir::DataDir;
use crate::disk::Real;
use crate::mvcc::{self, Rewrite};
use crate::raft::{Boot, Committed, Kind};
use crate::wal;

/// Versions that are removed at a time.
const COMPACT_SLICE_VERSIONS: usize = 10_000;

/// Exists from the start of a member with `--archive-dir` to its clean stop.
const ARCHIVE_PENDING: &str = "member/pintle.archive-pending";

/// Records whether the archive may lack entries of the log. A checkpoint of those would keep them from being replayed.
pub(super) fn set_archive_pending(data: &DataDir, is_pending: bool) {
    let path = data.path().join(ARCHIVE_PENDING);
    let recorded = match (is_pending, path.exists()) {
        (true, false) => File::create(&path).and_then(|_| osutil::fs::sync_name(&path)),
        (false, true) => fs::remove_file(&path),
        _ => Ok(()),
    };
    if let Err(error) = recorded {
        tracing::warn!(%error, path = %path.display(), "failed to record the state of the archive");
    }
}

/// Applies the committed log, and takes checkpoints until none would return any more space.
///
/// # Errors
/// The member's files cannot be read or written.
pub fn defragment(data: &DataDir) -> Result<(), CopyError> {
    let config = config::parse(&[], &[]).result;
    let mut config = config.map_err(|error| CopyError::Settings(error.to_string()))?;
    config.data_dir = data.path().to_owned();
    config.wal_dir = Some(data.wal()).filter(|wal| *wal != data.path().join("member/wal"));
    let mut recovery = Recovery::begin(
        &config,
        Arc::new(Real::new()),
        &|_, _, _| {},
        super::replay::LOADED_BYTES_MAX,
    )?;
    let state = recovery.load()?;
    let mut opened = recovery.finish(state, &config)?;
    if !data.path().join(ARCHIVE_PENDING).exists() {
        apply_committed(&mut opened.state, &opened.boot, opened.identity.member_id)?;
    }
    while !opened.state.store.compact_step(COMPACT_SLICE_VERSIONS) {}
    let rewrite = Rewrite {
        is_thorough: true,
        is_tight: opened.wal.space_is_low(),
    };
    opened.wal.lend_space(true);
    let mut machine = Machine::new(Arc::new(RwLock::new(opened.state)), 0, None);
    while machine.state.read().store.has_garbage(rewrite) {
        let Some((job, mark)) = machine.checkpoint(rewrite) else {
            break;
        };
        machine.checkpointed(Ok(job.run()?));
        let batch = wal::Batch {
            snapshot: Some(mark),
            ..Default::default()
        };
        opened.wal.append(&batch).map_err(Error::from)?;
        opened.wal.cut(u64::MAX).map_err(Error::from)?;
    }
    opened.wal.lend_space(false);
    Ok(())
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

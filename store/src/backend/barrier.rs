//! fsync barrier that makes sled's files durable.
//!
//! sled 0.34 "flushes" with `sync_file_range`, which writes no metadata and leaves the disk's cache alone.
//! It never syncs its `conf`, the files in `blobs/` (pages of more than 128 KiB) or a directory.
//!
//! An fsync at the end of a checkpoint is not enough. sled treats its own flush as durable: it records that in the
//! header of a later segment, then overwrites segments and deletes blob files that the flushed pages replaced, which
//! may belong to the last checkpoint. It does so only after a further whole segment has been written, so a barrier is
//! also due within every segment's worth of writes.

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use osutil::fs::{sync, sync_name};
use parking_lot::Mutex;

use super::files::{self, BLOBS, DATABASE, INLINE_BYTES_MAX};

/// Half a segment, since what the engine writes can only be estimated.
const UNSYNCED_BYTES_MAX: usize = 256 << 10;
/// Keys, fillers and message headers of one write.
const OVERHEAD_BYTES: usize = 512;

/// Syncs the files of one open engine.
pub(super) struct Barrier {
    blobs: PathBuf,
    /// Open from the start, so that no writeback error is missed.
    database: File,
    unsynced_bytes: AtomicUsize,
    largest_page: AtomicUsize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Blob files are written once and never changed.
    synced_blobs: HashSet<OsString>,
    failure: SyncFailure,
}

/// The first failed sync of a file. The kernel drops the dirty pages then, and a second sync would succeed without
/// them.
#[derive(Default)]
pub(super) struct SyncFailure(Option<String>);

#[derive(Debug, thiserror::Error)]
#[error("an earlier fsync failed, restart the member: {0}")]
struct FailedEarlier(String);

impl SyncFailure {
    /// Fails if a sync has failed.
    pub(super) fn check(&self) -> io::Result<()> {
        match &self.0 {
            Some(cause) => Err(io::Error::other(FailedEarlier(cause.clone()))),
            None => Ok(()),
        }
    }

    /// Runs `sync` unless an earlier one has failed.
    pub(super) fn guard(&mut self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        self.check()?;
        sync().inspect_err(|error| {
            if !is_out_of_descriptors(error) {
                self.0 = Some(error.to_string());
            }
        })
    }
}

/// Prepares `dir` for the engine's recovery, which builds on everything that it can read.
pub(super) fn before_open(dir: &Path) -> io::Result<()> {
    for path in files::inventory(dir).checked()?.files {
        // The engine would read it in place of the last complete one, and refuse to open.
        if files::is_unfinished(&path) {
            fs::remove_file(path)?;
        }
    }
    // A killed process may have left writes in the page cache.
    sync_new_blobs(&dir.join(BLOBS), &mut HashSet::new())?;
    sync_existing(&dir.join(DATABASE))
}

impl Barrier {
    /// For the engine that was just opened in `dir`; makes what opening has created durable.
    pub(super) fn new(dir: &Path) -> io::Result<Self> {
        let own = files::inventory(dir).checked()?;
        let is_blob = |path: &Path| files::blob_number(path).is_some();
        for path in own.files.iter().filter(|path| !is_blob(path)) {
            sync_existing(path)?;
        }
        own.directories.iter().try_for_each(|dir| sync(dir))?;
        sync_name(dir)?;
        Ok(Self {
            blobs: dir.join(BLOBS),
            database: File::open(dir.join(DATABASE))?,
            unsynced_bytes: AtomicUsize::new(0),
            largest_page: AtomicUsize::new(0),
            state: Mutex::default(),
        })
    }

    /// Records that the engine holds a page of this size.
    pub(super) fn observe(&self, bytes: usize) {
        if bytes <= INLINE_BYTES_MAX {
            self.largest_page.fetch_max(bytes, Ordering::Relaxed);
        }
    }

    /// Records a write of one page, with which the engine may move one other. Returns whether a barrier is due.
    pub(super) fn wrote(&self, bytes: usize) -> bool {
        self.observe(bytes);
        let cost = bytes + OVERHEAD_BYTES + self.largest_page.load(Ordering::Relaxed);
        let unsynced = self.unsynced_bytes.fetch_add(cost, Ordering::Relaxed) + cost;
        bytes > INLINE_BYTES_MAX || unsynced >= UNSYNCED_BYTES_MAX
    }

    /// Makes everything written so far durable; `flush` writes out the engine's buffers. After one failure
    /// all later calls fail.
    pub(super) fn sync(&self, flush: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let state = &mut *self.state.lock();
        state.failure.guard(|| {
            // Blob files first: recovery skips a message whose file is missing, even within a batch.
            sync_new_blobs(&self.blobs, &mut state.synced_blobs)?;
            flush()?;
            self.database.sync_data()
        })?;
        self.unsynced_bytes.store(0, Ordering::Relaxed);
        Ok(())
    }
}

/// Such a failure to open a file loses nothing, and passes.
fn is_out_of_descriptors(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE))
}

fn sync_new_blobs(dir: &Path, synced: &mut HashSet<OsString>) -> io::Result<()> {
    let mut present = names(dir)?;
    present.retain(|name| files::blob_number(Path::new(name)).is_some());
    if !present.is_subset(synced) {
        for name in present.difference(synced) {
            sync_existing(&dir.join(name))?;
        }
        sync(dir)?;
    }
    *synced = present;
    Ok(())
}

/// The engine deletes files from threads of its own.
fn sync_existing(path: &Path) -> io::Result<()> {
    match sync(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

fn names(dir: &Path) -> io::Result<HashSet<OsString>> {
    match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(HashSet::new()),
        entries => entries?.map(|entry| Ok(entry?.file_name())).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::{Backend, Batch, SledBackend, await_closed};

    #[test]
    fn a_failed_sync_is_never_followed_by_a_successful_one() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(DATABASE), "").unwrap();
        let barrier = Barrier::new(dir.path()).unwrap();
        let failing = |code| barrier.sync(|| Err(io::Error::from_raw_os_error(code)));
        failing(libc::EMFILE).unwrap_err();
        barrier.sync(|| Ok(())).unwrap();
        failing(libc::EIO).unwrap_err();
        let error = barrier.sync(|| Ok(())).unwrap_err();
        assert!(
            error.to_string().contains("earlier fsync failed"),
            "{error}"
        );
    }

    #[test]
    fn a_snapshot_torn_by_a_crash_during_open_is_discarded() {
        let dir = tempfile::tempdir().unwrap();
        let backend = SledBackend::open(dir.path()).unwrap();
        let mut batch = Batch::default();
        batch.put("key", "value");
        backend.write(batch).unwrap();
        backend.flush().unwrap();
        drop(backend);
        await_closed(dir.path(), std::time::Duration::from_secs(60)).unwrap();
        fs::write(dir.path().join("snap.00000000FFFFFFFF.generating"), "").unwrap();
        let backend = SledBackend::open(dir.path()).unwrap();
        assert_eq!(backend.get(b"key").unwrap().unwrap(), "value");
    }
}

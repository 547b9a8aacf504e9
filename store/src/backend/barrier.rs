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

const DATABASE: &str = "db";
const BLOBS: &str = "blobs";
/// The suffix of a page table snapshot that is being written.
const UNFINISHED: &str = ".generating";
/// Half a segment, since what the engine writes can only be estimated.
const UNSYNCED_BYTES_MAX: usize = 256 << 10;
/// Larger pages are blob files, of which a segment holds only the name.
const INLINE_BYTES_MAX: usize = 128 << 10;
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
    /// After a failed sync the kernel drops the dirty pages, and a second sync would succeed without them.
    failure: Option<String>,
}

/// Prepares `dir` for the engine's recovery, which builds on everything that it can read.
pub(super) fn before_open(dir: &Path) -> io::Result<()> {
    for name in names(dir)? {
        // The engine would read it in place of the last complete one, and refuse to open.
        if name.as_encoded_bytes().ends_with(UNFINISHED.as_bytes()) {
            fs::remove_file(dir.join(name))?;
        }
    }
    // A killed process may have left writes in the page cache.
    sync_new_blobs(&dir.join(BLOBS), &mut HashSet::new())?;
    sync_existing(&dir.join(DATABASE))
}

impl Barrier {
    /// For the engine that was just opened in `dir`; makes what opening has created durable.
    pub(super) fn new(dir: &Path) -> io::Result<Self> {
        for name in names(dir)? {
            sync_existing(&dir.join(name))?;
        }
        sync(dir)?;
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
        if let Some(failure) = &state.failure {
            let text = format!("an earlier fsync failed, restart the member: {failure}");
            return Err(io::Error::other(text));
        }
        // Blob files first: recovery skips a message whose file is missing, even within a batch.
        let result = sync_new_blobs(&self.blobs, &mut state.synced_blobs)
            .and_then(|()| flush())
            .and_then(|()| self.database.sync_data());
        match &result {
            Ok(()) => self.unsynced_bytes.store(0, Ordering::Relaxed),
            Err(error) if is_out_of_descriptors(error) => {}
            Err(error) => state.failure = Some(error.to_string()),
        }
        result
    }
}

/// Such a failure to open a file loses nothing, and passes.
fn is_out_of_descriptors(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE))
}

fn sync_new_blobs(dir: &Path, synced: &mut HashSet<OsString>) -> io::Result<()> {
    let present = names(dir)?;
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

//! Backend implementation on sled 0.34, laid out around how sled handles large values (docs/adr/0003).
//!
//! Facts about sled 0.34.7 that shape this file:
//!
//! - a leaf is written whole when it splits (at 17 keys), and when it changes for the tenth time
//!   since it was last written whole; in between only changes are written, and superseded ones
//!   keep their place on disk. Every whole write also moves one page out of a segment that is half
//!   empty; nothing else does, as the background flusher is off;
//! - the cache processes accesses only after 64 of them in one of its 256 shards, so a few hundred large pages are
//!   never evicted;
//! - a replaced page of more than 128 KiB keeps its file until two more segments are full, and for good if the process
//!   ends before: see [`super::page_table`];
//! - its flush does not survive a power cut: see [`super::barrier`].
//!
//! So each blob gets its own leaf, padded with empty filler keys. Before the blob is written the fillers are touched
//! nine times, so that the blob's write rewrites the whole leaf, which frees its predecessor at once.
//!
//! ```text
//! tree "headers" or "values":  slot, 4 BE | 0       -> the blob
//!                              slot, 4 BE | 1 ..= 8 -> nothing
//! tree "places":               slot, 4 BE | 0       -> the extent that has its values
//! ```
//!
//! After every 16 MiB that passed through the cache, small pages in all shards are read often enough to evict the large
//! ones. Values of 4 KiB and more are stored in [`super::extents`].

use std::fs::File;
use std::io::ErrorKind;
use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use super::barrier::{self, Barrier};
use super::extents::{Extent, Extents};
use super::files::{DATABASE, EXTENTS, INLINE_BYTES_MAX};
use super::page_table;
use super::reserve::Reserve;
use super::{Backend, Batch, Blob, Error, within};
use crate::disk::{Disk as _, DiskFile, Real};

/// Values of at least this size are stored in the extent file.
const EXTENT_BYTES_MIN: usize = 4 << 10;
/// Bytes of sled's page cache.
const CACHE_BYTES: u64 = 8 << 20;
/// Bytes of blobs that may accumulate in the cache before an eviction is forced.
const PILE_BYTES_MAX: u64 = 16 << 20;
/// Keys of a leaf after a split in ascending insertion: one for the blob, the rest fillers.
const KEYS_PER_SLOT: u8 = 9;
/// Changes after which sled writes a leaf whole.
const TOUCHES: u8 = 9;
/// Slots created at once. More would fill whole segments with short-lived pages, which makes sled relocate blobs: write
/// amplification is 1.9 with 256, and 1.2 with 32.
const MAKE: u32 = 32;
/// sled's cache shards, and the accesses that a shard buffers before it processes them.
const SHARDS: u32 = 256;
const ACCESSES: u32 = 64;
/// Small pages to read; more than shards, as inner pages take numbers between them.
const BALLAST_PAGES: u32 = SHARDS + 16;
/// Bytes of blob files for which one byte of padding is written. Two segments of 512 KiB then stand for 8 MiB of files.
const BLOB_BYTES_PER_PADDING: usize = 8;
/// Bytes of padding that are written at once.
const PADDING_BYTES: usize = 32 << 10;
/// The poll interval while waiting for a database to close.
const CLOSE_POLL: Duration = Duration::from_millis(1);

/// A sled database in one directory.
pub struct SledBackend {
    db: sled::Db,
    headers: Slots,
    values: Slots,
    ballast: sled::Tree,
    locations: sled::Tree,
    extents: Extents,
    /// The extent file, opened for direct I/O.
    uncached: Box<dyn DiskFile>,
    reserve: Reserve,
    barrier: Barrier,
    /// Whether it was made by [`Self::create`].
    is_staged: bool,
    piled_bytes: AtomicU64,
    /// Bytes that batches have written to blob files since the last flush.
    blob_file_bytes: AtomicUsize,
}

/// Called with the size of each page that was written.
type Wrote<'a> = &'a dyn Fn(usize) -> sled::Result<()>;

/// The tree of one family.
struct Slots {
    tree: sled::Tree,
    /// All slots below this have their keys.
    made: Mutex<u32>,
}

impl SledBackend {
    /// Opens or creates the database in `path`.
    pub fn open(path: &Path) -> Result<Self, Error> {
        Self::open_with(path, false)
    }

    /// Creates a database that is filled, flushed and closed, and that a crash before then discards. So it syncs only
    /// when it is flushed, and its ballast, which takes 2,500 inserts, waits until it is needed.
    pub(crate) fn create(path: &Path) -> Result<Self, Error> {
        Self::open_with(path, true)
    }

    fn open_with(path: &Path, is_staged: bool) -> Result<Self, Error> {
        let open_error = |source| Error::Open {
            path: path.to_owned(),
            source: Box::new(source),
        };
        let open_io_error = |error: std::io::Error| open_error(sled::Error::from(error));
        osutil::fs::create_private_dir(path).map_err(open_io_error)?;
        barrier::before_open(path).map_err(open_io_error)?;
        let reserve = Reserve::of(path);
        reserve.take(0);
        reserve.release_if_needed();
        let db = sled::Config::new()
            .path(path)
            .cache_capacity(CACHE_BYTES)
            .flush_every_ms(None)
            .mode(sled::Mode::HighThroughput)
            .open()
            .map_err(open_error)?;
        let barrier = Barrier::new(path).map_err(open_io_error)?;
        if let Err(error) = page_table::remove_orphans(path) {
            tracing::warn!(%error, path = %path.display(), "failed to remove unused checkpoint files");
        }
        let ballast = db.open_tree("ballast").map_err(open_error)?;
        if !is_staged {
            fill_ballast(&ballast).map_err(open_error)?;
        }
        let locations = db.open_tree("places").map_err(open_error)?;
        let backend = Self {
            extents: open_extents(path, &locations).map_err(open_error)?,
            uncached: Real::new()
                .open(&path.join(EXTENTS))
                .map_err(open_io_error)?,
            locations,
            reserve,
            barrier,
            is_staged,
            headers: Slots::open(&db, "headers").map_err(open_error)?,
            values: Slots::open(&db, "values").map_err(open_error)?,
            ballast,
            db,
            piled_bytes: AtomicU64::new(0),
            blob_file_bytes: AtomicUsize::new(0),
        };
        // Pending writes from opening get disk space before the reserve does.
        backend.flush()?;
        Ok(backend)
    }

    fn flush_extents(&self) -> Result<(), Error> {
        let flushed = self.extents.flush(|changes| {
            let mut batch = sled::Batch::default();
            for (slot, extent) in changes {
                match extent {
                    Some(extent) => batch.insert(&slot_key(slot, 0), extent.encode()),
                    None => batch.remove(&slot_key(slot, 0)),
                }
            }
            self.locations.apply_batch(batch)?;
            self.sync()
        });
        flushed.map_err(failed("flush"))
    }

    /// Makes everything that was given to sled durable.
    fn sync(&self) -> std::io::Result<()> {
        self.barrier.sync(|| {
            self.db.flush()?;
            Ok(())
        })
    }

    /// Accounts for a page that was written, and syncs if that is due.
    fn wrote(&self, bytes: usize) -> sled::Result<()> {
        if self.barrier.wrote(bytes) && !self.is_staged {
            self.sync()?;
        }
        Ok(())
    }

    /// Advances sled's log in proportion to the blob files written, each of which takes only a few bytes of it.
    /// Otherwise small checkpoints with many leases would pile up hundreds of replaced files.
    fn pad_log(&self) -> sled::Result<()> {
        let bytes = self.blob_file_bytes.swap(0, Ordering::Relaxed) / BLOB_BYTES_PER_PADDING;
        let key = slot_key(BALLAST_PAGES, KEYS_PER_SLOT);
        for _ in 0..bytes.div_ceil(PADDING_BYTES) {
            self.ballast.insert(key, vec![0; PADDING_BYTES])?;
            self.ballast.remove(key)?;
            self.wrote(PADDING_BYTES)?;
        }
        Ok(())
    }

    fn slots(&self, family: Blob) -> &Slots {
        match family {
            Blob::Headers => &self.headers,
            Blob::Values => &self.values,
        }
    }

    /// Counts bytes that passed through the cache, and evicts large pages beyond a threshold.
    fn count(&self, bytes: usize) -> Result<(), Error> {
        let piled = self.piled_bytes.fetch_add(bytes as u64, Ordering::Relaxed) + bytes as u64;
        if piled < PILE_BYTES_MAX {
            return Ok(());
        }
        self.piled_bytes.store(0, Ordering::Relaxed);
        fill_ballast(&self.ballast).map_err(failed("write"))?;
        for _ in 0..ACCESSES {
            for page in 0..BALLAST_PAGES {
                self.ballast
                    .get(slot_key(page, 0))
                    .map_err(failed("read"))?;
            }
        }
        Ok(())
    }
}

fn open_extents(dir: &Path, locations: &sled::Tree) -> sled::Result<Extents> {
    let mut kept = Vec::new();
    for pair in locations {
        let (key, location) = pair?;
        let location = slot_of(&key).zip(Extent::decode(&location));
        kept.push(location.ok_or_else(|| std::io::Error::other("malformed extent location"))?);
    }
    Ok(Extents::open(&Real::buffered(), dir, &kept)?)
}

/// Creates a leaf for each number below `BALLAST_PAGES`, unless they exist.
fn fill_ballast(ballast: &sled::Tree) -> sled::Result<()> {
    if ballast.contains_key(slot_key(BALLAST_PAGES, 0))? {
        return Ok(());
    }
    for page in 0..=BALLAST_PAGES {
        for filler in 0..KEYS_PER_SLOT {
            ballast.insert(slot_key(page, filler), &[])?;
        }
    }
    Ok(())
}

impl Slots {
    fn open(db: &sled::Db, name: &str) -> sled::Result<Self> {
        let tree = db.open_tree(name)?;
        let last = tree.last()?.and_then(|(key, _)| slot_of(&key));
        Ok(Self {
            tree,
            // A crash may have left the last slot incomplete; creating it again is harmless.
            made: Mutex::new(last.unwrap_or(0)),
        })
    }

    fn make(&self, slot: u32, wrote: Wrote<'_>) -> sled::Result<()> {
        let mut made = self.made.lock();
        while *made <= slot {
            let end = *made + MAKE;
            for slot in *made..end {
                for filler in 0..KEYS_PER_SLOT {
                    // Never overwrites an existing blob.
                    let key = slot_key(slot, filler);
                    if filler > 0 || !self.tree.contains_key(key)? {
                        self.tree.insert(key, &[])?;
                    }
                }
                wrote(0)?;
            }
            *made = end;
        }
        Ok(())
    }

    /// Clears a slot; a no-op if it is empty or was never created.
    fn clear(&self, slot: u32, wrote: Wrote<'_>) -> sled::Result<()> {
        let held = self.tree.get(slot_key(slot, 0))?;
        match held.is_some_and(|data| !data.is_empty()) {
            true => self.put(slot, &[], wrote),
            false => Ok(()),
        }
    }

    fn put(&self, slot: u32, data: &[u8], wrote: Wrote<'_>) -> sled::Result<()> {
        self.make(slot, wrote)?;
        for touch in 0..TOUCHES {
            let filler = 1 + touch % (KEYS_PER_SLOT - 1);
            self.tree.insert(slot_key(slot, filler), &[])?;
        }
        self.tree.insert(slot_key(slot, 0), data)?;
        wrote(data.len())
    }
}

fn slot_key(slot: u32, filler: u8) -> [u8; 5] {
    let [a, b, c, d] = slot.to_be_bytes();
    [a, b, c, d, filler]
}

/// Returns a key's slot; `None` for a malformed key.
fn slot_of(key: &[u8]) -> Option<u32> {
    let (slot, filler) = key.split_first_chunk::<4>()?;
    (filler.len() == 1).then(|| u32::from_be_bytes(*slot))
}

/// Waits until the database in `path` is closed: sled's threads release it shortly after it is dropped.
///
/// # Errors
/// The database is still open after the timeout, or its file cannot be accessed.
pub fn await_closed(path: &Path, wait: Duration) -> Result<(), Error> {
    let failed = |source: std::io::Error| Error::Engine {
        step: "close",
        source: Box::new(source),
    };
    let file = match File::open(path.join(DATABASE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        other => other.map_err(failed)?,
    };
    let start = Instant::now();
    loop {
        // Shared, because NFS grants an exclusive lock only on a file that is open for writing.
        match flock(&file, FlockOperation::NonBlockingLockShared) {
            Ok(()) => return Ok(()),
            Err(Errno::WOULDBLOCK) if start.elapsed() < wait => std::thread::sleep(CLOSE_POLL),
            Err(errno) => return Err(failed(errno.into())),
        }
    }
}

/// Whether a panic's source file belongs to the engine, which panics on some corruption.
pub(crate) fn is_engine(file: &str) -> bool {
    file.split(['/', '\\'])
        .any(|range| range.starts_with("sled-"))
}

/// Whether an error of the engine or of the extent file stems from the files' content.
pub(super) fn is_corruption(error: &(dyn std::error::Error + 'static)) -> bool {
    let io = match error.downcast_ref() {
        Some(sled::Error::Io(io)) => Some(io),
        _ => error.downcast_ref::<std::io::Error>(),
    };
    io.is_none_or(|io| {
        matches!(
            io.kind(),
            ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::NotFound
        ) || matches!(
            io.raw_os_error(),
            Some(libc::EIO | libc::EBADMSG | libc::EUCLEAN)
        )
    })
}

fn failed<E>(step: &'static str) -> impl Fn(E) -> Error
where
    E: std::error::Error + Send + Sync + 'static,
{
    move |source| Error::Engine {
        step,
        source: Box::new(source),
    }
}

fn to_bytes(value: sled::IVec) -> Bytes {
    // IVec shares its buffer by reference count, so no copy is made.
    Bytes::from_owner(value)
}

impl Backend for SledBackend {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        // No batch may become durable before the blobs that it publishes.
        self.flush_extents()?;
        let sizes = batch
            .changes()
            .iter()
            .filter_map(|(_, value)| Some(value.as_ref()?.len()));
        let large = sizes.filter(|size| *size > INLINE_BYTES_MAX).sum();
        self.blob_file_bytes.fetch_add(large, Ordering::Relaxed);
        let mut inner = sled::Batch::default();
        for (key, value) in batch.changes() {
            match value {
                Some(value) => inner.insert(key.as_ref(), value.as_ref()),
                None => inner.remove(key.as_ref()),
            }
        }
        self.db.apply_batch(inner).map_err(failed("write"))
    }

    fn flush(&self) -> Result<(), Error> {
        self.flush_extents()?;
        self.sync().map_err(failed("flush"))?;
        // After the sync, since it lets sled delete files of the previous checkpoint.
        self.pad_log().map_err(failed("flush"))?;
        self.reserve.take(self.slots_end(Blob::Headers));
        Ok(())
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        Ok(self.db.get(key).map_err(failed("read"))?.map(to_bytes))
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], Bytes) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        if from >= to {
            return Ok(());
        }
        for pair in self.db.range(from..to) {
            let (key, value) = pair.map_err(failed("read"))?;
            if visit(&key, to_bytes(value)).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn put_blob(&self, family: Blob, slot: u32, data: Bytes) -> Result<(), Error> {
        let slots = self.slots(family);
        let wrote = &|bytes| self.wrote(bytes);
        if family == Blob::Values {
            if data.len() >= EXTENT_BYTES_MIN {
                self.extents.put(slot, &data).map_err(failed("write"))?;
                return slots.clear(slot, wrote).map_err(failed("write"));
            }
            self.extents.clear(slot);
        }
        match data.is_empty() {
            true => slots.clear(slot, wrote),
            false => slots.put(slot, &data, wrote),
        }
        .map_err(failed("write"))?;
        self.count(data.len())
    }

    fn read_blob(
        &self,
        family: Blob,
        slot: u32,
        range: Range<usize>,
    ) -> Result<Option<Bytes>, Error> {
        if family == Blob::Values
            && let Some(data) = self
                .extents
                .read(slot, range.clone())
                .map_err(failed("read"))?
        {
            return Ok(Some(data));
        }
        let tree = &self.slots(family).tree;
        let Some(data) = tree.get(slot_key(slot, 0)).map_err(failed("read"))? else {
            return Ok(None);
        };
        self.barrier.observe(data.len());
        self.count(data.len())?;
        let range = within(range, data.len());
        Ok((!data.is_empty()).then(|| to_bytes(data).slice(range)))
    }

    fn slots_end(&self, family: Blob) -> u32 {
        // The last slot may be incomplete, but there is no blob beyond it.
        let made = *self.slots(family).made.lock() + 1;
        made.max(self.extents.slots_end())
    }

    fn values_on_disk(&self, slot: u32) -> Result<Option<Bytes>, Error> {
        match self
            .extents
            .read_direct(&*self.uncached, slot)
            .map_err(failed("read"))?
        {
            Some(data) => Ok(Some(data)),
            None => self.get_blob(Blob::Values, slot),
        }
    }

    fn bytes_on_disk(&self) -> u64 {
        self.db.size_on_disk().unwrap_or(0) + self.extents.bytes()
    }
}

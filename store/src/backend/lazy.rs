//! Backend wrapper that opens sled on the first write and protects it from a full disk.
//!
//! An open sled costs memory and time. A member whose WAL has not been truncated yet has no checkpoint and does not
//! need it.
//!
//! Once one of its writes has failed, sled 0.34 fails or hangs for as long as it is open. So each write first checks
//! that there is disk space for it and for what sled still has buffered.
//!
//! sled panics on some kinds of damage. Here that becomes an error, so that the member lives to repair itself.

use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use bytes::Bytes;
use parking_lot::Mutex;

use super::{Backend, Batch, Blob, Error, SledBackend};
use crate::disk::{Disk, Real};

/// Disk space that stays free: the engine writes several 512 KiB segments at once, and relocates others to reclaim
/// them.
const MARGIN_BYTES: u64 = 16 << 20;
/// The engine's worst-case space amplification.
const COST: u64 = 2;

/// A sled backend whose directory is created by the first write.
pub struct LazyBackend {
    path: PathBuf,
    engine: OnceLock<SledBackend>,
    /// Held while the engine is opened, so that it is opened once.
    opening: Mutex<()>,
}

impl LazyBackend {
    /// Opens the database in `path` if it exists, and otherwise defers that to the first write.
    ///
    /// # Errors
    /// The engine failed to open its directory.
    pub fn open(path: &Path) -> Result<Self, Error> {
        let lazy = Self {
            path: path.to_owned(),
            engine: OnceLock::new(),
            opening: Mutex::new(()),
        };
        if path.exists() {
            lazy.opened()?;
        }
        Ok(lazy)
    }

    /// Checks that the disk has space for a write of this size.
    fn admit(&self, bytes: usize) -> Result<(), Error> {
        // Clearing a slot frees space, so it may use a part of the margin.
        let needed = if bytes == 0 {
            MARGIN_BYTES / 2
        } else {
            MARGIN_BYTES + COST * bytes as u64
        };
        let free = self.free_bytes();
        if free >= needed {
            return Ok(());
        }
        Err(Error::Full {
            path: self.path.clone(),
            free,
            needed,
        })
    }

    fn read(
        &self,
        read: impl FnOnce(&SledBackend) -> Result<Option<Bytes>, Error>,
    ) -> Result<Option<Bytes>, Error> {
        let found = contained("read", || self.engine.get().map_or(Ok(None), read));
        found.inspect_err(|_| crate::damage::suspect())
    }

    fn opened(&self) -> Result<&SledBackend, Error> {
        if let Some(engine) = self.engine.get() {
            return Ok(engine);
        }
        let _guard = self.opening.lock();
        if self.engine.get().is_none() {
            let engine = contained("open", || SledBackend::open(&self.path))?;
            // Cannot be set concurrently, since the lock is held.
            let _ = self.engine.set(engine);
        }
        Ok(self
            .engine
            .get()
            .expect("the backend was opened above or by the previous lock holder"))
    }
}

fn contained<T>(step: &'static str, work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    faults::as_error(work).map_err(|panic| Error::Engine {
        step,
        source: Box::new(panic),
    })?
}

impl Backend for LazyBackend {
    fn write(&self, batch: Batch) -> Result<(), Error> {
        let sizes = batch.changes().iter().map(|(key, value)| {
            let value = value.as_ref().map_or(0, |value| value.len());
            key.len() + value
        });
        self.admit(sizes.sum())?;
        contained("write", || self.opened()?.write(batch))
    }

    fn flush(&self) -> Result<(), Error> {
        contained("flush", || {
            self.engine.get().map_or(Ok(()), SledBackend::flush)
        })
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        self.read(|engine| engine.get(key))
    }

    fn scan(
        &self,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], Bytes) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        match self.engine.get() {
            Some(engine) => engine.scan(from, to, visit),
            None => Ok(()),
        }
    }

    fn put_blob(&self, family: Blob, slot: u32, data: Bytes) -> Result<(), Error> {
        self.admit(data.len())?;
        contained("write", || self.opened()?.put_blob(family, slot, data))
    }

    fn read_blob(
        &self,
        family: Blob,
        slot: u32,
        range: Range<usize>,
    ) -> Result<Option<Bytes>, Error> {
        self.read(|engine| engine.read_blob(family, slot, range))
    }

    fn values_on_disk(&self, slot: u32) -> Result<Option<Bytes>, Error> {
        self.read(|engine| engine.values_on_disk(slot))
    }

    fn free_bytes(&self) -> u64 {
        // The directory may not exist yet.
        let near = self.path.ancestors().find(|path| path.exists());
        // A file system that reports no free space statistics may still be writable.
        let free = near.and_then(|dir| Real::buffered().free_bytes(dir).ok());
        free.unwrap_or(u64::MAX)
    }

    fn slots_end(&self, family: Blob) -> u32 {
        self.engine
            .get()
            .map_or(0, |engine| engine.slots_end(family))
    }

    fn bytes_on_disk(&self) -> u64 {
        self.engine.get().map_or(0, SledBackend::bytes_on_disk)
    }
}

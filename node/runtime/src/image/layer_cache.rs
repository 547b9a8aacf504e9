//! The downloaded layers that the nodes of one machine share.
//!
//! ```text
//! <key>            a blob as the registry sent it; its modification time is that of its last use
//! <key>.partial    a download, which is locked while it runs
//! ```
//!
//! Readers verify the digest, so nothing is synced, and any file may be removed at any time. A failure of the cache
//! costs a download, and never a pull.

#[cfg(test)]
mod tests;

use std::fs::{self, File, Metadata, TryLockError};
use std::io::{self, Read, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use tokio::time::Instant;

use super::digest::Digest;

const MAX_BYTES: u64 = 10 << 30;
/// Twice the free space at which a kubelet starts to evict pods.
const RESERVED_BYTES: u64 = 2 << 30;
const PARTIAL: &str = "partial";
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A pull stops waiting for a download that has not grown for this long, such as that of a frozen node.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A directory of layers, which several processes use at once. It is created by the first download.
#[derive(Clone, Debug)]
pub struct LayerCache {
    directory: PathBuf,
    max_bytes: u64,
    reserved_bytes: u64,
}

/// An amount of cached layers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The number of layers.
    pub layers: usize,
    /// The sum of their sizes.
    pub bytes: u64,
}

/// The name of a layer. It depends on the registry, because any registry can claim to have any digest.
pub(super) struct Key(Digest);

/// What a pull has to do for a layer.
pub(super) enum Lookup {
    Read(File),
    /// The claim is missing if the download cannot be shared.
    Download(Option<Claim>),
}

/// The right to download a layer, for which other pulls wait. Dropping it passes that on.
pub(super) struct Claim {
    file: File,
    path: PathBuf,
    size: u64,
}

/// A reader that copies into a claim's file, until a write fails.
pub(super) struct Copying<R> {
    pub(super) source: R,
    pub(super) copy: Option<File>,
}

struct Entry {
    path: PathBuf,
    metadata: Metadata,
}

impl Key {
    pub(super) fn new(origin: &str, blob: &Digest) -> Self {
        Self(Digest::of(format!("{origin} {blob}").as_bytes()))
    }
}

impl LayerCache {
    /// The cache in a directory.
    #[must_use]
    pub fn new(directory: PathBuf) -> Self {
        Self {
            directory,
            max_bytes: MAX_BYTES,
            reserved_bytes: RESERVED_BYTES,
        }
    }

    /// What it holds.
    ///
    /// # Errors
    ///
    /// If its directory cannot be read.
    pub fn usage(&self) -> io::Result<Usage> {
        Ok(usage_of(&self.entries()?))
    }

    /// Removes all layers and the directory, and returns what was there.
    ///
    /// # Errors
    ///
    /// If a file cannot be removed.
    pub fn clear(&self) -> io::Result<Usage> {
        let entries = self.entries()?;
        for entry in &entries {
            remove(&entry.path)?;
        }
        // It stays if a download has just begun.
        let _ = fs::remove_dir(&self.directory);
        Ok(usage_of(&entries))
    }

    /// Removes the least recently used layers until the rest is within the limit, which shrinks as the disk fills.
    ///
    /// # Errors
    ///
    /// If a file cannot be removed.
    pub fn trim(&self) -> io::Result<()> {
        match self.make_room(0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result.map(drop),
        }
    }

    /// Finds a layer of `size` bytes, after waiting for another pull that is downloading it.
    pub(super) async fn look_up(&self, key: &Key, size: u64) -> Lookup {
        let path = self.directory.join(key.0.hex());
        let mut downloaded = None;
        let mut grown_at = Instant::now();
        while grown_at.elapsed() < STALL_TIMEOUT {
            match self.try_look_up(&path, size) {
                Ok(Some(lookup)) => return lookup,
                Ok(None) => tokio::time::sleep(POLL_INTERVAL).await,
                Err(error) => {
                    tracing::warn!(%error, "failed to use the layer cache");
                    break;
                }
            }
            let partial = fs::metadata(path.with_extension(PARTIAL));
            let length = partial.ok().map(|metadata| metadata.len());
            if length != downloaded {
                downloaded = length;
                grown_at = Instant::now();
            }
        }
        Lookup::Download(None)
    }

    /// Removes a layer that has turned out to be damaged.
    pub(super) fn discard(&self, key: &Key) {
        if let Err(error) = remove(&self.directory.join(key.0.hex())) {
            tracing::warn!(%error, "failed to remove a damaged layer from the cache");
        }
    }

    /// Returns `None` while another pull has the claim.
    fn try_look_up(&self, path: &Path, size: u64) -> io::Result<Option<Lookup>> {
        if let Ok(file) = File::open(path) {
            // The time only orders the removals.
            let _ = file.set_modified(SystemTime::now());
            return Ok(Some(Lookup::Read(file)));
        }
        if !self.directory.is_dir() {
            osutil::fs::create_private_dir(&self.directory)?;
        }
        let Some(claim) = Claim::take(path.with_extension(PARTIAL), size)? else {
            return Ok(None);
        };
        // The previous holder may have finished just now.
        if path.exists() {
            return Ok(None);
        }
        // A manifest without sizes has 0 here.
        let has_room = size > 0 && self.make_room(size)?;
        Ok(Some(Lookup::Download(has_room.then_some(claim))))
    }

    /// Returns whether `size` more bytes fit. The cache takes at most half of the space beyond the reserve.
    fn make_room(&self, size: u64) -> io::Result<bool> {
        let disk = rustix::fs::statvfs(&self.directory)?;
        let mut entries = self.entries()?;
        let mut used = usage_of(&entries).bytes;
        let free = disk.f_bavail.saturating_mul(disk.f_frsize);
        let spare = free
            .saturating_add(used)
            .saturating_sub(self.reserved_bytes);
        let limit = self.max_bytes.min(spare / 2);
        let allowed = limit.checked_sub(size).unwrap_or(limit);
        entries.sort_by_key(|entry| entry.metadata.modified().ok());
        for entry in entries {
            if used <= allowed {
                break;
            }
            remove(&entry.path)?;
            used -= entry.metadata.len();
        }
        Ok(size <= limit)
    }

    fn entries(&self) -> io::Result<Vec<Entry>> {
        let entries = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let files = entries.flatten().filter_map(|entry| {
            Some(Entry {
                path: entry.path(),
                metadata: entry.metadata().ok().filter(Metadata::is_file)?,
            })
        });
        Ok(files.collect())
    }
}

impl Claim {
    fn take(path: PathBuf, size: u64) -> io::Result<Option<Self>> {
        let file = File::options().append(true).create(true).open(&path)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(Self { file, path, size }).filter(Self::is_current)),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    /// The emptied file, for an attempt to download the layer.
    pub(super) fn restart(&self) -> io::Result<File> {
        self.file.set_len(0)?;
        self.file.try_clone()
    }

    /// Shares the layer, whose digest the caller has verified, if all of it was written.
    pub(super) fn commit(self) {
        let is_complete = self.file.metadata().is_ok_and(|it| it.len() == self.size);
        if is_complete
            && self.is_current()
            && let Err(error) = fs::rename(&self.path, self.path.with_extension(""))
        {
            tracing::warn!(%error, "failed to add a layer to the cache");
        }
    }

    /// Whether the file still has its name.
    fn is_current(&self) -> bool {
        match (self.file.metadata(), fs::metadata(&self.path)) {
            (Ok(open), Ok(named)) => open.ino() == named.ino(),
            _ => false,
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        if self.is_current() {
            // What stays is reused by the next download, or trimmed.
            let _ = fs::remove_file(&self.path);
        }
    }
}

impl<R: Read> Read for Copying<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        self.copy
            .take_if(|copy| copy.write_all(&buffer[..length]).is_err());
        Ok(length)
    }
}

fn usage_of(entries: &[Entry]) -> Usage {
    Usage {
        layers: entries.len(),
        bytes: entries.iter().map(|entry| entry.metadata.len()).sum(),
    }
}

/// Removes a file, unless another process has done so.
fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

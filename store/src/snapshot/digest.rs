//! SHA-256 trailer of a backup fetched through the Snapshot RPC.
//!
//! ```text
//! | database: a multiple of 512 bytes | SHA-256 of it: 32 bytes |
//! ```

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, FileTypeExt as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use parking_lot::Mutex;
use ring::digest::{Context, SHA256};
use rustix::buffer::spare_capacity;
use rustix::io::pread;

use super::Error;
use crate::bolt::ReadAhead;

/// Bytes of a SHA-256.
pub const DIGEST_BYTES: usize = 32;
/// A database's size is a multiple of this, so the remainder shows whether a checksum follows.
const SECTOR_BYTES: u64 = 512;
/// Little enough that the bytes are still in the CPU's cache when they are parsed.
const READ_BYTES: u64 = 128 << 10;

/// Whether a backup's checksum is required.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Digest {
    /// The checksum must be present and valid.
    Required,
    /// It is not checked, as for a file copied from a data directory.
    Ignored,
}

/// Whether a file of this length ends in a checksum.
pub(super) fn is_present(file_bytes: u64) -> bool {
    file_bytes % SECTOR_BYTES == DIGEST_BYTES as u64
}

/// One pass over a backup that computes its checksum. A reader of its pages can follow that pass instead of reading
/// them again: most leaves lie in the order of their keys.
pub(super) struct Scan {
    file: File,
    path: PathBuf,
    database_bytes: u64,
    progress: Mutex<Progress>,
}

struct Progress {
    /// Of all bytes before `end`.
    hash: Context,
    end: u64,
    /// The last bytes before `end`.
    window: Bytes,
}

impl Scan {
    /// Returns `None` if the checksum is not required.
    pub(super) fn start(path: &Path, digest: Digest) -> Result<Option<Self>, Error> {
        let found = path.metadata().map_err(Error::io("stat", path))?;
        if found.is_dir() || found.file_type().is_fifo() {
            return Err(Error::io("read", path)(io::Error::other(
                "not a regular file",
            )));
        }
        let bytes = found.len();
        if digest == Digest::Ignored {
            return Ok(None);
        }
        let file = File::open(path).map_err(Error::io("open", path))?;
        if !is_present(bytes) {
            return Err(Error::NoDigest);
        }
        Ok(Some(Self {
            file,
            path: path.to_owned(),
            database_bytes: bytes - DIGEST_BYTES as u64,
            progress: Mutex::new(Progress {
                hash: Context::new(&SHA256),
                end: 0,
                window: Bytes::new(),
            }),
        }))
    }

    /// Reads the rest of the file, and compares its checksum with the one at its end.
    pub(super) fn verify(&self) -> Result<(), Error> {
        let (expected, actual) = self.both().map_err(Error::io("read", &self.path))?;
        if expected == actual {
            Ok(())
        } else {
            Err(Error::WrongDigest { expected, actual })
        }
    }

    /// Returns the trailing checksum, and the one computed over the bytes before it.
    fn both(&self) -> io::Result<(Vec<u8>, Vec<u8>)> {
        let progress = &mut *self.progress.lock();
        while progress.end < self.database_bytes {
            self.advance(progress, progress.end..progress.end)?;
        }
        let mut expected = vec![0; DIGEST_BYTES];
        self.file
            .read_exact_at(&mut expected, self.database_bytes)?;
        Ok((expected, progress.hash.clone().finish().as_ref().to_vec()))
    }

    /// Moves the window on, so that it has the `wanted` bytes.
    fn advance(&self, progress: &mut Progress, wanted: Range<u64>) -> io::Result<()> {
        let start = wanted.start.min(progress.end);
        let end = wanted.end.max(progress.end + READ_BYTES);
        let end = end.min(self.database_bytes);
        let len = (end - start) as usize;
        let mut window = Vec::with_capacity(len);
        while window.len() < len {
            let offset = start + window.len() as u64;
            if pread(&self.file, spare_capacity(&mut window), offset)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        window.truncate(len);
        progress
            .hash
            .update(&window[(progress.end - start) as usize..]);
        (progress.window, progress.end) = (window.into(), end);
        Ok(())
    }
}

impl ReadAhead for Scan {
    fn get(&self, wanted: Range<u64>) -> io::Result<Option<Bytes>> {
        let progress = &mut *self.progress.lock();
        let window_start = |it: &Progress| it.end - it.window.len() as u64;
        let reach = window_start(progress)..progress.end + READ_BYTES;
        if !reach.contains(&wanted.start) || wanted.end > self.database_bytes {
            return Ok(None);
        }
        if wanted.end > progress.end {
            self.advance(progress, wanted.clone())?;
        }
        let [from, to] =
            [wanted.start, wanted.end].map(|it| (it - window_start(progress)) as usize);
        Ok(Some(progress.window.slice(from..to)))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const DATABASE_BYTES: u64 = 5 * READ_BYTES + 512;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(20))]

        #[test]
        fn reads_in_any_order_get_the_files_bytes_and_leave_none_unchecked(
            reads in prop::collection::vec((0..DATABASE_BYTES, 1..2 * READ_BYTES), 0..30),
            flipped in prop::option::of(0..DATABASE_BYTES as usize),
        ) {
            let mut bytes = Vec::from_iter((0..DATABASE_BYTES).map(|it| (it % 251) as u8));
            bytes.extend(ring::digest::digest(&SHA256, &bytes).as_ref());
            if let Some(at) = flipped {
                bytes[at] ^= 1;
            }
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, &bytes).unwrap();
            let scan = Scan::start(file.path(), Digest::Required).unwrap().unwrap();
            prop_assert!(scan.get(0..4096).unwrap().is_some());
            for (start, len) in reads {
                if let Some(found) = scan.get(start..start + len).unwrap() {
                    prop_assert!(found == bytes[start as usize..(start + len) as usize]);
                }
            }
            prop_assert_eq!(scan.verify().is_ok(), flipped.is_none());
        }
    }
}

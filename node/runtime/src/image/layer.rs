//! Image layers: unpacks untrusted layer tarballs into overlayfs lower directories.
//!
//! Each layer has a directory `layers/<number>`: `fs` is the overlayfs lower directory, and `implied` lists the
//! directories in it that had no entry in the tarball. A process holds a lock on the directory while it fills or uses
//! the layer; removal requires that lock exclusively.
//!
//! Layers are unpacked independently, in any order, and shared between images. Only a layer whose tarball omits
//! directories depends on the layers below it: where that matters, the image gets an adjusted copy (`fit`).

mod below;
mod budget;
mod compression;
mod fit;
mod sparse;
pub(super) mod tar;
mod tree;
mod unpack;

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use rustix::fs::{FlockOperation, flock};

use super::Error;
use super::digest::{Digest, Hashing};
use super::table::LayerRecord;
use budget::Capped;
pub(super) use compression::Plain;

/// The most bytes that may follow the end of a tar archive, where writers put some padding.
const MAX_TRAILING: u64 = 16 << 20;

/// A layer on disk, and the lock that keeps it there.
#[derive(Debug)]
pub(crate) struct Layer {
    /// Of the archive it was unpacked from.
    pub(crate) digest: Digest,
    pub(crate) record: LayerRecord,
    directory: PathBuf,
    _lock: File,
}

impl Layer {
    /// Takes hold of a layer that was unpacked before.
    pub(crate) fn open(root: &Path, digest: &Digest, record: LayerRecord) -> io::Result<Self> {
        let directory = root.join(record.number.to_string());
        let lock = File::open(&directory)?;
        flock(&lock, FlockOperation::LockShared)?;
        Ok(Self {
            digest: digest.clone(),
            record,
            directory,
            _lock: lock,
        })
    }

    /// Whether it can lie upon these, lowest first, as it is: what its archive left out is not there, or is what
    /// was assumed.
    pub(crate) fn fits(&self, below: &[PathBuf]) -> io::Result<bool> {
        let implied = fs::read(self.directory.join("implied"))?;
        fit::fits(&implied, below)
    }

    /// The directory to use as an overlayfs lower directory.
    pub(crate) fn path(&self) -> PathBuf {
        self.directory.join("fs")
    }
}

/// A directory that a layer is going to be unpacked into. It is worth nothing before it is in the table.
#[derive(Debug)]
pub(crate) struct StagedLayer {
    number: u64,
    directory: PathBuf,
    lock: File,
}

impl StagedLayer {
    /// Makes one with a number that is free. Nobody may clean up meanwhile.
    pub(crate) fn make(root: &Path) -> io::Result<Self> {
        let mut number = numbers(root)?.into_iter().max().unwrap_or(0);
        let directory = loop {
            number += 1;
            let directory = root.join(number.to_string());
            match fs::create_dir(&directory) {
                Ok(()) => break directory,
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        };
        let lock = File::open(&directory)?;
        flock(&lock, FlockOperation::LockShared)?;
        crate::mode::create_directories(&directory.join("fs"))?;
        Ok(Self {
            number,
            directory,
            lock,
        })
    }

    /// Unpacks an archive that must have these digests: `packed` as it comes, if that is known, and `digest`
    /// without its compression. Blocks, and takes its time. Leaves nothing on disk if it fails.
    pub(crate) fn fill(
        self,
        source: impl Read,
        packed: Option<&Digest>,
        digest: &Digest,
    ) -> Result<Layer, Error> {
        let record = self.unpack(source, packed, digest).inspect_err(|_| {
            if let Err(error) = sys::fs::remove_tree(&self.directory) {
                tracing::warn!(path = %self.directory.display(), %error, "failed to remove incomplete layer");
            }
        })?;
        Ok(Layer {
            digest: digest.clone(),
            record,
            directory: self.directory,
            _lock: self.lock,
        })
    }

    fn unpack(
        &self,
        source: impl Read,
        packed: Option<&Digest>,
        digest: &Digest,
    ) -> Result<LayerRecord, Error> {
        let failed = |source| Error::Layer {
            digest: digest.to_string(),
            source,
        };
        let source = Capped::new(source, &self.lock).map_err(failed)?;
        let plain = Plain::of(Hashing::new(source)).map_err(failed)?;
        let plain = Capped::new(plain, &self.lock).map_err(failed)?;
        let root = self.directory.join("fs");
        let (unpacked, plain) = unpack::unpack(Hashing::new(plain), &root).map_err(failed)?;
        let (actual, _, plain) = plain.finish_within(MAX_TRAILING).map_err(failed)?;
        if let Some(packed) = packed {
            let source = plain.into_inner().into_inner();
            let (actual, _, _) = source.finish_within(MAX_TRAILING).map_err(failed)?;
            Error::compare(&actual, packed)?;
        }
        Error::compare(&actual, digest)?;
        let implied = self.directory.join("implied");
        fs::write(&implied, unpacked.implied.join(&0)).map_err(Error::io("write", &implied))?;
        Ok(LayerRecord {
            number: self.number,
            bytes: unpacked.bytes,
            inodes: unpacked.inodes,
        })
    }
}

impl StagedLayer {
    /// Makes a copy of a layer that fits upon others, lowest first.
    pub(crate) fn fit(
        self,
        layer: &Layer,
        digest: &Digest,
        below: &[PathBuf],
    ) -> Result<Layer, Error> {
        let failed = |source| Error::Layer {
            digest: layer.digest.to_string(),
            source,
        };
        let implied = fs::read(layer.directory.join("implied")).map_err(failed)?;
        fit::fit(&layer.path(), &implied, &self.directory.join("fs"), below).map_err(failed)?;
        // Nothing is left open.
        let path = self.directory.join("implied");
        fs::write(&path, "").map_err(Error::io("write", &path))?;
        Ok(Layer {
            digest: digest.clone(),
            record: LayerRecord {
                number: self.number,
                // Files are shared with the layer it is made of.
                ..layer.record
            },
            directory: self.directory,
            _lock: self.lock,
        })
    }
}

/// Removes directories that are neither to be kept nor held by anybody.
pub(crate) fn clean(root: &Path, keep: impl Fn(u64) -> bool) -> io::Result<()> {
    for number in numbers(root)? {
        let directory = root.join(number.to_string());
        if keep(number) {
            continue;
        }
        let lock = match File::open(&directory) {
            // A failed unpack has just removed it.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            lock => lock?,
        };
        if flock(&lock, FlockOperation::NonBlockingLockExclusive).is_ok() {
            sys::fs::remove_tree(&directory)?;
        }
    }
    Ok(())
}

fn numbers(root: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(root)? {
        let name = entry?.file_name();
        numbers.extend(name.to_str().and_then(|name| name.parse::<u64>().ok()));
    }
    Ok(numbers)
}

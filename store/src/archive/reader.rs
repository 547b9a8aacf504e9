//! Archive reader: yields the entries of all archive files in index order.

use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;

use super::Error;
use super::frame::{Entry, FORMAT, Head, open};
use crate::state::Identity;

/// The suffix of archive file names.
pub(super) const SUFFIX: &str = ".archive";

/// Reads the files of some directories, one at a time.
#[derive(Debug)]
pub struct Reader {
    /// Files that are not read yet, by their first index.
    files: VecDeque<PathBuf>,
    /// The unread bytes of the current file.
    rest: Bytes,
    /// The cluster that all files belong to.
    identity: Identity,
    /// Index of the next entry to return.
    next: u64,
}

impl Reader {
    /// Opens the archives in `directories`, to read the entries after index `after`.
    ///
    /// # Errors
    /// There are no files, or they belong to different clusters.
    pub fn open(directories: &[PathBuf], after: u64) -> Result<Self, Error> {
        let mut files = Vec::new();
        for directory in directories {
            files.extend(list(directory)?);
        }
        files.sort_by(|a, b| a.file_name().cmp(&b.file_name()));
        let none = || Error::Gap {
            wanted: after + 1,
            found: None,
        };
        let first = files.first().ok_or_else(none)?;
        let (identity, _) = read(first)?;
        Ok(Self {
            files: files.into(),
            rest: Bytes::new(),
            identity,
            next: after + 1,
        })
    }

    /// Returns the identity in the archive's header, with the initial members.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The next entry; `None` at the end.
    ///
    /// # Errors
    /// A file cannot be read, or entries are missing.
    pub fn next_entry(&mut self) -> Result<Option<Entry>, Error> {
        loop {
            while let Some(entry) = open::<Entry>(&mut self.rest) {
                // Another file had it already.
                if entry.index < self.next {
                    continue;
                }
                if entry.index > self.next {
                    // Files are sorted by their first index, so no later file can fill the gap.
                    return Err(Error::Gap {
                        wanted: self.next,
                        found: Some(entry.index),
                    });
                }
                self.next += 1;
                return Ok(Some(entry));
            }
            let Some(path) = self.files.pop_front() else {
                return Ok(None);
            };
            let (identity, rest) = read(&path)?;
            if identity.cluster_id != self.identity.cluster_id {
                return Err(Error::OtherCluster(path));
            }
            self.rest = rest;
        }
    }
}

/// The files of an archive.
pub(super) fn list(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    let read = fs::read_dir(directory).map_err(Error::io("read", directory))?;
    let mut files = Vec::new();
    for found in read {
        let path = found.map_err(Error::io("read", directory))?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.ends_with(SUFFIX) {
            files.push(path);
        }
    }
    Ok(files)
}

/// Returns a file's identity and the bytes after its header.
pub(super) fn read(path: &Path) -> Result<(Identity, Bytes), Error> {
    let mut bytes = Bytes::from(fs::read(path).map_err(Error::io("read", path))?);
    let head: Option<Head> = open(&mut bytes);
    match head {
        Some(Head {
            format: FORMAT,
            identity: Some(identity),
        }) => Ok((identity, bytes)),
        _ => Err(Error::Format(path.to_owned())),
    }
}

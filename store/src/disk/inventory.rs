//! Inventory of directories: which entries are the store's own, and which are not.
//!
//! The store syncs, copies and removes only its own files. A foreign entry is never opened, since it may be a FIFO or
//! belong to another user. One that the store or its engine would take for its own is a conflict. Symbolic links count
//! as what they point to.

use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// What was found in the directories scanned so far.
#[derive(Debug, Default)]
pub(crate) struct Inventory {
    /// Own directories, each before those in it.
    pub(crate) directories: Vec<PathBuf>,
    /// Own files.
    pub(crate) files: Vec<PathBuf>,
    /// Entries that can be ignored.
    pub(crate) foreign: Vec<PathBuf>,
    conflicts: Vec<Conflict>,
}

/// What a name stands for in its directory.
pub(crate) enum Role {
    /// An own file.
    File,
    /// An own directory, which the caller scans next.
    Directory,
    /// Nothing of the store's.
    Foreign,
    /// Nothing of the store's, but it would be read, overwritten or removed.
    Mistakable,
}

/// An entry that keeps the store from using its directory.
#[derive(Debug, thiserror::Error)]
#[error("{}: {cause}", path.display())]
pub(crate) struct Conflict {
    pub(crate) path: PathBuf,
    pub(crate) cause: io::Error,
}

/// Why an entry that can be read is a conflict, and the remedy.
#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error("not a directory, but the store needs one of this name: move it away")]
    NotDirectory,
    #[error("not a regular file, but the store uses this name for one: move it away")]
    NotFile,
    #[error("the target of this symbolic link is missing: mount or restore it, or remove the link")]
    DanglingLink,
    #[error(
        "not a file of the store, but it would be mistaken for one: move it out of the data directory"
    )]
    Mistakable,
}

impl Inventory {
    /// Adds `dir` and its entries, and returns the own directories among them. A missing directory is empty, and an
    /// entry that a running member removes meanwhile is skipped.
    pub(crate) fn scan(&mut self, dir: &Path, role: impl Fn(&OsStr) -> Role) -> Vec<PathBuf> {
        let mut inner = Vec::new();
        if !self.has_type(dir, Metadata::is_dir, Cause::NotDirectory) {
            return inner;
        }
        self.directories.push(dir.to_owned());
        let names = fs::read_dir(dir)
            .and_then(|entries| entries.map(|entry| Ok(entry?.file_name())).collect());
        let mut names: Vec<_> = names.unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                self.conflict(dir, error);
            }
            Vec::new()
        });
        names.sort_unstable();
        for name in names {
            let path = dir.join(&name);
            match role(&name) {
                Role::File if self.has_type(&path, Metadata::is_file, Cause::NotFile) => {
                    self.files.push(path);
                }
                Role::File => {}
                Role::Directory => inner.push(path),
                Role::Foreign => self.foreign.push(path),
                Role::Mistakable => self.reject(&path),
            }
        }
        inner
    }

    /// Records that a file has one of the store's names, but foreign content.
    pub(crate) fn reject(&mut self, path: &Path) {
        self.files.retain(|own| own != path);
        self.conflict(path, io::Error::other(Cause::Mistakable));
    }

    /// The inventory, or its first conflict.
    pub(crate) fn checked(mut self) -> Result<Self, Conflict> {
        let first = self.conflicts.drain(..).next();
        first.map_or(Ok(self), Err)
    }

    /// Whether `path` exists and has the expected type; another type is recorded as a conflict.
    fn has_type(&mut self, path: &Path, expected: fn(&Metadata) -> bool, cause: Cause) -> bool {
        let cause = match fs::metadata(path) {
            Ok(found) if expected(&found) => return true,
            Ok(_) => io::Error::other(cause),
            Err(error) if error.kind() != ErrorKind::NotFound => error,
            Err(_) if path.is_symlink() => io::Error::other(Cause::DanglingLink),
            Err(_) => return false,
        };
        self.conflict(path, cause);
        false
    }

    fn conflict(&mut self, path: &Path, cause: io::Error) {
        let path = path.to_owned();
        self.conflicts.push(Conflict { path, cause });
    }
}

impl From<Conflict> for io::Error {
    fn from(conflict: Conflict) -> Self {
        Self::new(conflict.cause.kind(), conflict)
    }
}

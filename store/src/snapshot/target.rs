//! Target data directory of a snapshot restore.
//!
//! An existing one is filled in place and never replaced: it may be a mount point or a symbolic link, belong
//! to another user, or lie in a directory that this user cannot write.

use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use osutil::fs::{create_private_dir, missing_ancestors};
use tempfile::TempDir;

use super::Error;
use crate::datadir::STAGING;

/// What a new ext4 volume holds.
const LOST_AND_FOUND: &str = "lost+found";

/// An empty data directory, locked against other restores. Dropping it removes the directories that were
/// created for it, unless they have been filled.
pub(crate) struct Target {
    path: PathBuf,
    _lock: File,
    _created: Created,
}

/// Directories to remove if they stay empty, innermost first.
pub(super) struct Created(Vec<PathBuf>);

impl Created {
    /// Creates `path` and its missing ancestors.
    pub(super) fn dir(path: &Path) -> Result<Self, Error> {
        let missing = missing_ancestors(path).into_iter().map(Path::to_owned);
        let created = Self(missing.collect());
        create_private_dir(path).map_err(Error::io("create", path))?;
        Ok(created)
    }
}

impl Drop for Created {
    fn drop(&mut self) {
        for dir in &self.0 {
            // Fails for a directory that holds something, as intended.
            let _ = fs::remove_dir(dir);
        }
    }
}

impl Target {
    /// Checks that `path` is missing or empty.
    pub(super) fn check(path: &Path) -> Result<(), Error> {
        let counts = |name: &String| name != LOST_AND_FOUND && !name.starts_with(STAGING);
        match names(path) {
            Ok(names) if !names.iter().any(counts) => Ok(()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            _ => Err(Error::NotEmpty(path.to_owned())),
        }
    }

    /// Creates the directory if it is missing, locks it, and removes what an interrupted restore has left.
    pub(crate) fn claim(path: &Path) -> Result<Self, Error> {
        Self::check(path)?;
        let created = Created::dir(path)?;
        let lock = File::open(path).map_err(Error::io("open", path))?;
        // Some network file systems cannot lock a directory; that is no reason to refuse.
        if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            return Err(Error::NotEmpty(path.to_owned()));
        }
        for name in names(path).map_err(Error::io("read", path))? {
            if name.starts_with(STAGING) {
                let leftover = path.join(name);
                fs::remove_dir_all(&leftover).map_err(Error::io("remove", &leftover))?;
            }
        }
        Ok(Self {
            path: path.to_owned(),
            _lock: lock,
            _created: created,
        })
    }

    /// A private temporary directory inside it.
    pub(crate) fn staging(&self) -> Result<TempDir, Error> {
        staging_in(&self.path)
    }
}

/// A private temporary directory in `location`.
pub(super) fn staging_in(location: &Path) -> Result<TempDir, Error> {
    tempfile::Builder::new()
        .prefix(STAGING)
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(location)
        .map_err(Error::io("create a directory in", location))
}

fn names(dir: &Path) -> io::Result<Vec<String>> {
    let name = |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into());
    fs::read_dir(dir)?.map(name).collect()
}

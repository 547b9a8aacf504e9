//! The data directory: created, validated and locked before anything reads or writes in it.
//!
//! ```text
//! <data-dir>/            0700
//!   member/              0700
//!     lock               held by flock while the member lives
//!     wal/%016x.wal      the log
//!     sled/              the checkpoint
//!     wal-dir            path of the WAL, if it is elsewhere
//! ```
//!
//! The directory is inspected before anything in it is touched. The data of Go's etcd, and an entry that is in the way
//! of the store's own, are rejected. Other foreign entries are ignored and never removed. The lock is a kernel `flock`,
//! so it never outlives the process.

mod layout;
mod other_etcd;

use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use crate::disk::inventory::{Conflict, Inventory};

/// The name of the lock file.
const LOCK: &str = "lock";
/// The file that records a separate WAL directory, so that a member whose WAL is missing is not mistaken for a new one.
const WAL_LOCATION: &str = "wal-dir";
/// The prefix of a restore's temporary directories. Whatever has it is deleted, so no other program may be likely to use it.
pub(crate) const STAGING: &str = ".pintle-restore-";
/// The mode of directories: owner only.
const MODE: u32 = 0o700;

/// Why the directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It cannot be created, read or written.
    #[error("cannot access data directory: {step} {}: {}", path.display(), os_error(.why))]
    Access {
        /// The operation that failed.
        step: &'static str,
        /// The file or directory concerned.
        path: PathBuf,
        /// The underlying I/O error.
        why: io::Error,
    },
    /// It holds the data of another program.
    #[error(
        "data directory {} holds the data of another etcd ({}): take a snapshot there and restore it here with `etcdutl snapshot restore`; if that etcd was started on Pintle's data by mistake, move its `member/snap` and its WAL files away instead",
        dir.display(),
        found.display()
    )]
    Foreign {
        /// The data directory.
        dir: PathBuf,
        /// The file that identifies it.
        found: PathBuf,
    },
    /// A restore into it has not finished, so a member would start empty.
    #[error(
        "data directory {} holds an unfinished restore: repeat the restore, or start empty after `rm -r -- {}`",
        dir.display(),
        osutil::shell::path(found)
    )]
    UnfinishedRestore {
        /// The data directory.
        dir: PathBuf,
        /// The restore's temporary directory.
        found: PathBuf,
    },
    /// The member's WAL is not in the configured directory.
    #[error(
        "data directory {} holds a member whose WAL is not in {}: move the WAL there, or pass its directory with --wal-dir",
        dir.display(),
        wal.display()
    )]
    LogElsewhere {
        /// The data directory.
        dir: PathBuf,
        /// The configured WAL directory.
        wal: PathBuf,
    },
    /// Another process uses it.
    #[error("data directory {} is in use by another process (its lock {} is held)", dir.display(), lock.display())]
    Locked {
        /// The data directory.
        dir: PathBuf,
        /// Path of the lock file.
        lock: PathBuf,
    },
}

/// Formats an OS error as Go does.
fn os_error(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::Other => error.to_string(),
        io::ErrorKind::NotFound => "no such file or directory".into(),
        io::ErrorKind::PermissionDenied => "permission denied".into(),
        io::ErrorKind::NotADirectory => "not a directory".into(),
        io::ErrorKind::AlreadyExists => "file exists".into(),
        _ => error.to_string().to_lowercase(),
    }
}

/// A data directory, locked until this is dropped.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    initialized: bool,
    wal: PathBuf,
    foreign: Vec<PathBuf>,
    /// Closing the files releases the locks.
    _locks: (File, Option<File>),
}

impl DataDir {
    /// Creates the directory if needed, validates and locks it. Does the same for a separate `wal` directory.
    ///
    /// # Errors
    /// If it cannot be used, holds other data, or is locked.
    pub fn open(path: &Path, wal: Option<&Path>) -> Result<Self, Error> {
        let foreign = inspect(path, wal)?.foreign;
        make(path)?;
        let member = path.join("member");
        make(&member)?;
        let lock = lock(path, &member)?;
        let inside = member.join("wal");
        let (wal, wal_lock) = match wal {
            Some(wal) if wal != inside => {
                make(wal)?;
                (wal.to_owned(), Some(self::lock(wal, wal)?))
            }
            _ => (inside.clone(), None),
        };
        let initialized = layout::has_segments(&wal);
        // A member that has or had its WAL elsewhere must not be mistaken for a new one.
        let has_other = match wal == inside {
            true => member.join(WAL_LOCATION).exists(),
            false => {
                member.join("sled").exists()
                    || member.join(WAL_LOCATION).exists()
                    || layout::has_segments(&inside)
            }
        };
        if !initialized && has_other {
            return Err(Error::LogElsewhere {
                dir: path.into(),
                wal,
            });
        }
        if !initialized {
            // Acknowledged writes will depend on these names, which may be seconds old.
            let log = wal_lock.is_some().then_some(&wal);
            for dir in log.into_iter().chain([&member]) {
                osutil::fs::sync_ancestors(dir).map_err(|why| Error::Access {
                    step: "fsync",
                    path: dir.clone(),
                    why,
                })?;
            }
        }
        Ok(Self {
            path: path.into(),
            wal,
            initialized,
            foreign,
            _locks: (lock, wal_lock),
        })
    }

    /// The entries of the directory and of the log's that are not the store's.
    pub(crate) fn foreign(&self) -> &[PathBuf] {
        &self.foreign
    }

    /// Whether a member has written its WAL here before.
    #[must_use]
    pub(crate) fn is_initialized(&self) -> bool {
        self.initialized
    }

    /// The directory itself.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The WAL directory, which may not exist yet.
    #[must_use]
    pub fn wal(&self) -> PathBuf {
        self.wal.clone()
    }

    /// The backend directory, which may not exist yet.
    #[must_use]
    pub fn backend(&self) -> PathBuf {
        self.path.join("member").join("sled")
    }
}

/// The WAL directory of the member in the data directory `path`, inside it or where the member recorded it; `None` if
/// no member of ours has been there.
#[must_use]
pub fn wal_of(path: &Path) -> Option<PathBuf> {
    let member = path.join("member");
    let inside = member.join("wal");
    // A log that was moved back inside wins over the record of where it used to be.
    match layout::has_segments(&inside) {
        true => Some(inside),
        false => recorded_wal(&member),
    }
}

/// Fails if the directories hold what a member would refuse. Changes nothing.
pub fn check(path: &Path, wal: Option<&Path>) -> Result<(), Error> {
    inspect(path, wal).map(drop)
}

/// What the data directory `path` and the log's directory hold, unless they cannot be used. Changes nothing.
pub(crate) fn inspect(path: &Path, wal: Option<&Path>) -> Result<Inventory, Error> {
    let inside = path.join("member").join("wal");
    let wal = wal.unwrap_or(&inside);
    if let Some(found) = other_etcd::find_data(path, wal) {
        let dir = path.into();
        return Err(Error::Foreign { dir, found });
    }
    let inventory = layout::inventory(path, wal).checked().map_err(unusable)?;
    let is_staging = |it: &&PathBuf| {
        let name = it.file_name().unwrap_or_default().as_encoded_bytes();
        name.starts_with(STAGING.as_bytes())
    };
    match inventory.foreign.iter().find(is_staging) {
        Some(found) if !path.join("member").exists() => Err(Error::UnfinishedRestore {
            dir: path.into(),
            found: found.clone(),
        }),
        _ => Ok(inventory),
    }
}

/// Whether the file `member/snap/db` of `path` is absent, or was left by an etcd that failed to start on our data.
pub(crate) fn has_no_other_database(path: &Path) -> bool {
    other_etcd::is_unused(&path.join("member").join("snap").join("db"))
}

/// The segment files in `wal`.
pub(crate) fn segments(wal: &Path) -> Result<Vec<PathBuf>, Error> {
    layout::segments(wal).map_err(unusable)
}

fn unusable(Conflict { path, cause }: Conflict) -> Error {
    Error::Access {
        step: "open",
        path,
        why: cause,
    }
}

/// Records in `member` the location of a separate WAL, once it exists. The default location is not recorded.
///
/// # Errors
/// The file cannot be written.
pub(crate) fn record_wal_location(member: &Path, wal: Option<&Path>) -> io::Result<()> {
    let location = member.join(WAL_LOCATION);
    match wal.map(std::path::absolute).transpose()? {
        Some(wal) if recorded_wal(member).as_ref() == Some(&wal) => Ok(()),
        Some(wal) => osutil::fs::write_private(&location, wal.as_os_str().as_encoded_bytes()),
        None => match fs::remove_file(&location) {
            Ok(()) => osutil::fs::sync_name(&location),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
        },
    }
}

/// The log directory that [`record_wal_location`] has recorded for the member in `member`.
fn recorded_wal(member: &Path) -> Option<PathBuf> {
    let location = member.join(WAL_LOCATION);
    let bytes = location.is_file().then(|| fs::read(location))?.ok()?;
    Some(std::ffi::OsString::from_vec(bytes).into())
}

/// Returns a warning about the directory's permissions; `None` if they are right or it does not exist.
#[must_use]
pub(crate) fn loose_mode(path: &Path) -> Option<String> {
    let mode = fs::metadata(path).ok()?.permissions().mode() & 0o777;
    (mode != MODE).then(|| {
        format!(
            "directory {} has mode {mode:04o}; {MODE:04o} keeps others from reading the data",
            path.display()
        )
    })
}

/// Creates an owner-only directory and its parents.
fn make(path: &Path) -> Result<(), Error> {
    osutil::fs::create_private_dir(path).map_err(|why| Error::Access {
        step: "mkdir",
        path: path.into(),
        why,
    })
}

/// Takes the lock file that guards `dir`.
fn lock(dir: &Path, location: &Path) -> Result<File, Error> {
    let lock_path = location.join(LOCK);
    let access = |step| {
        let path = lock_path.clone();
        move |why| Error::Access { step, path, why }
    };
    let mut options = File::options();
    options.create(true).truncate(false).write(true);
    let lock = options.open(&lock_path).map_err(access("open"))?;
    match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(lock),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(Error::Locked {
            dir: dir.into(),
            lock: lock_path,
        }),
        Err(errno) => Err(access("flock")(errno.into())),
    }
}

#[cfg(test)]
mod tests;

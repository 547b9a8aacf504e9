//! On-disk staging directory for received Raft snapshots, and selection of the current checkpoint at startup.
//!
//! ```text
//! <data-dir>/member/sled                      the checkpoint of a member that never received one
//! <data-dir>/member/sled-<index, 16 digits>   received whole, as of that index; updated since
//! <data-dir>/member/incoming                  being received
//! <data-dir>/member/removed-<name>            being deleted
//! ```
//!
//! Startup picks the newest checkpoint that the WAL's snapshot mark allows. A received snapshot that the WAL does not
//! name yet must not be used ahead of the log, and one that the log passed without installing it must not be mistaken
//! for the member's own. All others are removed, `incoming` first, since only a published snapshot is known to be
//! complete.
//!
//! Only the engine's own files are removed. A directory with foreign files stays where it is, and is no checkpoint.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::{Error, Staging};
use crate::backend::{Backend, LazyBackend, await_closed, files};
use crate::disk::allocated_bytes;

const FIRST: &str = "sled";
const RECEIVED: &str = "sled-";
const INCOMING: &str = "incoming";
const REMOVED: &str = "removed-";
/// The timeout for the engine to close a dropped database.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Stages received snapshots in a member's directory.
pub struct DiskStaging {
    member: PathBuf,
}

impl DiskStaging {
    /// Creates a staging area in `member`, which is `<data-dir>/member`.
    pub fn new(member: impl Into<PathBuf>) -> Self {
        Self {
            member: member.into(),
        }
    }

    /// The directory of an unfinished checkpoint, which every start removes.
    pub(crate) fn incoming(&self) -> PathBuf {
        self.member.join(INCOMING)
    }

    /// The disk space of the largest complete checkpoint, and that of the unfinished one.
    pub(crate) fn allocated_bytes(&self) -> (u64, u64) {
        let bytes = |dir: &PathBuf| -> u64 {
            let own = files::inventory(dir).files;
            let found = own.iter().filter_map(|path| path.metadata().ok());
            found.map(|file| allocated_bytes(&file)).sum()
        };
        let complete = candidates(&self.member, u64::MAX).unwrap_or_default();
        let largest = complete.iter().map(bytes).max();
        (largest.unwrap_or(0), bytes(&self.incoming()))
    }
}

impl Staging for DiskStaging {
    fn begin(&self) -> Result<Arc<dyn Backend>, Error> {
        let path = self.incoming();
        remove(&self.member, &path)?;
        Ok(Arc::new(LazyBackend::open(&path)?))
    }

    fn publish(&self, index: u64) -> Result<PathBuf, Error> {
        let (from, to) = (self.incoming(), self.member.join(name(index)));
        if to.exists() {
            return Err(Error::Exists(to));
        }
        await_closed(&from, CLOSE_TIMEOUT)?;
        // Closing the engine may have written after its last flush.
        sync_tree(&from)?;
        fs::rename(&from, &to).map_err(Error::io("rename", &from))?;
        sync(&self.member)?;
        Ok(to)
    }

    fn abandon(&self) {
        self.discard(&self.incoming());
    }

    fn discard(&self, path: &Path) {
        if let Err(error) = remove(&self.member, path) {
            tracing::warn!(%error, path = %path.display(), "failed to remove discarded snapshot");
        }
    }
}

/// Whether a member's directory may hold a complete or partial checkpoint of this name.
pub(crate) fn is_checkpoint_name(name: &str) -> bool {
    let name = name.trim_start_matches(REMOVED);
    name == INCOMING || index_of(name).is_some()
}

fn name(index: u64) -> String {
    format!("{RECEIVED}{index:016x}")
}

/// Parses the snapshot index in a checkpoint's name: 0 for the original one, `None` for other names.
fn index_of(name: &str) -> Option<u64> {
    if name == FIRST {
        return Some(0);
    }
    let digits = name.strip_prefix(RECEIVED)?;
    let index = u64::from_str_radix(digits, 16).ok()?;
    (self::name(index) == name).then_some(index)
}

/// Lists the checkpoints that are compatible with the WAL's snapshot mark, newest first.
fn candidates(member: &Path, mark: u64) -> Result<Vec<PathBuf>, Error> {
    let mut found = Vec::new();
    for name in names(member)? {
        let path = member.join(&name);
        if let Some(index) = index_of(&name).filter(|index| *index <= mark)
            && !is_vacant(&path)
        {
            found.push((index, path));
        }
    }
    found.sort_unstable();
    Ok(found.into_iter().rev().map(|(_, path)| path).collect())
}

/// Returns the path of the current checkpoint, given the WAL's snapshot mark `mark` (0 for none); it may not exist yet.
/// `applied` reads a checkpoint's applied index, if it is readable, and is called only when there are several
/// candidates.
///
/// # Errors
/// The directory cannot be read.
pub(crate) fn current(
    member: &Path,
    mark: u64,
    applied: impl Fn(&Path) -> Option<u64>,
) -> Result<PathBuf, Error> {
    let candidates = candidates(member, mark)?;
    let newest = candidates.first();
    let covering = match candidates.len() {
        0 | 1 => None,
        // A snapshot that the log overtook before it was installed is older than the mark.
        _ => candidates.iter().find(|path| {
            let index = applied(path);
            let closed = await_closed(path, CLOSE_TIMEOUT);
            closed.is_ok() && index >= Some(mark)
        }),
    };
    let chosen = covering.or(newest).cloned();
    Ok(chosen.unwrap_or_else(|| member.join(FIRST)))
}

/// Removes every complete or partial checkpoint other than `current` from a member's directory. No transfer may be in
/// progress.
///
/// # Errors
/// Something cannot be removed.
pub(crate) fn remove_others(member: &Path, current: &Path) -> Result<(), Error> {
    for name in names(member)?
        .into_iter()
        .filter(|name| is_checkpoint_name(name))
    {
        let path = member.join(name);
        if path != current {
            remove(member, &path)?;
        }
    }
    Ok(())
}

/// Removes a checkpoint, if it exists. A complete one is renamed first, so that a crash cannot leave a partial one
/// under a valid name.
fn remove(member: &Path, path: &Path) -> Result<(), Error> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    if index_of(&name).is_none() || is_vacant(path) {
        return remove_files(path);
    }
    // Foreign files may keep a name taken.
    let mut removed = path.to_owned();
    let mut name = name.into_owned();
    while removed.symlink_metadata().is_ok() {
        name.insert_str(0, REMOVED);
        removed = member.join(&name);
        remove_files(&removed)?;
    }
    fs::rename(path, &removed).map_err(Error::io("rename", path))?;
    sync(member)?;
    remove_files(&removed)?;
    if removed.exists() {
        files::inventory(&removed)
            .directories
            .iter()
            .try_for_each(|dir| sync(dir))?;
        fs::rename(&removed, path).map_err(Error::io("rename", &removed))?;
    }
    Ok(())
}

/// Whether `dir` is known to hold none of the engine's files.
fn is_vacant(dir: &Path) -> bool {
    files::inventory(dir)
        .checked()
        .is_ok_and(|own| own.files.is_empty())
}

/// Removes the engine's files in `dir`, and the directories that are empty then.
fn remove_files(dir: &Path) -> Result<(), Error> {
    use io::ErrorKind::{DirectoryNotEmpty, NotADirectory, NotFound};
    let done = |path: &Path, result: io::Result<()>| match result {
        Err(error) if matches!(error.kind(), NotFound | DirectoryNotEmpty | NotADirectory) => {
            Ok(())
        }
        other => other.map_err(Error::io("remove", path)),
    };
    let own = files::inventory(dir);
    for file in &own.files {
        done(file, fs::remove_file(file))?;
    }
    for dir in own.directories.iter().rev() {
        done(dir, fs::remove_dir(dir))?;
    }
    Ok(())
}

fn names(directory: &Path) -> Result<Vec<String>, Error> {
    let fail = || Error::io("read", directory);
    let mut names = Vec::new();
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(names),
        other => other.map_err(fail())?,
    };
    for entry in entries {
        // A name that is not UTF-8 is none of ours.
        if let Ok(name) = entry.map_err(fail())?.file_name().into_string() {
            names.push(name);
        }
    }
    names.sort_unstable();
    Ok(names)
}

fn sync_tree(dir: &Path) -> Result<(), Error> {
    let own = files::inventory(dir).checked();
    let own = own.map_err(|conflict| Error::io("sync", &conflict.path)(conflict.cause))?;
    let mut paths = own.files.iter().chain(own.directories.iter().rev());
    paths.try_for_each(|path| sync(path))
}

fn sync(path: &Path) -> Result<(), Error> {
    let synced = File::open(path).and_then(|file| file.sync_all());
    synced.map_err(Error::io("sync", path))
}

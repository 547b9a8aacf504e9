//! Path resolution beneath a directory.
//!
//! A path is walked one component at a time. The kernel never follows a symlink or `..`: symlinks are read and walked
//! like any other path, and `..` returns to the previous descriptor.

#[cfg(test)]
mod tests;

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::Read as _;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use rustix::fs::{self, AtFlags, FileType, Mode, OFlags, ResolveFlags};
use rustix::io::{Errno, Result};

use crate::{Error, HANDLE, procfs};

/// The kernel's limit on symlinks in one lookup.
const LINKS_MAX: usize = 40;
/// The kernel's `PATH_MAX`. A resolution holds a descriptor and a path for each component.
const PATH_MAX: usize = 4096;

/// A directory that no path leads out of.
#[derive(Debug)]
pub struct Root {
    top: Entry,
    /// The canonical path of a volume.
    volume: Option<PathBuf>,
}

/// A resolved path, with an `O_PATH` descriptor. It is never a symlink.
#[derive(Clone, Debug)]
pub struct Entry {
    file: Arc<OwnedFd>,
    path: PathBuf,
    kind: FileType,
}

impl Root {
    /// A root file system, in which paths resolve as after `chroot`: absolute symlinks start at it, and `..` stops at it.
    /// A magic link such as `/proc/1/root` fails with `ELOOP`.
    ///
    /// # Errors
    ///
    /// If it is not a directory.
    pub fn file_system(path: &Path) -> Result<Self> {
        Self::new(path, OFlags::DIRECTORY, None)
    }

    /// A directory of the host, in which symlinks mean what they do on the host. One that leads out fails with `EXDEV`.
    ///
    /// # Errors
    ///
    /// If it does not exist.
    pub fn volume(path: &Path) -> Result<Self> {
        let path = canonical(path)?;
        Self::new(&path, OFlags::empty(), Some(path.clone()))
    }

    /// The root itself.
    #[must_use]
    pub fn top(&self) -> &Entry {
        &self.top
    }

    /// Resolves an existing path.
    ///
    /// # Errors
    ///
    /// As `open`, and as the root's constructor says.
    pub fn find(&self, path: impl AsRef<Path>) -> Result<Entry> {
        self.resolve(path.as_ref(), |_, _, _| Ok(()))
    }

    /// Resolves a path, and creates what is missing: directories with mode 0755 and, unless `is_directory`, an empty file
    /// with mode 0644 at the end. The umask applies.
    ///
    /// # Errors
    ///
    /// As [`Root::find`], and `ENOTDIR` or `EISDIR` if the other kind exists.
    pub fn create(&self, path: impl AsRef<Path>, is_directory: bool) -> Result<Entry> {
        let entry = self.resolve(path.as_ref(), |parent, name, is_last| {
            parent.create(name, is_directory || !is_last).map(drop)
        })?;
        match (is_directory, entry.is_directory()) {
            (true, false) => Err(Errno::NOTDIR),
            (false, true) => Err(Errno::ISDIR),
            _ => Ok(entry),
        }
    }

    /// Resolves a path. Before each component is opened, `prepare` gets its directory, its name, and whether it is the
    /// last one.
    ///
    /// # Errors
    ///
    /// As [`Root::find`], and those of `prepare`.
    pub fn resolve(
        &self,
        path: &Path,
        mut prepare: impl FnMut(&Entry, &OsStr, bool) -> Result<()>,
    ) -> Result<Entry> {
        let mut entered: Vec<Entry> = Vec::new();
        let mut ahead: Vec<OsString> = reversed(path).collect();
        let mut links = 0;
        while let Some(name) = ahead.pop() {
            let parent = entered.last().unwrap_or(&self.top);
            if !parent.is_directory() {
                return Err(Errno::NOTDIR);
            }
            if name == ".." {
                if entered.pop().is_none() && self.volume.is_some() {
                    return Err(Errno::XDEV);
                }
                continue;
            }
            if parent.path.as_os_str().len() + name.len() > PATH_MAX {
                return Err(Errno::NAMETOOLONG);
            }
            prepare(parent, &name, ahead.is_empty())?;
            let child = parent.child(&name)?;
            if child.kind != FileType::Symlink {
                entered.push(child);
                continue;
            }
            links += 1;
            if links > LINKS_MAX {
                return Err(Errno::LOOP);
            }
            let target = self.target(&child)?;
            if target.is_absolute() {
                entered.clear();
            }
            ahead.extend(reversed(&target));
        }
        Ok(entered.pop().unwrap_or_else(|| self.top.clone()))
    }

    /// Opens an entry for reading or writing. This needs no `/proc`.
    ///
    /// # Errors
    ///
    /// As `open`, and `ESTALE` if a file of another type or another device has replaced it.
    pub fn open(&self, entry: &Entry, flags: OFlags) -> Result<OwnedFd> {
        let path = Path::new(".").join(entry.relative_path());
        let flags = flags | OFlags::NOCTTY | OFlags::CLOEXEC;
        let resolve = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS;
        // Without `NONBLOCK`, a FIFO that has replaced it would block.
        let opening = flags | OFlags::NONBLOCK;
        let file = fs::openat2(&self.top, path, opening, Mode::empty(), resolve)?;
        let (before, now) = (fs::fstat(entry)?, fs::fstat(&file)?);
        if FileType::from_raw_mode(now.st_mode) != entry.kind || now.st_rdev != before.st_rdev {
            return Err(Errno::STALE);
        }
        fs::fcntl_setfl(&file, flags)?;
        Ok(file)
    }

    /// Reads a regular file of at most `limit` bytes. A file of procfs, whose size is 0, reads as empty.
    ///
    /// # Errors
    ///
    /// [`Error::NotRegular`], [`Error::TooLarge`], or as [`Root::find`].
    pub fn read(&self, path: impl AsRef<Path>, limit: u64) -> std::result::Result<Vec<u8>, Error> {
        let entry = self.find(path)?;
        if entry.kind != FileType::RegularFile {
            return Err(Error::NotRegular);
        }
        let file = File::from(self.open(&entry, OFlags::RDONLY)?);
        let size = file.metadata()?.len();
        if size > limit {
            return Err(Error::TooLarge(limit));
        }
        let mut bytes = Vec::new();
        file.take(size).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn new(path: &Path, flags: OFlags, volume: Option<PathBuf>) -> Result<Self> {
        let file = fs::open(path, flags | OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?;
        let top = Entry {
            kind: FileType::from_raw_mode(fs::fstat(&file)?.st_mode),
            file: Arc::new(file),
            path: "/".into(),
        };
        Ok(Self { top, volume })
    }

    /// The path at which the resolution goes on after a symlink.
    fn target(&self, link: &Entry) -> Result<PathBuf> {
        if let Some(volume) = &self.volume {
            // Looked up by name, which is safe since the result is walked by descriptor.
            let target = canonical(&volume.join(link.relative_path()))?;
            let inside = target.strip_prefix(volume).map_err(|_| Errno::XDEV)?;
            return Ok(Path::new("/").join(inside));
        }
        let target = fs::readlinkat(link, "", Vec::new())?;
        let target = PathBuf::from(OsString::from_vec(target.into_bytes()));
        // The ordinary symlinks of procfs, such as `self`, are relative.
        match target.is_absolute() && procfs::contains(link)? {
            true => Err(Errno::LOOP),
            false => Ok(target),
        }
    }
}

impl Entry {
    /// Its path without symlinks, with the root as `/`.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// [`Entry::path`] without the first slash.
    #[must_use]
    pub fn relative_path(&self) -> &Path {
        self.path.strip_prefix("/").unwrap_or(&self.path)
    }

    /// Whether it is a directory.
    #[must_use]
    pub fn is_directory(&self) -> bool {
        self.kind == FileType::Directory
    }

    /// Creates `name` in this directory as [`Root::create`] does, unless it exists. Returns whether it did.
    ///
    /// # Errors
    ///
    /// The system call's.
    pub fn create(&self, name: &OsStr, is_directory: bool) -> Result<bool> {
        match fs::statat(self, name, AtFlags::SYMLINK_NOFOLLOW) {
            Err(Errno::NOENT) => {}
            found => return found.map(|_| false),
        }
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let created = match is_directory {
            true => fs::mkdirat(self, name, Mode::from_raw_mode(0o755)),
            false => fs::openat(self, name, flags, Mode::from_raw_mode(0o644)).map(drop),
        };
        match created {
            // Another container shares the volume.
            Err(Errno::EXIST) => Ok(false),
            created => created.map(|()| true),
        }
    }

    fn child(&self, name: &OsStr) -> Result<Self> {
        // With `DIRECTORY` the kernel triggers an automount.
        let (file, kind) = match fs::openat(self, name, HANDLE | OFlags::DIRECTORY, Mode::empty()) {
            Err(Errno::NOTDIR) => {
                let file = fs::openat(self, name, HANDLE, Mode::empty())?;
                let kind = FileType::from_raw_mode(fs::fstat(&file)?.st_mode);
                (file, kind)
            }
            opened => (opened?, FileType::Directory),
        };
        Ok(Self {
            file: Arc::new(file),
            path: self.path.join(name),
            kind,
        })
    }
}

impl AsFd for Entry {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

/// The names and `..`s of a path, last one first.
fn reversed(path: &Path) -> impl Iterator<Item = OsString> {
    let is_step =
        |part: &Component<'_>| matches!(part, Component::Normal(_) | Component::ParentDir);
    let steps = path.components().rev().filter(is_step);
    steps.map(|part| part.as_os_str().to_owned())
}

fn canonical(path: &Path) -> Result<PathBuf> {
    path.canonicalize()
        .map_err(|error| Errno::from_io_error(&error).unwrap_or(Errno::INVAL))
}

//! A layer's directory while it is written. Paths resolve as they would in a chroot at the layer's root.
//!
//! A tree may have lower layers. Directories and symlinks that it lacks are then copied up from them, as overlayfs does
//! on a write.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::Path;

use beneath::{Entry, Root, path_of};
use rustix::fs::{self, AtFlags, FileType, Mode, XattrFlags};
use rustix::io::{Errno, Result};

use super::lower::{LowerLayers, copy};
use crate::rootless::opaque_attribute;

/// A layer's directory, with path resolution that cannot escape it.
pub(super) struct Tree {
    root: Root,
    /// Caches the last parent directory, which consecutive entries usually share.
    last: Option<(Vec<u8>, TreeDir)>,
    /// The parent directories that have no entry of their own.
    implied: BTreeSet<Vec<u8>>,
    /// The path lengths of those created since [`Tree::take_created`].
    created: Vec<usize>,
    below: LowerLayers,
}

/// A directory of the tree.
#[derive(Clone)]
pub(super) struct TreeDir {
    pub(super) directory: Entry,
    /// Its path with symlinks resolved; empty for the root.
    pub(super) path: Vec<u8>,
}

impl TreeDir {
    fn new(directory: Entry) -> Self {
        Self {
            path: directory.relative_path().as_os_str().as_bytes().to_vec(),
            directory,
        }
    }

    /// The path of a child.
    pub(super) fn join(&self, name: &[u8]) -> Vec<u8> {
        if self.path.is_empty() {
            name.to_vec()
        } else {
            [&self.path, b"/".as_slice(), name].concat()
        }
    }

    /// A child's path through `/proc`, for system calls that take no descriptor.
    pub(super) fn through_proc(&self, name: &[u8]) -> Vec<u8> {
        let path = path_of(&self.directory).join(OsStr::from_bytes(name));
        path.into_os_string().into_vec()
    }

    /// The type of a child; `None` if it does not exist.
    pub(super) fn kind(&self, name: &[u8]) -> Result<Option<ExistingFile>> {
        match fs::statat(&self.directory, name, AtFlags::SYMLINK_NOFOLLOW) {
            Ok(stat) => Ok(Some(match FileType::from_raw_mode(stat.st_mode) {
                FileType::Directory => ExistingFile::Directory,
                FileType::CharacterDevice if stat.st_rdev == 0 => ExistingFile::Whiteout,
                _ => ExistingFile::Other,
            })),
            Err(Errno::NOENT) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Marks a directory as opaque, which hides the lower layers' contents.
    pub(super) fn make_opaque(&self, name: &[u8]) -> Result<()> {
        let path = self.through_proc(name);
        fs::setxattr(&path, opaque_attribute(), b"y", XattrFlags::empty())
    }
}

/// The type of an existing file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExistingFile {
    Directory,
    /// An overlayfs whiteout.
    Whiteout,
    Other,
}

impl Tree {
    pub(super) fn open(root: &Path, below: LowerLayers) -> Result<Self> {
        Ok(Self {
            root: Root::file_system(root)?,
            last: None,
            implied: BTreeSet::new(),
            created: Vec::new(),
            below,
        })
    }

    /// The directories that were created as parents and had no entry of their own.
    pub(super) fn into_implied(self) -> BTreeSet<Vec<u8>> {
        self.implied
    }

    /// The path lengths of the implied directories that were created since the last call.
    pub(super) fn take_created(&mut self) -> Vec<usize> {
        std::mem::take(&mut self.created)
    }

    /// Records that the directory at this path has an entry of its own.
    pub(super) fn named(&mut self, path: &[u8]) {
        self.implied.remove(path);
    }

    pub(super) fn root(&self) -> TreeDir {
        TreeDir::new(self.root.top().clone())
    }

    /// Opens a directory, creating it and its parents if needed.
    pub(super) fn directory(&mut self, path: &[u8]) -> Result<TreeDir> {
        if let Some((last, parent_dir)) = &self.last
            && last == path
        {
            return Ok(parent_dir.clone());
        }
        let parent_dir = self.walk(path, true)?;
        self.last = Some((path.to_vec(), parent_dir.clone()));
        Ok(parent_dir)
    }

    /// Opens an existing directory.
    pub(super) fn find(&mut self, path: &[u8]) -> Result<TreeDir> {
        self.walk(path, false)
    }

    fn walk(&mut self, path: &[u8], make: bool) -> Result<TreeDir> {
        let path = Path::new(OsStr::from_bytes(path));
        let entry = self.root.resolve(path, |parent, name, _| {
            if !make {
                return Ok(());
            }
            let (parent_dir, name) = (TreeDir::new(parent.clone()), name.as_bytes());
            let path = parent_dir.join(name);
            let (below, is_whiteout) = match parent_dir.kind(name)? {
                None => (self.below.find(&path)?, false),
                Some(ExistingFile::Whiteout) => (None, true),
                Some(_) => return Ok(()),
            };
            if let Some(below) = below {
                return copy(&below, &parent_dir, name);
            }
            if is_whiteout {
                fs::unlinkat(parent, name, AtFlags::empty())?;
            }
            let mode = Mode::from_raw_mode(0o755);
            fs::mkdirat(parent, name, mode)?;
            fs::chmodat(parent, name, mode, AtFlags::empty())?;
            self.created.push(path.len());
            self.implied.insert(path);
            if is_whiteout {
                parent_dir.make_opaque(name)?;
            }
            Ok(())
        })?;
        match entry.is_directory() {
            true => Ok(TreeDir::new(entry)),
            false => Err(Errno::NOTDIR),
        }
    }

    /// Removes a child recursively.
    pub(super) fn remove(&mut self, parent_dir: &TreeDir, name: &[u8]) -> io::Result<()> {
        self.last = None;
        let path = parent_dir.join(name);
        let below = [&path, b"/".as_slice()].concat();
        self.implied
            .retain(|implied| *implied != path && !implied.starts_with(&below));
        sys::fs::remove_tree(&path_of(&parent_dir.directory).join(OsStr::from_bytes(name)))
    }
}

//! Path resolution confined to a layer's directory, which prevents path traversal and symlink escapes during unpacking.
//!
//! Every path is walked from the root, one component at a time, through directory file descriptors: symlinks resolve as
//! they would in a chroot at the layer's root, and `..` at the root stays at the root.
//!
//! A tree may have lower layers. Directories and symlinks that it lacks are then copied up from them, as overlayfs does
//! on a write.

use std::collections::BTreeSet;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::Path;
use std::rc::Rc;

use rustix::fs::{self, AtFlags, FileType, Mode, OFlags, XattrFlags};
use rustix::io::{Errno, Result};

use super::below::{LowerLayers, copy};
use crate::rootless::opaque_attribute;

/// As many links as the kernel follows in one path.
const LINKS: usize = 40;
/// The kernel's `PATH_MAX`. A walk holds a descriptor and a path for each component.
const MAX_PATH: usize = 4096;
const HANDLE: OFlags = OFlags::PATH.union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// A layer's directory, with path resolution that cannot escape it.
pub(super) struct Tree {
    root: Rc<OwnedFd>,
    /// The last directory that something was put into, as most of what follows goes there as well.
    last: Option<(Vec<u8>, TreeDir)>,
    /// Directories that nobody asked for by name, yet others had to lie in.
    implied: BTreeSet<Vec<u8>>,
    /// The path lengths of those created since [`Tree::take_created`].
    created: Vec<usize>,
    below: LowerLayers,
}

/// A directory of the tree.
#[derive(Clone)]
pub(super) struct TreeDir {
    pub(super) directory: Rc<OwnedFd>,
    /// Its path without links; empty for the root.
    pub(super) path: Vec<u8>,
}

impl TreeDir {
    /// The path of something in here.
    pub(super) fn join(&self, name: &[u8]) -> Vec<u8> {
        if self.path.is_empty() {
            name.to_vec()
        } else {
            [&self.path, b"/".as_slice(), name].concat()
        }
    }

    /// A path for calls that take no handle.
    pub(super) fn through_proc(&self, name: &[u8]) -> Vec<u8> {
        let fd = self.directory.as_raw_fd();
        [format!("/proc/self/fd/{fd}/").as_bytes(), name].concat()
    }

    /// The type of something in here, or none if there is nothing.
    pub(super) fn kind(&self, name: &[u8]) -> Result<Option<Found>> {
        match fs::statat(&self.directory, name, AtFlags::SYMLINK_NOFOLLOW) {
            Ok(stat) => Ok(Some(match FileType::from_raw_mode(stat.st_mode) {
                FileType::Directory => Found::Directory,
                FileType::CharacterDevice if stat.st_rdev == 0 => Found::Whiteout,
                _ => Found::Other,
            })),
            Err(Errno::NOENT) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Says that nothing of the layers below is to be seen in this directory.
    pub(super) fn make_opaque(&self, name: &[u8]) -> Result<()> {
        let path = if name.is_empty() {
            format!("/proc/self/fd/{}", self.directory.as_raw_fd()).into_bytes()
        } else {
            self.through_proc(name)
        };
        fs::setxattr(&path, opaque_attribute(), b"y", XattrFlags::empty())
    }
}

/// What is in the way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Found {
    Directory,
    /// What hides something of the layers below.
    Whiteout,
    Other,
}

impl Tree {
    pub(super) fn open(root: &Path, below: LowerLayers) -> Result<Self> {
        let root = fs::open(root, HANDLE | OFlags::DIRECTORY, Mode::empty())?;
        Ok(Self {
            root: Rc::new(root),
            last: None,
            implied: BTreeSet::new(),
            created: Vec::new(),
            below,
        })
    }

    /// The directories that were made on the way to others and never named.
    pub(super) fn into_implied(self) -> BTreeSet<Vec<u8>> {
        self.implied
    }

    /// The path lengths of the implied directories that were created since the last call.
    pub(super) fn take_created(&mut self) -> Vec<usize> {
        std::mem::take(&mut self.created)
    }

    /// The directory at this path was asked for by name.
    pub(super) fn named(&mut self, path: &[u8]) {
        self.implied.remove(path);
    }

    pub(super) fn root(&self) -> TreeDir {
        TreeDir {
            directory: Rc::clone(&self.root),
            path: Vec::new(),
        }
    }

    /// The directory at this path; what is missing of it is made.
    pub(super) fn directory(&mut self, path: &[u8]) -> Result<TreeDir> {
        if let Some((last, place)) = &self.last
            && last == path
        {
            return Ok(place.clone());
        }
        let place = self.walk(path, true)?;
        self.last = Some((path.to_vec(), place.clone()));
        Ok(place)
    }

    /// The directory at this path, if it is there.
    pub(super) fn find(&mut self, path: &[u8]) -> Result<TreeDir> {
        self.walk(path, false)
    }

    fn walk(&mut self, path: &[u8], make: bool) -> Result<TreeDir> {
        let mut places = vec![self.root()];
        let mut ahead: Vec<Vec<u8>> = components(path);
        let mut links = 0;
        while let Some(name) = ahead.pop() {
            if name == b".." {
                if places.len() > 1 {
                    places.pop();
                }
                continue;
            }
            let place = places.last().expect("the root is never popped");
            if place.path.len() + name.len() >= MAX_PATH {
                return Err(Errno::NAMETOOLONG);
            }
            let found = place.kind(&name)?;
            if make && matches!(found, None | Some(Found::Whiteout)) {
                let path = place.join(&name);
                let below = match found {
                    None => self.below.find(&path)?,
                    _ => None,
                };
                if found.is_some() {
                    fs::unlinkat(&place.directory, &name, AtFlags::empty())?;
                }
                match below {
                    Some(below) => copy(&below, place, &name)?,
                    None => {
                        let mode = Mode::from_raw_mode(0o755);
                        fs::mkdirat(&place.directory, &name, mode)?;
                        fs::chmodat(&place.directory, &name, mode, AtFlags::empty())?;
                        self.created.push(path.len());
                        self.implied.insert(path);
                    }
                }
                if found.is_some() {
                    place.make_opaque(&name)?;
                }
            }
            let directory = fs::openat(&place.directory, &name, HANDLE, Mode::empty())?;
            match FileType::from_raw_mode(fs::fstat(&directory)?.st_mode) {
                FileType::Directory => {
                    let path = place.join(&name);
                    places.push(TreeDir {
                        directory: Rc::new(directory),
                        path,
                    });
                }
                FileType::Symlink => {
                    links += 1;
                    if links > LINKS {
                        return Err(Errno::LOOP);
                    }
                    let target = fs::readlinkat(&place.directory, &name, Vec::new())?;
                    if target.as_bytes().starts_with(b"/") {
                        places.truncate(1);
                    }
                    ahead.append(&mut components(target.as_bytes()));
                }
                _ => return Err(Errno::NOTDIR),
            }
        }
        Ok(places.pop().expect("the root is never popped"))
    }

    /// Removes what is there, with all below it.
    pub(super) fn remove(&mut self, place: &TreeDir, name: &[u8]) -> Result<()> {
        self.last = None;
        let path = place.join(name);
        let below = [&path, b"/".as_slice()].concat();
        self.implied
            .retain(|implied| *implied != path && !implied.starts_with(&below));
        remove(&place.directory, name)
    }
}

/// The components of a path, last one first.
fn components(path: &[u8]) -> Vec<Vec<u8>> {
    path.split(|byte| *byte == b'/')
        .rev()
        .filter(|name| !name.is_empty() && *name != b".")
        .map(<[u8]>::to_vec)
        .collect()
}

/// Deep trees would exhaust the stack, so what is left to do is a list.
fn remove(directory: &OwnedFd, name: &[u8]) -> Result<()> {
    match fs::unlinkat(directory, name, AtFlags::empty()) {
        Err(Errno::ISDIR) => {}
        other => return other,
    }
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let mut open = vec![(
        fs::openat(directory, name, flags, Mode::empty())?,
        name.to_vec(),
    )];
    while let Some((current, _)) = open.last() {
        let mut inner = None;
        for entry in fs::Dir::read_from(current)? {
            let entry = entry?;
            let name = entry.file_name().to_bytes();
            if name == b"." || name == b".." {
                continue;
            }
            match fs::unlinkat(current, name, AtFlags::empty()) {
                Ok(()) => {}
                Err(Errno::ISDIR) => {
                    let directory = fs::openat(current, name, flags, Mode::empty())?;
                    inner = Some((directory, name.to_vec()));
                    break;
                }
                Err(error) => return Err(error),
            }
        }
        if let Some(inner) = inner {
            open.push(inner);
            continue;
        }
        let (_, name) = open.pop().expect("it was the last one");
        let parent = open.last().map_or(directory, |(parent, _)| parent);
        fs::unlinkat(parent, &name, AtFlags::REMOVEDIR)?;
    }
    Ok(())
}

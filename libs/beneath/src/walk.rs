//! A depth-first walk by descriptors, which neither a swapped symlink nor a path longer than `PATH_MAX` misleads.

#[cfg(test)]
mod tests;

use std::ffi::{CStr, CString};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::fs::{self, AtFlags, Dir, FileType, Mode, OFlags, Stat};
use rustix::io::Errno;

use crate::{Error, HANDLE};

/// A walk holds one descriptor for each level.
const DEPTH_MAX: usize = 1024;
const LISTING: OFlags = OFlags::DIRECTORY
    .union(OFlags::NOFOLLOW)
    .union(OFlags::CLOEXEC);

/// A file that a walk has reached.
#[derive(Debug)]
#[non_exhaustive]
pub struct Node<'a> {
    /// Its name in its directory; `.` for the top.
    pub name: &'a CStr,
    /// Its state when it was reached.
    pub stat: &'a Stat,
    /// 0 for the top.
    pub depth: usize,
    place: Place<'a>,
}

#[derive(Debug)]
enum Place<'a> {
    Opened(BorrowedFd<'a>),
    In(BorrowedFd<'a>),
}

/// A step of a walk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visit {
    /// A directory, before its entries.
    Enter,
    /// A directory, after its entries.
    Leave,
    /// Anything else, also a symlink.
    File,
}

struct Level {
    entries: Dir,
    name: CString,
    stat: Stat,
}

impl Node<'_> {
    /// A descriptor of it, which may be an `O_PATH` one. Another file may have replaced it since [`Node::stat`].
    ///
    /// # Errors
    ///
    /// If it is gone.
    pub fn open(&self) -> rustix::io::Result<OwnedFd> {
        match self.place {
            Place::Opened(file) => rustix::io::fcntl_dupfd_cloexec(file, 0),
            Place::In(parent) => fs::openat(parent, self.name, HANDLE, Mode::empty()),
        }
    }
}

/// Visits `top` and everything below it, without following symlinks. What vanishes meanwhile is skipped. If `visit`
/// returns `false` for [`Visit::Enter`], the walk leaves out that directory's entries and its [`Visit::Leave`].
///
/// # Errors
///
/// [`Error::TooDeep`] beyond 1024 levels, those of `visit`, and if a directory cannot be read.
pub fn walk(
    top: impl AsFd,
    mut visit: impl FnMut(Visit, &Node<'_>) -> Result<bool, Error>,
) -> Result<(), Error> {
    let stat = fs::fstat(&top)?;
    let mut levels = Vec::new();
    let first = node(c".", &stat, 0, Place::Opened(top.as_fd()));
    levels.extend(reach(top.as_fd(), &first, &mut visit)?);
    while let Some(depth) = levels.len().checked_sub(1) {
        let level = &mut levels[depth];
        let entry = match level.entries.next() {
            None | Some(Err(Errno::NOENT)) => {
                let place = Place::Opened(level.entries.fd()?);
                visit(Visit::Leave, &node(&level.name, &level.stat, depth, place))?;
                levels.pop();
                continue;
            }
            Some(entry) => entry?,
        };
        let (parent, name) = (level.entries.fd()?, entry.file_name());
        if [c".", c".."].contains(&name) {
            continue;
        }
        let stat = match fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW) {
            Err(Errno::NOENT) => continue,
            stat => stat?,
        };
        let child = node(name, &stat, depth + 1, Place::In(parent));
        let below = reach(parent, &child, &mut visit)?;
        levels.extend(below);
    }
    Ok(())
}

/// Visits a node, and returns the level to descend into, if there is one.
fn reach(
    parent: BorrowedFd<'_>,
    found: &Node<'_>,
    visit: &mut impl FnMut(Visit, &Node<'_>) -> Result<bool, Error>,
) -> Result<Option<Level>, Error> {
    if FileType::from_raw_mode(found.stat.st_mode) != FileType::Directory {
        return visit(Visit::File, found).map(|_| None);
    }
    if found.depth == DEPTH_MAX {
        return Err(Error::TooDeep(DEPTH_MAX));
    }
    let directory = match fs::openat(parent, found.name, LISTING, Mode::empty()) {
        // It was removed or replaced meanwhile.
        Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => return Ok(None),
        opened => opened?,
    };
    let (stat, place) = (fs::fstat(&directory)?, Place::Opened(directory.as_fd()));
    if !visit(Visit::Enter, &node(found.name, &stat, found.depth, place))? {
        return Ok(None);
    }
    Ok(Some(Level {
        entries: Dir::new(directory)?,
        name: found.name.to_owned(),
        stat,
    }))
}

fn node<'a>(name: &'a CStr, stat: &'a Stat, depth: usize, place: Place<'a>) -> Node<'a> {
    Node {
        name,
        stat,
        depth,
        place,
    }
}

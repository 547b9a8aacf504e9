//! Creates and opens paths in the container's root, after `pivot_root`.
//!
//! Init has all capabilities, so it must not follow a magic link such as `/proc/1/root` or `/proc/self/fd/3`, which
//! leads out of the root.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Component, Path, PathBuf};

use rustix::fs::{CWD, Mode, OFlags, ResolveFlags};

/// The kernel's limit on symlinks in one lookup.
const LINKS_MAX: u32 = 40;

/// Creates an empty directory or file with its parents, unless it exists, and returns its path without symlinks. If a
/// symlink on the way dangles, its target is created.
pub(super) fn create(path: &Path, is_directory: bool) -> io::Result<PathBuf> {
    let mut resolved = PathBuf::from("/");
    resolve(&mut resolved, path, &mut 0)?;
    let mut directories = fs::DirBuilder::new();
    directories.recursive(true).mode(0o755);
    if is_directory {
        directories.create(&resolved)?;
    } else if !fs::exists(&resolved)? {
        directories.create(resolved.parent().unwrap_or(&resolved))?;
        let mut options = fs::File::options();
        options.write(true).create(true).mode(0o644);
        options.open(&resolved)?;
    }
    Ok(resolved)
}

/// Opens a path that has no magic link in it.
pub(super) fn open(path: &str, flags: OFlags) -> io::Result<OwnedFd> {
    let (flags, resolve) = (flags | OFlags::CLOEXEC, ResolveFlags::NO_MAGICLINKS);
    Ok(rustix::fs::openat2(
        CWD,
        path,
        flags,
        Mode::empty(),
        resolve,
    )?)
}

/// Reads a regular file whose path has no magic link in it.
pub(super) fn read(path: &str) -> io::Result<String> {
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOCTTY;
    let file = fs::File::from(open(path, flags)?);
    if !file.metadata()?.is_file() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    io::read_to_string(file)
}

/// Appends `path` to `resolved`, following symlinks by their text. Missing components are kept.
fn resolve(resolved: &mut PathBuf, path: &Path, links: &mut u32) -> io::Result<()> {
    for component in path.components() {
        match component {
            Component::RootDir => resolved.push("/"),
            Component::ParentDir => {
                resolved.pop();
            }
            Component::CurDir | Component::Prefix(_) => {}
            Component::Normal(name) => match fs::read_link(resolved.join(name)) {
                Ok(_) if *links == LINKS_MAX => {
                    return Err(io::Error::from_raw_os_error(libc::ELOOP));
                }
                Ok(target) => {
                    *links += 1;
                    resolve(resolved, &target, links)?;
                }
                Err(_) => resolved.push(name),
            },
        }
    }
    Ok(())
}

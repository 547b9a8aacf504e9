//! Opens a `subPath` in a volume that running containers can change.

#[cfg(test)]
mod tests;

use std::path::Path;

use beneath::{Entry, Root};
use rustix::fs::{Mode, OFlags};
use rustix::io::Result;

/// Missing directories are created with the volume's mode. A symlink that leaves the volume fails with `EXDEV`.
pub(super) fn open_or_create(volume: &Path, sub_path: &Path) -> Result<Entry> {
    let root = Root::volume(volume)?;
    let mode = Mode::from_raw_mode(rustix::fs::fstat(root.top())?.st_mode);
    root.resolve(sub_path, |parent, name, _| {
        if parent.create(name, true)? {
            let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
            let created = rustix::fs::openat(parent, name, flags, Mode::empty())?;
            rustix::fs::fchmod(created, mode)?;
        }
        Ok(())
    })
}

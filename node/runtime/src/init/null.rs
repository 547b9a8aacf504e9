//! Keeps the host's `/dev/null` out of containers. Given its descriptor as a standard stream, a
//! container could change the host's node by `chmod /dev/stdin`.

use std::io;
use std::os::fd::OwnedFd;

use beneath::{Entry, Root};
use rustix::fs::{FileType, Mode, OFlags, Stat, makedev};
use rustix::mount::MountAttrFlags;

use super::{devices, rootfs};

const FLAGS: OFlags = OFlags::RDWR.union(OFlags::CLOEXEC).union(OFlags::NOCTTY);

/// Replaces each stream that is the null device with one that belongs to the container.
pub(super) fn reopen(root: &Root, streams: &mut [OwnedFd]) -> io::Result<()> {
    for stream in streams {
        if is_null(&rustix::fs::fstat(&*stream)?) {
            let own = find(root).and_then(|null| root.open(&null, FLAGS).ok());
            *stream = own.map_or_else(private, Ok)?;
        }
    }
    Ok(())
}

/// The container's `/dev/null`, unless it is missing or is something else.
pub(super) fn find(root: &Root) -> Option<Entry> {
    let null = root.find("/dev/null").ok()?;
    is_null(&rustix::fs::fstat(&null).ok()?).then_some(null)
}

fn is_null(stat: &Stat) -> bool {
    devices::is_character_device(stat, makedev(1, 3))
}

/// A null device on a tmpfs that is mounted nowhere.
fn private() -> io::Result<OwnedFd> {
    let root = rootfs::new_file_system("tmpfs", "", MountAttrFlags::empty())?;
    let (kind, mode) = (FileType::CharacterDevice, Mode::from_raw_mode(0o666));
    rustix::fs::mknodat(&root, "null", kind, mode, makedev(1, 3))?;
    Ok(rustix::fs::openat(&root, "null", FLAGS, Mode::empty())?)
}

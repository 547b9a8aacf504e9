//! Keeps the host's `/dev/null` out of containers. Given its descriptor as a standard stream, a
//! container could change the host's node by `chmod /dev/stdin`.

use std::io;
use std::os::fd::{AsFd, OwnedFd};

use rustix::fs::{FileType, Mode, OFlags, Stat, makedev};
use rustix::mount::{FsMountFlags, FsOpenFlags, MountAttrFlags};

const FLAGS: OFlags = OFlags::RDWR.union(OFlags::CLOEXEC).union(OFlags::NOCTTY);

/// Replaces each stream that is the null device with one that belongs to the container.
pub(super) fn reopen(streams: &mut [OwnedFd]) -> io::Result<()> {
    for stream in streams {
        if is_null(&rustix::fs::fstat(&*stream)?) {
            *stream = own().map_or_else(private, Ok)?;
        }
    }
    Ok(())
}

fn is_null(stat: &Stat) -> bool {
    FileType::from_raw_mode(stat.st_mode) == FileType::CharacterDevice
        && stat.st_rdev == makedev(1, 3)
}

/// The container's `/dev/null`, unless the container has removed or replaced it.
fn own() -> Option<OwnedFd> {
    rustix::fs::lstat("/dev/null").ok().filter(is_null)?;
    let null = rustix::fs::open("/dev/null", FLAGS | OFlags::NOFOLLOW, Mode::empty()).ok()?;
    rustix::fs::fstat(&null).ok().filter(is_null)?;
    Some(null)
}

/// A null device on a tmpfs that is mounted nowhere.
fn private() -> io::Result<OwnedFd> {
    let tmpfs = rustix::mount::fsopen("tmpfs", FsOpenFlags::FSOPEN_CLOEXEC)?;
    rustix::mount::fsconfig_create(&tmpfs)?;
    let flags = FsMountFlags::FSMOUNT_CLOEXEC;
    let root = rustix::mount::fsmount(tmpfs.as_fd(), flags, MountAttrFlags::empty())?;
    let (kind, mode) = (FileType::CharacterDevice, Mode::from_raw_mode(0o666));
    rustix::fs::mknodat(&root, "null", kind, mode, makedev(1, 3))?;
    Ok(rustix::fs::openat(&root, "null", FLAGS, Mode::empty())?)
}

//! Creates the device nodes in a container's `/dev`, and the standard symlinks next to them.

use std::io;
use std::path::Path;

use beneath::Root;
use rustix::fs::{self, AtFlags, Dev, FileType, Gid, Mode, OFlags, Stat, Uid, makedev};
use rustix::io::Errno;

use super::{Failure, explain};
use crate::spec::{Device, Source, Spec};

const LINKS: [(&str, &str); 5] = [
    ("fd", "/proc/self/fd"),
    ("stdin", "/proc/self/fd/0"),
    ("stdout", "/proc/self/fd/1"),
    ("stderr", "/proc/self/fd/2"),
    ("ptmx", "pts/ptmx"),
];

/// Creates the device nodes, unless the container mounts the host's `/dev`.
pub(super) fn make(root: &Root, spec: &Spec) -> Result<(), Failure> {
    let mounted = |mount: &crate::spec::Mount| {
        mount.target == "/dev" && matches!(mount.source, Source::Host { .. })
    };
    if spec.mounts.iter().any(mounted) {
        return Ok(());
    }
    for device in &spec.devices {
        make_one(root, device).map_err(|error| explain("create device", &device.path, error))?;
    }
    let dev = root.find("/dev");
    let dev = dev.map_err(|error| explain("open", "/dev", error.into()))?;
    for (link, target) in LINKS {
        match fs::symlinkat(target, &dev, link) {
            Ok(()) | Err(Errno::EXIST) => {}
            Err(error) => return Err(explain("link", format!("/dev/{link}"), error.into())),
        }
    }
    Ok(())
}

/// Whether a file is the character device with this number.
pub(super) fn is_character_device(stat: &Stat, number: Dev) -> bool {
    FileType::from_raw_mode(stat.st_mode) == FileType::CharacterDevice && stat.st_rdev == number
}

fn make_one(root: &Root, device: &Device) -> io::Result<()> {
    let path = Path::new(&device.path);
    let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
        return Err(Errno::INVAL.into());
    };
    let parent = root.create(parent, true)?;
    let kind = FileType::from_raw_mode(device.mode);
    let number = makedev(device.major, device.minor);
    match fs::mknodat(
        &parent,
        name,
        kind,
        Mode::from_raw_mode(device.mode),
        number,
    ) {
        Err(Errno::EXIST) => return Ok(()),
        result => result?,
    }
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let node = fs::openat(&parent, name, flags, Mode::empty())?;
    let found = fs::fstat(&node)?;
    if FileType::from_raw_mode(found.st_mode) != kind || found.st_rdev != number {
        return Err(io::Error::other("another file has replaced it"));
    }
    // In a user namespace these stay the host's IDs: its root must not own the nodes of the host's disks.
    let (uid, gid) = (Uid::from_raw(device.uid), Gid::from_raw(device.gid));
    Ok(fs::chownat(
        node,
        "",
        Some(uid),
        Some(gid),
        AtFlags::EMPTY_PATH,
    )?)
}

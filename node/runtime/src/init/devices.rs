//! Creates the device nodes in a container's `/dev`, and the standard symlinks next to them.

use std::io;
use std::os::unix::fs::symlink;
use std::path::Path;

use rustix::fs::{CWD, FileType, Gid, Mode, Uid, makedev, mknodat};

use super::{Failure, explain};
use crate::spec::{Device, Source, Spec};

const LINKS: [(&str, &str); 5] = [
    ("/dev/fd", "/proc/self/fd"),
    ("/dev/stdin", "/proc/self/fd/0"),
    ("/dev/stdout", "/proc/self/fd/1"),
    ("/dev/stderr", "/proc/self/fd/2"),
    ("/dev/ptmx", "pts/ptmx"),
];

/// Makes them, unless the container has the host's own `/dev`.
pub(super) fn make(spec: &Spec) -> Result<(), Failure> {
    let mounted = |mount: &crate::spec::Mount| {
        mount.target == "/dev" && matches!(mount.source, Source::Host { .. })
    };
    if spec.mounts.iter().any(mounted) {
        return Ok(());
    }
    for device in &spec.devices {
        make_one(device).map_err(|error| explain("create device", &device.path, error))?;
    }
    for (link, target) in LINKS {
        match symlink(target, link) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                return Err(explain("link", link, error));
            }
            _ => {}
        }
    }
    Ok(())
}

fn make_one(device: &Device) -> io::Result<()> {
    let path = Path::new(&device.path);
    if let Some(parent) = path.parent() {
        super::path::create(parent, true)?;
    }
    let (kind, mode) = (
        FileType::from_raw_mode(device.mode),
        Mode::from_raw_mode(device.mode),
    );
    match mknodat(CWD, path, kind, mode, makedev(device.major, device.minor)) {
        Err(rustix::io::Errno::EXIST) => return Ok(()),
        result => result?,
    }
    // In a user namespace these stay the host's IDs: its root must not own the nodes of the host's disks.
    let (uid, gid) = (Uid::from_raw(device.uid), Gid::from_raw(device.gid));
    Ok(rustix::fs::chown(path, Some(uid), Some(gid))?)
}

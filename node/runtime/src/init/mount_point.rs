//! Validates a container's mount points. Masks and read-only paths are given by name, so they protect procfs and sysfs
//! only at their standard paths. The rules and their messages are runc's.

use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use beneath::{Entry, Root};
use rustix::fs::FileType;

const PROC: &str = "/proc";

/// The allowed mount points in `/proc`: the files that lxcfs emulates, and two that CRIU and FIPS setups replace.
const REPLACEABLE: [&str; 10] = [
    "cpuinfo",
    "diskstats",
    "loadavg",
    "meminfo",
    "slabinfo",
    "stat",
    "swaps",
    "sys/crypto/fips_enabled",
    "sys/kernel/ns_last_pid",
    "uptime",
];

/// Why a path cannot be a mount point.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("filesystem {0:?} must be mounted on ordinary directory")]
    NotPlain(&'static str),
    #[error("\"/proc\" cannot be mounted because it is not of type proc")]
    NotProc,
    #[error("{0:?} cannot be mounted because it is inside /proc")]
    InsideProc(PathBuf),
}

/// Creates the mount point of procfs or sysfs, which must not be a symlink.
pub(super) fn plain(root: &Root, target: &str, fs_type: &'static str) -> io::Result<Entry> {
    match root.create(target, true) {
        Ok(point) if point.path() == Path::new(target) => Ok(point),
        Ok(_) | Err(rustix::io::Errno::NOTDIR) => Err(io::Error::other(Refusal::NotPlain(fs_type))),
        Err(error) => Err(error.into()),
    }
}

/// Creates the mount point of a detached tree. If a symlink on the way dangles, its target is created.
pub(super) fn create(root: &Root, target: &Path, tree: &OwnedFd) -> io::Result<Entry> {
    let kind = FileType::from_raw_mode(rustix::fs::fstat(tree)?.st_mode);
    let point = root.create(target, kind == FileType::Directory);
    let path = point.as_ref().map_or(target, Entry::path);
    let violation = match path.strip_prefix(PROC).map(Path::to_str) {
        Err(_) => None,
        Ok(Some("")) => (!beneath::procfs::contains(tree)?).then_some(Refusal::NotProc),
        Ok(Some(name)) if REPLACEABLE.contains(&name) => None,
        Ok(_) => Some(Refusal::InsideProc(path.to_owned())),
    };
    match violation {
        Some(violation) => Err(io::Error::other(violation)),
        None => Ok(point?),
    }
}

//! This binary in a form that containers cannot change. A container's program can be `/proc/self/exe`, and would
//! otherwise get a descriptor of the host's file.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use beneath::path_of;
use rustix::fs::{MemfdFlags, Mode, OFlags, SealFlags};
use rustix::mount::{FsMountFlags, FsOpenFlags, MountAttrFlags, MountFlags, UnmountFlags};

use super::rootfs;

const RUNNING: &str = "/proc/self/exe";

/// The source of sealed binaries.
#[derive(Debug)]
pub(crate) struct Program {
    /// Without one, as after an upgrade has replaced the file, each start makes a copy.
    mounted: Option<Sealed>,
}

/// A path to execute, and the descriptors that keep it valid.
#[derive(Debug)]
pub(crate) struct Sealed {
    pub(crate) path: PathBuf,
    _held: Vec<OwnedFd>,
}

impl Program {
    /// Puts the binary behind a read-only mount, if it can. The mount namespace must be the caller's own, and `state` a
    /// directory.
    pub(crate) fn new(state: &Path) -> Self {
        let mount = |file: PathBuf| overlay(&file, state).or_else(|_| bind(&file));
        Self {
            mounted: fs::read_link(RUNNING).and_then(mount).ok(),
        }
    }

    /// The binary for one start.
    pub(crate) fn sealed(&self) -> io::Result<Sealed> {
        match &self.mounted {
            Some(mounted) => Ok(Sealed {
                path: mounted.path.clone(),
                _held: Vec::new(),
            }),
            None => copy().map_err(|error| {
                io::Error::other(format!("failed to seal the runtime's binary: {error}"))
            }),
        }
    }
}

/// An overlay without a writable layer, which nothing can make writable. The kernel refuses it if one directory holds
/// the other, or overlays are stacked too deep.
fn overlay(file: &Path, state: &Path) -> io::Result<Sealed> {
    let (Some(directory), Some(name)) = (file.parent(), file.file_name()) else {
        return Err(io::ErrorKind::NotFound.into());
    };
    // Such an overlay needs two layers.
    let layers = [pin(directory)?, pin(state)?];
    let [first, second] = layers.each_ref().map(path_of);
    let lower = format!("{}:{}", first.display(), second.display());
    let overlay = rustix::mount::fsopen("overlay", FsOpenFlags::FSOPEN_CLOEXEC)?;
    rustix::mount::fsconfig_set_string(&overlay, "lowerdir", lower)?;
    rustix::mount::fsconfig_create(&overlay)?;
    let attributes = MountAttrFlags::MOUNT_ATTR_RDONLY | MountAttrFlags::MOUNT_ATTR_NOSUID;
    let mount = rustix::mount::fsmount(&overlay, FsMountFlags::FSMOUNT_CLOEXEC, attributes)?;
    let path = path_of(&mount).join(name);
    // The open file keeps the name bound to this version when the binary is replaced on the host.
    let pinned = pin(&path)?;
    checked(path, vec![mount, pinned])
}

/// A read-only bind mount. Once it is detached, its flags cannot be changed.
fn bind(file: &Path) -> io::Result<Sealed> {
    let mount = rootfs::clone_tree(pin(file)?)?;
    let flags = rustix::mount::MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH;
    rustix::mount::move_mount(&mount, "", rustix::fs::CWD, file, flags)?;
    let path = path_of(&mount);
    let restricted = rootfs::restrict(&path, MountFlags::RDONLY | MountFlags::NOSUID);
    rustix::mount::unmount(&path, UnmountFlags::DETACH)?;
    restricted.and_then(|()| checked(path, vec![mount]))
}

/// An immutable copy in memory, which is freed when init executes the container's program.
fn copy() -> io::Result<Sealed> {
    let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
    // `vm.memfd_noexec` requires `EXEC`, which kernels before 6.3 reject.
    let memory = rustix::fs::memfd_create("pintle", flags | MemfdFlags::EXEC)
        .or_else(|_| rustix::fs::memfd_create("pintle", flags))?;
    let mut memory = File::from(memory);
    io::copy(&mut File::open(RUNNING)?, &mut memory)?;
    let seals = SealFlags::WRITE | SealFlags::GROW | SealFlags::SHRINK | SealFlags::SEAL;
    rustix::fs::fcntl_add_seals(&memory, seals)?;
    Ok(Sealed {
        path: path_of(&memory),
        _held: vec![memory.into()],
    })
}

fn pin(path: &Path) -> io::Result<OwnedFd> {
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    Ok(rustix::fs::open(path, flags, Mode::empty())?)
}

/// Fails if `path` is another file than the running one. An overlay has inode numbers of its own, and does not show a
/// binary that is itself a bind mount.
fn checked(path: PathBuf, held: Vec<OwnedFd>) -> io::Result<Sealed> {
    let version = |file: Metadata| (file.len(), file.mtime(), file.mtime_nsec());
    match version(fs::metadata(&path)?) == version(fs::metadata(RUNNING)?) {
        true => Ok(Sealed { path, _held: held }),
        false => Err(io::ErrorKind::NotFound.into()),
    }
}

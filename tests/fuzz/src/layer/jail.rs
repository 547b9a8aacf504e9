//! Confinement of the layer target, which writes files from arbitrary input as root.
//!
//! ```text
//! /          the working directory, with the corpus and the findings
//! /scratch   a small tmpfs, on which devices and setuid bits have no effect
//! /proc      read-only, with this process alone; the unpacker needs /proc/self/fd
//! ```

use std::{env, fs, io};

use rustix::mount::{MountFlags, MountPropagationFlags, mount, mount_change};
use rustix::process::{chroot, getpid};
use rustix::thread::UnshareFlags;

/// Makes the working directory the root. The mounts end with the process.
pub(super) fn enter() -> io::Result<()> {
    // In any other PID namespace, /proc/1/root would lead out.
    if !getpid().is_init() {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    sys::process::unshare(UnshareFlags::NEWNS)?;
    mount_change(
        "/",
        MountPropagationFlags::PRIVATE | MountPropagationFlags::REC,
    )?;
    let inert = MountFlags::NODEV | MountFlags::NOSUID | MountFlags::NOEXEC;
    fs::create_dir_all("scratch")?;
    mount("tmpfs", "scratch", "tmpfs", inert, c"size=256m")?;
    fs::create_dir_all("proc")?;
    mount(
        "proc",
        "proc",
        "proc",
        inert | MountFlags::RDONLY,
        c"subset=pid",
    )?;
    chroot(".")?;
    env::set_current_dir("/")
}

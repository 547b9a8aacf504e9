//! Process 1 of a PID namespace that a pod's containers share, the equivalent of the pause container. It only reaps.
//!
//! A container with `CAP_SYS_PTRACE` can follow its links in `/proc` and run code in it. So before any container
//! starts, it has an empty read-only root, no file of the host open, no capabilities, and a seccomp filter, and has
//! executed the [pause program](crate::pause_program).

use std::io::{self, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use rustix::fs::{Mode, OFlags};
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::mount::{MountAttrFlags, MountFlags, MountPropagationFlags, mount, mount_change};
use rustix::process::{DumpableBehavior, Signal};
use rustix::thread::UnshareFlags;

use super::{Failure, explain, process, root, rootfs};
use crate::message::Done;
use crate::spec::{Identity, Process};

/// Its UID and GID, as in the pause image of Kubernetes.
const USER: u32 = 65_535;

/// The system calls for allocating, reporting to the shim, `exec` and the pause program.
const SYSTEM_CALLS: &str = "brk chdir execve exit exit_group futex madvise mmap munmap pause ppoll
    restart_syscall rt_sigaction rt_sigprocmask rt_sigreturn sendmsg write";

/// Confines this process, reports the result to the shim on stdin, and executes the pause program.
pub(crate) fn run() -> io::Result<()> {
    let directory = program_directory()?;
    let confined = confine(&directory);
    ipc::send(io::stdin(), &confined, &[])?;
    confined.map_err(io::Error::other)?;
    let error = Command::new("./pause").env_clear().exec();
    let failed = Done::Err(explain("execute", "the pause program", error));
    ipc::send(io::stdin(), &failed, &[])
}

/// A tmpfs that is mounted nowhere, with the pause program.
fn program_directory() -> io::Result<OwnedFd> {
    let attributes = MountAttrFlags::MOUNT_ATTR_NOSUID | MountAttrFlags::MOUNT_ATTR_NODEV;
    let directory = rootfs::new_file_system("tmpfs", "size=4k,mode=555", attributes)?;
    let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::CLOEXEC;
    // A process that cannot read its program is not dumpable.
    let file = rustix::fs::openat(&directory, "pause", flags, Mode::from_raw_mode(0o111))?;
    std::fs::File::from(file).write_all(&crate::pause_program::executable()?)?;
    Ok(directory)
}

fn confine(directory: &OwnedFd) -> Result<(), Failure> {
    enter_empty_root()?;
    let identity = Identity {
        uid: USER,
        gid: USER,
        ..Identity::default()
    };
    let unprivileged = Process {
        no_new_privileges: true,
        ..Process::default()
    };
    process::become_user(&identity, &unprivileged)?;
    let filter = crate::seccomp::allow_only(SYSTEM_CALLS).map_err(|error| error.to_string())?;
    let restrict = || -> io::Result<()> {
        rustix::process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
        // After the change of IDs, which clears it.
        rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
        rustix::process::fchdir(directory)?;
        // The shim's socket, the host's `/dev/null` and the shim's log.
        fcntl_setfd(io::stdin(), FdFlags::CLOEXEC)?;
        fcntl_setfd(io::stdout(), FdFlags::CLOEXEC)?;
        fcntl_setfd(io::stderr(), FdFlags::CLOEXEC)?;
        sys::seccomp::load(&filter)
    };
    restrict().map_err(|error| explain("confine", "the pod's process 1", error))
}

fn enter_empty_root() -> Result<(), Failure> {
    // Any directory will do as the mount point, and every host has this one.
    let point = Path::new("/proc");
    let mount_empty = || -> io::Result<()> {
        sys::process::unshare(UnshareFlags::NEWNS)?;
        let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
        mount_change("/", private)?;
        let flags =
            MountFlags::RDONLY | MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
        Ok(mount("tmpfs", point, "tmpfs", flags, c"mode=555,size=4k")?)
    };
    mount_empty().map_err(|error| explain("mount", "an empty root", error))?;
    root::pivot(point)
}

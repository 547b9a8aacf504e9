//! Process 1 of a PID namespace that a pod's containers share, the equivalent of the pause container. It only reaps.
//!
//! A container with `CAP_SYS_PTRACE` can follow its links in `/proc` and run code in it. So before any container
//! starts, it has an empty read-only root, no file of the host open, no capabilities, and a seccomp filter.

use std::io;
use std::path::Path;

use rustix::mount::{MountFlags, MountPropagationFlags, mount, mount_change};
use rustix::process::{DumpableBehavior, Signal, WaitOptions};
use rustix::thread::UnshareFlags;

use super::{Failure, explain, process, root};
use crate::spec::{Identity, Process};
use crate::wire;

/// Its UID and GID, as in the pause image of Kubernetes.
const USER: u32 = 65_535;

/// What waiting for signals, reaping, allocating and the one message to the shim need.
const SYSTEM_CALLS: &str =
    "brk exit exit_group futex madvise mmap munmap read recvfrom restart_syscall
    rt_sigaction rt_sigprocmask rt_sigreturn sendmsg sendto wait4 write";

/// Confines this process, reports the result to the shim on stdin, and reaps until it is killed.
pub(crate) fn run() -> io::Result<()> {
    let mut signals = signal_hook::iterator::Signals::new([signal_hook::consts::SIGCHLD])?;
    let confined = confine();
    wire::send(io::stdin(), &confined, &[])?;
    confined.map_err(io::Error::other)?;
    for _ in signals.forever() {
        while let Ok(Some(_)) = rustix::process::wait(WaitOptions::NOHANG) {}
    }
    Ok(())
}

fn confine() -> Result<(), Failure> {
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
    let filter = crate::seccomp::allow_only(SYSTEM_CALLS)?;
    let restrict = || -> io::Result<()> {
        rustix::process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
        // After the change of IDs, which clears it.
        rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
        // These are the host's `/dev/null` and the shim's log. The socket leads nowhere once the shim has closed it.
        rustix::stdio::dup2_stdout(io::stdin())?;
        rustix::stdio::dup2_stderr(io::stdin())?;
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

//! Creates the namespaces of a rootless node, or enters those of the one that runs.

use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use anyhow::Context;
use rustix::fs::AtFlags;
use rustix::process::{
    Pid, Signal, WaitOptions, getpid, set_parent_process_death_signal, setsid, waitpid,
};
use rustix::thread::{UnshareFlags, move_into_link_name_space};

use super::ids::Maps;
use super::mounts;
use super::network::{self, Forward};
use crate::host::container::init;

const KINDS: UnshareFlags = UnshareFlags::NEWUSER
    .union(UnshareFlags::NEWNS)
    .union(UnshareFlags::NEWNET)
    .union(UnshareFlags::NEWIPC)
    .union(UnshareFlags::NEWUTS)
    // `kubectl exec` enters a container's cgroup namespace, which it may only if that belongs to the user namespace.
    .union(UnshareFlags::NEWCGROUP)
    .union(UnshareFlags::NEWPID);
/// The same in `/proc/PID/ns`. The user namespace comes first, since it gives the right to enter the others.
const NAMES: [&str; 7] = [
    "user",
    "mnt",
    "net",
    "ipc",
    "uts",
    "cgroup",
    "pid_for_children",
];
/// The first child of the node's process 1.
const SERVER: &str = "/proc/2";
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const NOT_PERMITTED: &str = "the host must permit user namespaces: check the sysctls user.max_user_namespaces, \
    kernel.unprivileged_userns_clone and kernel.apparmor_restrict_unprivileged_userns";

/// Runs `command` in new namespaces, which end with it. Two forked children return from here too.
pub(super) fn create(
    maps: &Maps,
    forwards: &[Forward],
    command: Command,
) -> anyhow::Result<ExitCode> {
    let launcher = getpid();
    // One byte says that the namespaces exist, and the pipe's end that they are gone.
    let (events, mut alive) = io::pipe()?;
    let (mut slirp, output) = io::pipe()?;
    let Some(helper) = sys::process::fork()? else {
        drop(alive);
        return configure(launcher, maps, forwards, events, output);
    };
    drop((events, output));
    sys::process::unshare(KINDS)
        .with_context(|| format!("failed to create namespaces; {NOT_PERMITTED}"))?;
    alive.write_all(&[0])?;
    let status = waitpid(Some(helper), WaitOptions::empty())?;
    if status.is_none_or(|(_, status)| status.exit_status() != Some(0)) {
        // The helper has printed the cause.
        return Ok(ExitCode::FAILURE);
    }
    if let Some(first) = sys::process::fork()? {
        let code = init::supervise(|| Ok(first));
        // The host's ports are free for the next start once slirp4netns has exited.
        drop(alive);
        io::copy(&mut slirp, &mut io::sink())?;
        return code;
    }
    set_parent_process_death_signal(Some(Signal::KILL))?;
    // The terminal's signals come through the launcher, and so only once.
    setsid()?;
    mounts::make_proc().with_context(|| format!("failed to mount /proc; {NOT_PERMITTED}"))?;
    mounts::make_others()?;
    init::run(command)
}

/// Runs `command` in the namespaces that the process `launcher` has created.
pub(super) fn enter(launcher: u32, mut command: Command) -> anyhow::Result<ExitCode> {
    let join = || -> io::Result<File> {
        let process = File::open(format!("/proc/{launcher}"))?;
        let directory = std::env::current_dir()?;
        let open = |name| File::open(format!("/proc/{launcher}/ns/{name}"));
        for namespace in NAMES.map(open) {
            move_into_link_name_space(namespace?.as_fd(), None)?;
        }
        std::env::set_current_dir(directory)?;
        Ok(process)
    };
    let process = join().with_context(|| {
        format!("failed to enter the rootless node (process {launcher}); if it is starting or stopping, try again")
    })?;
    let code = init::supervise(|| init::spawn(&mut command));
    // If the command has stopped the server, another `up` may follow as soon as this returns.
    let deadline = Instant::now() + EXIT_TIMEOUT;
    let is_running = || rustix::fs::statat(&process, "ns/net", AtFlags::empty()).is_ok();
    while !Path::new(SERVER).exists() && is_running() && Instant::now() < deadline {
        std::thread::sleep(POLL_INTERVAL);
    }
    code
}

/// Does what only a process outside the namespaces can.
fn configure(
    launcher: Pid,
    maps: &Maps,
    forwards: &[Forward],
    mut events: PipeReader,
    output: PipeWriter,
) -> anyhow::Result<ExitCode> {
    if events.read_exact(&mut [0]).is_err() {
        // The launcher reports why.
        return Ok(ExitCode::FAILURE);
    }
    maps.write(launcher)?;
    network::connect(launcher, forwards, events, output)?;
    Ok(ExitCode::SUCCESS)
}

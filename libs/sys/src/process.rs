//! Process state that survives `fork` and `exec`, and how to reset it.

#![expect(unsafe_code, reason = "these system calls have no safe wrapper")]

use std::convert::Infallible;
use std::ffi::{CString, OsStr, OsString};
use std::fs;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::ptr;

use libc::{c_long, c_ulong};
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::thread::UnshareFlags;

use crate::check;

/// Moves the calling thread into new namespaces.
///
/// # Errors
///
/// If the kernel refuses, or `flags` has `FILES`.
pub fn unshare(flags: UnshareFlags) -> io::Result<()> {
    if flags.contains(UnshareFlags::FILES) {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    // SAFETY: without `FILES` the descriptor table stays shared, so descriptors stay valid on all threads.
    Ok(unsafe { rustix::thread::unshare_unsafe(flags) }?)
}

/// Forks a single-threaded process. Returns the child's PID in the parent, and `None` in the child.
///
/// # Errors
///
/// If the process has other threads, or the kernel refuses.
pub fn fork() -> io::Result<Option<rustix::process::Pid>> {
    // SAFETY: with this flag the call changes nothing. It fails if the process has other threads.
    check(unsafe { libc::unshare(libc::CLONE_THREAD) }.into())?;
    // SAFETY: this is the only thread, so the child inherits no lock or half-made change of another one.
    let pid = unsafe { libc::fork() };
    check(pid.into())?;
    Ok(rustix::process::Pid::from_raw(pid))
}

/// Executes a program with its environment in the given order, which `std::process::Command` would sort.
///
/// # Errors
///
/// If a string has a NUL byte, or the kernel refuses.
pub fn exec(path: &str, arguments: &[String], environment: &[&[u8]]) -> io::Result<Infallible> {
    let convert = |all: &[&[u8]]| {
        all.iter()
            .map(|it| CString::new(*it))
            .collect::<Result<Vec<_>, _>>()
    };
    let pointers =
        |all: &[CString]| Vec::from_iter(all.iter().map(|it| it.as_ptr()).chain([ptr::null()]));
    let (path, arguments, environment) = (
        CString::new(path)?,
        convert(&Vec::from_iter(arguments.iter().map(String::as_bytes)))?,
        convert(environment)?,
    );
    let (argv, envp) = (pointers(&arguments), pointers(&environment));
    // SAFETY: the default action, which Rust's runtime has turned off, runs no code of this process. Both arrays end
    // with a null pointer, and their strings outlive the call.
    unsafe {
        libc::signal(libc::SIGPIPE, libc::SIG_DFL);
        libc::execvpe(path.as_ptr(), argv.as_ptr(), envp.as_ptr());
    }
    Err(io::Error::last_os_error())
}

/// Sends a signal by its number, which may be that of a real-time signal.
///
/// # Errors
///
/// If there is no such process or signal.
pub fn kill(process: rustix::process::Pid, signal: i32) -> io::Result<()> {
    if process == rustix::process::getpid() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    // SAFETY: the arguments are integers, and the signals that libc reserves cannot reach this process.
    check(unsafe { libc::kill(process.as_raw_nonzero().get(), signal) }.into()).map(drop)
}

/// Starts a program with an empty stdin, and has the kernel kill it when the calling thread ends.
///
/// # Errors
///
/// As [`Command::spawn`].
pub fn spawn_dependent(program: &OsStr, arguments: &[OsString]) -> io::Result<Child> {
    let mut words = vec![CString::new(program.as_encoded_bytes())?];
    for argument in arguments {
        words.push(CString::new(argument.as_encoded_bytes())?);
    }
    let pointers = Vec::from_iter(words.iter().map(|it| it.as_ptr()).chain([ptr::null()]));
    // The closure must be `Send`, which a pointer is not.
    let argv = pointers.as_ptr().expose_provenance();
    let is_path = program.as_encoded_bytes().contains(&b'/');
    let parent = rustix::process::getpid();
    let prepare = move || {
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
        if rustix::process::getppid() != Some(parent) {
            return Err(rustix::io::Errno::SRCH.into());
        }
        if !is_path {
            return Ok(());
        }
        // `Command` would go on to `execvp`, which hands a file of an unknown format to the shell.
        let argv = ptr::with_exposed_provenance::<*const libc::c_char>(argv);
        // SAFETY: the array has the path first and a null pointer last. It and its strings outlive `spawn`.
        unsafe { libc::execv(*argv, argv) };
        Err(io::Error::last_os_error())
    };
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null());
    // SAFETY: the closure only makes system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(prepare) }.spawn()
}

/// Marks every descriptor above stderr close-on-exec, so that programs started later do not get the
/// descriptors that this process inherited.
///
/// # Errors
///
/// If the kernel is older than 5.11 and `/proc` is not mounted.
pub fn close_descriptors_on_exec() -> io::Result<()> {
    let (first, last, flags) = (3_u32, u32::MAX, libc::CLOSE_RANGE_CLOEXEC);
    // SAFETY: with this flag the call closes nothing, so no owned descriptor becomes invalid.
    if unsafe { libc::syscall(libc::SYS_close_range, first, last, flags) } == 0 {
        return Ok(());
    }
    for entry in fs::read_dir("/proc/self/fd")? {
        let name = entry?.file_name();
        if let Some(descriptor @ 3..) = name.to_str().and_then(|name| name.parse().ok()) {
            // SAFETY: this only sets a flag; on a descriptor closed meanwhile it fails with EBADF.
            unsafe { libc::fcntl(descriptor, libc::F_SETFD, libc::FD_CLOEXEC) };
        }
    }
    Ok(())
}

/// Gives a single-threaded process the state of a freshly started system service, regardless of what
/// it inherited: descriptors (on exec), umask, signals, resource limits, scheduling, memory policy,
/// personality, securebits, session keyring and login UID.
///
/// State that the kernel lacks, or does not permit this process to change, stays as it is.
///
/// # Errors
///
/// If a step fails for any other reason; the error names the step.
pub fn reset() -> io::Result<()> {
    type Step = fn() -> io::Result<()>;
    let steps: [(&str, Step); 14] = [
        ("the signal state", signals),
        ("the resource limits", limits),
        ("the scheduling policy", scheduling),
        ("the utilization clamps", utilization_clamps),
        ("the CPU affinity", affinity),
        ("the I/O priority", io_priority),
        ("the NUMA policy", memory_policy),
        ("the personality", personality),
        ("the session keyring", keyring),
        ("the timer slack", || prctl(libc::PR_SET_TIMERSLACK, 50_000)),
        ("the securebits", || prctl(libc::PR_SET_SECUREBITS, 0)),
        ("the memory flags", memory_flags),
        ("the core dump filter", || {
            set_own("coredump_filter", "0x00000033")
        }),
        ("the login UID", || set_own("loginuid", "4294967295")),
    ];
    rustix::process::umask(Mode::WGRP | Mode::WOTH);
    close_descriptors_on_exec()?;
    for (name, step) in steps {
        if_available(step()).map_err(|error| {
            io::Error::new(error.kind(), format!("failed to reset {name}: {error}"))
        })?;
    }
    Ok(())
}

/// Sets `oom_score_adj`. Without `CAP_SYS_RESOURCE` a negative score is not permitted, and the process
/// gets 0 instead of keeping the score it inherited.
///
/// # Errors
///
/// If `/proc` is not mounted, or the score is out of range.
pub fn set_oom_score_adj(score: i32) -> io::Result<()> {
    for score in [score, score.max(0)] {
        match fs::write("/proc/self/oom_score_adj", score.to_string()) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            result => return result,
        }
    }
    Ok(())
}

/// Ignores the errors that mean "not in this kernel" or "not permitted here".
fn if_available(result: io::Result<()>) -> io::Result<()> {
    use libc::{EACCES, EINVAL, ENOENT, ENOSYS, EOPNOTSUPP, EPERM, EROFS};
    match result.as_ref().err().and_then(io::Error::raw_os_error) {
        Some(EPERM | EACCES | EROFS | ENOSYS | EOPNOTSUPP | EINVAL | ENOENT) => Ok(()),
        _ => result,
    }
}

/// Unblocks all signals and stops ignoring them. Rust ignores SIGPIPE itself and restores it on exec.
/// These are raw system calls because libc hides the signals it reserves, which its `posix_spawn`
/// leaves ignored.
fn signals() -> io::Result<()> {
    // The kernel's `struct sigaction` starts with the handler and is no larger than this.
    type Action = [usize; 8];
    const SET_SIZE: usize = 8;
    let (default, none): (Action, *mut Action) = ([0; 8], ptr::null_mut());
    for signal in (1..=64).filter(|signal| *signal != libc::SIGPIPE) {
        let (call, mut current) = (libc::SYS_rt_sigaction, default);
        // SAFETY: the kernel writes one `struct sigaction` to `current`, which is large enough.
        check(unsafe { libc::syscall(call, signal, none, &raw mut current, SET_SIZE) })?;
        if current[0] == libc::SIG_IGN {
            // SAFETY: all zeros is `SIG_DFL` without flags, so no handler is installed or removed.
            check(unsafe { libc::syscall(call, signal, &raw const default, none, SET_SIZE) })?;
        }
    }
    let (call, empty) = (libc::SYS_rt_sigprocmask, 0_u64);
    // SAFETY: the kernel reads `SET_SIZE` bytes from `empty` and writes nothing.
    check(unsafe { libc::syscall(call, libc::SIG_SETMASK, &raw const empty, none, SET_SIZE) })
        .map(drop)
}

/// The kernel's defaults, except for open files, processes and core dumps, which have the values that
/// containers usually get from their runtime's service unit. `None` is unlimited.
fn limits() -> io::Result<()> {
    let number = |path| fs::read_to_string(path).ok()?.trim().parse::<u64>().ok();
    let files = number("/proc/sys/fs/nr_open").map_or(1 << 20, |most| most.min(1 << 20));
    let pending = number("/proc/sys/kernel/threads-max").map(|threads| threads / 2);
    let both = |limit| (limit, limit);
    for (resource, (current, maximum)) in [
        (Resource::As, both(None)),
        (Resource::Core, both(None)),
        (Resource::Cpu, both(None)),
        (Resource::Data, both(None)),
        (Resource::Fsize, both(None)),
        (Resource::Locks, both(None)),
        (Resource::Memlock, both(Some(8 << 20))),
        (Resource::Msgqueue, both(Some(819_200))),
        (Resource::Nice, both(Some(0))),
        (Resource::Nofile, both(Some(files))),
        (Resource::Nproc, both(None)),
        (Resource::Rss, both(None)),
        (Resource::Rtprio, both(Some(0))),
        (Resource::Rttime, both(None)),
        (Resource::Sigpending, both(pending)),
        (Resource::Stack, (Some(8 << 20), None)),
    ] {
        if setrlimit(resource, Rlimit { current, maximum }).is_err() {
            // Raising a hard limit needs CAP_SYS_RESOURCE. Get as close as permitted.
            let hard = getrlimit(resource).maximum;
            let cap = |wanted: Option<u64>| [wanted, hard].into_iter().flatten().min();
            let (current, maximum) = (cap(current), cap(maximum));
            if_available(setrlimit(resource, Rlimit { current, maximum }).map_err(Into::into))?;
        }
    }
    Ok(())
}

/// `struct sched_attr`. All zeros is `SCHED_OTHER` at nice 0 with the default time slice.
#[repr(C)]
#[derive(Default)]
struct Scheduling {
    size: u32,
    policy: u32,
    flags: u64,
    nice: i32,
    priority: u32,
    runtime: u64,
    deadline: u64,
    period: u64,
    utilization_min: u32,
    utilization_max: u32,
}

fn set_scheduling(mut attributes: Scheduling) -> io::Result<()> {
    attributes.size = size_of::<Scheduling>() as u32;
    // SAFETY: the kernel reads `size` bytes of the struct, and may write its `size` field.
    check(unsafe { libc::syscall(libc::SYS_sched_setattr, 0, &raw mut attributes, 0) }).map(drop)
}

fn scheduling() -> io::Result<()> {
    set_scheduling(Scheduling::default())
}

/// Only if they are set: the first request turns on their accounting for the whole machine.
fn utilization_clamps() -> io::Result<()> {
    const SCHED_FLAG_UTIL_CLAMP: u64 = 0x60;
    let (mut current, size) = (Scheduling::default(), size_of::<Scheduling>());
    // SAFETY: the kernel writes at most `size` bytes to the struct, whose fields are all integers.
    check(unsafe { libc::syscall(libc::SYS_sched_getattr, 0, &raw mut current, size, 0) })?;
    match (current.utilization_min, current.utilization_max) {
        (0, 0 | 1024) => Ok(()),
        _ => set_scheduling(Scheduling {
            flags: SCHED_FLAG_UTIL_CLAMP,
            utilization_min: u32::MAX,
            utilization_max: u32::MAX,
            ..Scheduling::default()
        }),
    }
}

/// Requests every CPU; the kernel narrows that to the cpuset.
fn affinity() -> io::Result<()> {
    let all = [u64::MAX; 128];
    let size = size_of_val(&all);
    // SAFETY: the kernel reads at most `size` bytes of the mask.
    check(unsafe { libc::syscall(libc::SYS_sched_setaffinity, 0, size, all.as_ptr()) }).map(drop)
}

fn io_priority() -> io::Result<()> {
    const IOPRIO_WHO_PROCESS: c_long = 1;
    // SAFETY: the arguments are integers. Priority 0 is "derive it from the nice value".
    check(unsafe { libc::syscall(libc::SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, 0) }).map(drop)
}

fn memory_policy() -> io::Result<()> {
    let (call, nodes) = (libc::SYS_set_mempolicy, ptr::null::<c_ulong>());
    // SAFETY: `MPOL_DEFAULT` takes a null node mask, and existing memory is not moved.
    check(unsafe { libc::syscall(call, libc::MPOL_DEFAULT, nodes, 0_usize) }).map(drop)
}

fn personality() -> io::Result<()> {
    // SAFETY: the argument is an integer, `PER_LINUX`. Existing mappings are not changed.
    check(unsafe { libc::syscall(libc::SYS_personality, 0) }).map(drop)
}

/// Replaces the inherited session keyring, which can hold a login's Kerberos tickets and file
/// system keys, with an empty one.
fn keyring() -> io::Result<()> {
    let (command, name) = (libc::KEYCTL_JOIN_SESSION_KEYRING, ptr::null::<u8>());
    // SAFETY: a null name requests an anonymous keyring; the kernel accesses no memory.
    check(unsafe { libc::syscall(libc::SYS_keyctl, command, name) }).map(drop)
}

fn memory_flags() -> io::Result<()> {
    const PR_SET_IO_FLUSHER: libc::c_int = 57;
    const PR_SET_MEMORY_MERGE: libc::c_int = 67;
    // Zero turns each of these off, and clears the machine check policy.
    [
        libc::PR_SET_THP_DISABLE,
        libc::PR_MCE_KILL,
        PR_SET_IO_FLUSHER,
        PR_SET_MEMORY_MERGE,
    ]
    .into_iter()
    .try_for_each(|option| if_available(prctl(option, 0)))
}

/// For the options of this module only, all of which take one integer.
fn prctl(option: libc::c_int, value: c_ulong) -> io::Result<()> {
    const UNUSED: c_ulong = 0;
    // SAFETY: no caller passes an option that takes a pointer or changes existing memory.
    check(unsafe { libc::prctl(option, value, UNUSED, UNUSED, UNUSED) }.into()).map(drop)
}

/// Writes a file of `/proc/self` unless it has that value. Hexadecimal is read back without `0x`.
fn set_own(name: &str, value: &str) -> io::Result<()> {
    let path = format!("/proc/self/{name}");
    if fs::read_to_string(&path)?.trim() == value.trim_start_matches("0x") {
        return Ok(());
    }
    fs::write(path, value)
}

//! Process setup right before `exec`: TTY, user, capabilities and seccomp filter.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::PermissionsExt as _;

use beneath::Root;
use rustix::fs::{Gid, Uid};
use rustix::io::Errno;
use rustix::thread::{CapabilitySet, CapabilitySets};

use super::users::UserNamespace;
use super::{Failure, borrowed, explain, null, rootfs, terminal, user};
use crate::message::InitResponse;
use crate::spec::{Capabilities, IdMap, Identity, Process, Variable};

/// The most that is read of `/etc/passwd` and of `/etc/group`.
const USER_FILE_MAX: u64 = 10 << 20;

/// Executes the container's program. Returns only on failure.
pub(super) fn run(
    socket: &OwnedFd,
    process: &Process,
    mut streams: Vec<OwnedFd>,
    users: Option<UserNamespace>,
    is_first: bool,
) -> Result<(), Failure> {
    let root = rootfs::open()?;
    let user = identity(&root, process)?;
    // A new session, so that signals from the shim's terminal do not reach it.
    let _ = rustix::process::setsid();
    let mut master = Vec::new();
    if process.terminal {
        let (ours, theirs) = terminal::open(&root, is_first)
            .map_err(|error| explain("open", "a terminal", error))?;
        master.push(ours);
        streams = vec![theirs];
    }
    null::reopen(&root, &mut streams).map_err(|error| explain("open", "/dev/null", error))?;
    let owner = users
        .as_ref()
        .map_or(Ok(user.uid), |users| host_uid(&user, users.map))?;
    set_up_stdio(&streams, owner)?;
    drop((streams, root));
    users.map_or(Ok(()), UserNamespace::enter)?;
    // Some directories are accessible only before switching users, others only after.
    let directory = process.directory.as_str();
    // The root is opened again, since entering a user namespace may have copied the mounts.
    let entered = rootfs::open()?
        .create(directory, true)
        .and_then(rustix::process::fchdir);
    become_user(&user, process)?;
    if entered.is_err() {
        rustix::process::chdir(directory).map_err(|error| {
            let cause = crate::text::os(&error.into());
            format!("chdir to cwd ({directory:?}) set in config.json failed: {cause}")
        })?;
    }
    // The kernel has no absolute path for a directory that is not below the root.
    if !rustix::process::getcwd(Vec::new()).is_ok_and(|cwd| cwd.as_bytes().starts_with(b"/")) {
        return Err(format!(
            "working directory {directory:?} is outside the container's root"
        ));
    }
    let mut environment = without_overridden(&process.environment);
    if !environment.iter().any(|entry| entry.name() == "HOME") {
        environment.push(Variable::Text(format!("HOME={}", user.home)));
    }
    let name = process.arguments.first().ok_or("no command specified")?;
    let path = find(name, &environment)?;
    let environment = Vec::from_iter(environment.iter().map(Variable::as_bytes));
    ipc::send(socket, &InitResponse::Ready(user), &borrowed(&master))
        .map_err(|error| explain("notify", "the shim", error))?;
    drop(master);
    for filter in &process.filters {
        sys::seccomp::load(filter)
            .map_err(|error| format!("error loading seccomp filter into kernel: {error}"))?;
    }
    let Err(error) = sys::process::exec(&path, &process.arguments, &environment);
    Err(format!("exec {path}: {}", crate::text::os(&error)))
}

/// Keeps the last entry of each variable.
fn without_overridden(environment: &[Variable]) -> Vec<Variable> {
    let mut names = BTreeSet::new();
    let last = environment
        .iter()
        .rev()
        .filter(|entry| entry.value().is_some() && names.insert(entry.name()));
    let mut kept: Vec<Variable> = last.cloned().collect();
    kept.reverse();
    kept
}

/// Resolves the user of a process by the files in `root`.
pub(super) fn identity(root: &Root, process: &Process) -> Result<Identity, Failure> {
    let [passwd, group] = ["/etc/passwd", "/etc/group"].map(|path| user_file(root, path));
    user::resolve(&process.user, &passwd?, &group?).map_err(|error| error.to_string())
}

/// The text of `/etc/passwd` or `/etc/group`; empty if there is no such regular file in the container.
fn user_file(root: &Root, path: &str) -> Result<String, Failure> {
    let is_absent = |error: &io::Error| {
        let errno = Errno::from_io_error(error);
        matches!(errno, Some(Errno::NOENT | Errno::NOTDIR | Errno::LOOP))
    };
    match root.read(path, USER_FILE_MAX) {
        Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        Err(beneath::Error::NotRegular) => Ok(String::new()),
        Err(beneath::Error::Io(error)) if is_absent(&error) => Ok(String::new()),
        Err(error) => Err(explain("read", path, error.into())),
    }
}

/// The host's ID of the user, if the user namespace maps all of the user's IDs.
fn host_uid(user: &Identity, map: IdMap) -> Result<u32, Failure> {
    let unmapped = |kind: &str, id: u32, length: u32| {
        format!("{kind} {id} is outside the pod's user namespace, which has {length} IDs")
    };
    let mut groups = user.groups.iter().chain([&user.gid]);
    if let Some(gid) = groups.find(|gid| map.gids.to_host(**gid).is_none()) {
        return Err(unmapped("group", *gid, map.gids.length));
    }
    let uid = map.uids.to_host(user.uid);
    uid.ok_or_else(|| unmapped("user", user.uid, map.uids.length))
}

/// Sets up stdio. The user owns the streams, so that `/dev/stdout` can be opened.
fn set_up_stdio(streams: &[OwnedFd], uid: u32) -> Result<(), Failure> {
    let take = || -> io::Result<()> {
        let [input, output, errors] = match streams {
            [terminal] => {
                rustix::process::ioctl_tiocsctty(terminal)?;
                [terminal, terminal, terminal]
            }
            [input, output, errors] => [input, output, errors],
            _ => return Err(io::Error::other("expected three file descriptors")),
        };
        for stream in [input, output, errors] {
            let found = rustix::fs::fstat(stream)?;
            let kind = rustix::fs::FileType::from_raw_mode(found.st_mode);
            let null = kind == rustix::fs::FileType::CharacterDevice && streams.len() == 3;
            if !null && found.st_uid != uid {
                rustix::fs::fchown(stream, Some(Uid::from_raw(uid)), None)?;
            }
        }
        rustix::stdio::dup2_stdin(input.as_fd())?;
        rustix::stdio::dup2_stdout(output.as_fd())?;
        rustix::stdio::dup2_stderr(errors.as_fd())?;
        Ok(())
    };
    take().map_err(|error| explain("redirect", "the standard streams", error))
}

/// Takes the IDs of `user`, and keeps only the capabilities that `process` grants.
pub(crate) fn become_user(user: &Identity, process: &Process) -> Result<(), Failure> {
    let switch_user = || -> rustix::io::Result<()> {
        if process.no_new_privileges {
            rustix::thread::set_no_new_privs(true)?;
        }
        let Capabilities { granted, ambient } = process.capabilities;
        limit_bounding_set(granted)?;
        rustix::thread::set_keep_capabilities(true)?;
        let groups: Vec<Gid> = user.groups.iter().copied().map(Gid::from_raw).collect();
        rustix::thread::set_thread_groups(&groups)?;
        let gid = Gid::from_raw(user.gid);
        rustix::thread::set_thread_res_gid(gid, gid, gid)?;
        let uid = Uid::from_raw(user.uid);
        rustix::thread::set_thread_res_uid(uid, uid, uid)?;
        // A change of IDs resets this flag to `fs.suid_dumpable`.
        rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
        rustix::thread::set_keep_capabilities(false)?;
        let have = rustix::thread::capabilities(None)?.permitted;
        let granted = CapabilitySet::from_bits_retain(granted) & have;
        let ambient = CapabilitySet::from_bits_retain(ambient) & granted;
        // Loading a filter without no_new_privs needs CAP_SYS_ADMIN. The program does not get it: `exec` derives
        // capabilities from the bounding, inheritable and ambient sets.
        let until_exec = match process.filters.is_empty() || process.no_new_privileges {
            true => granted,
            false => granted | (have & CapabilitySet::SYS_ADMIN),
        };
        let sets = CapabilitySets {
            effective: until_exec,
            permitted: until_exec,
            inheritable: ambient,
        };
        rustix::thread::set_capabilities(None, sets)?;
        rustix::thread::clear_ambient_capability_set()?;
        for one in each_capability(ambient.bits()) {
            rustix::thread::configure_capability_in_ambient_set(one, true)?;
        }
        Ok(())
    };
    switch_user().map_err(|error| explain("switch to", format!("user {}", user.uid), error.into()))
}

/// Drops all other capabilities from the bounding set.
fn limit_bounding_set(granted: u64) -> rustix::io::Result<()> {
    for one in each_capability(!granted) {
        match rustix::thread::capability_is_in_bounding_set(one) {
            Ok(true) => rustix::thread::remove_capability_from_bounding_set(one)?,
            Ok(false) => {}
            // Past the kernel's last capability.
            Err(_) => break,
        }
    }
    Ok(())
}

fn each_capability(set: u64) -> impl Iterator<Item = CapabilitySet> {
    let bits = (0..u64::BITS).map(|bit| 1 << bit);
    bits.filter(move |bit| set & bit != 0)
        .map(CapabilitySet::from_bits_retain)
}

/// Searches `PATH` for a program, with the errors of Go's `exec.LookPath`.
fn find(name: &str, environment: &[Variable]) -> Result<String, Failure> {
    let executable = |path: &str| -> io::Result<()> {
        let found = fs::metadata(path)?;
        if found.is_dir() {
            return Err(io::Error::from_raw_os_error(libc::EISDIR));
        }
        match found.permissions().mode() & 0o111 {
            0 => Err(io::Error::from_raw_os_error(libc::EACCES)),
            _ => Ok(()),
        }
    };
    if name.contains('/') {
        return match executable(name) {
            Ok(()) => Ok(name.to_owned()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let cause = crate::text::os(&error);
                Err(format!("exec: {name:?}: stat {name}: {cause}"))
            }
            Err(error) => Err(format!("exec: {name:?}: {}", crate::text::os(&error))),
        };
    }
    let path = environment.iter().find(|one| one.name() == "PATH");
    let path = String::from_utf8_lossy(path.and_then(Variable::value).unwrap_or_default());
    let mut directories = path.split(':');
    directories
        .find_map(|directory| {
            let directory = if directory.is_empty() { "." } else { directory };
            let path = format!("{}/{name}", directory.trim_end_matches('/'));
            executable(&path).is_ok().then_some(path)
        })
        .ok_or_else(|| format!("exec: {name:?}: executable file not found in $PATH"))
}

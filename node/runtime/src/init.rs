//! Container init, the equivalent of `runc init`: sets up a container's first process, or an exec process, from the
//! inside and then executes the requested program.
//!
//! The shim starts it by re-executing this binary. Its stdin is a socket to the shim. It is single-threaded and must
//! stay so. While it can reach the host's files, it is in no PID namespace that has containers of the pod.

pub(crate) mod bundle;
mod devices;
mod hooks;
mod kernel_mounts;
mod masks;
mod mount_point;
mod mounts;
mod null;
pub(crate) mod oci;
pub(crate) mod pause;
mod pid_namespace;
pub(crate) mod process;
mod root;
mod rootfs;
pub(crate) mod seal;
mod terminal;
mod user;
mod users;
mod volumes;

use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::process::DumpableBehavior;

use self::pid_namespace::Side;
use self::users::UserNamespace;
use crate::message::{InitResponse, Task};
use crate::spec::CgroupDir;

/// An error message for the shim, in runc's wording where users know it.
pub(crate) type Failure = String;

/// Executes the shim's task. Returns only on failure, after a fork, or if the shim sends none.
pub(crate) fn run() -> std::io::Result<()> {
    // Other processes in the container must not reach the host's files through this one.
    rustix::process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    let socket = std::io::stdin().as_fd().try_clone_to_owned()?;
    let Some((task, mut descriptors)) = ipc::receive::<Task>(&socket)? else {
        return Ok(());
    };
    let last = descriptors.pop().ok_or(std::io::ErrorKind::InvalidInput)?;
    let Some(((), mut pid_namespace)) = ipc::receive::<()>(&socket)? else {
        return Ok(());
    };
    let failure = execute(&socket, &task, descriptors, last, pid_namespace.pop());
    if let Err(text) = failure {
        ipc::send(&socket, &InitResponse::Failed(text), &[])?;
    }
    Ok(())
}

fn execute(
    socket: &OwnedFd,
    task: &Task,
    mut descriptors: Vec<OwnedFd>,
    last: OwnedFd,
    pid_namespace: Option<OwnedFd>,
) -> Result<(), Failure> {
    let (groups, process) = match task {
        Task::Start(spec) => (&spec.groups, &spec.process),
        Task::Enter { groups, process } => (groups, &**process),
    };
    let users = match process.user_namespace {
        Some(map) => Some(UserNamespace {
            map,
            descriptor: descriptors.pop().ok_or("the pod has no user namespace")?,
            is_first: matches!(task, Task::Start(_)),
        }),
        None => None,
    };
    sys::process::reset().map_err(|error| error.to_string())?;
    join(groups)?;
    let helper = match task {
        Task::Start(spec) if !spec.hooks.is_empty() => match hooks::Helper::fork(spec, &last)? {
            None => return Ok(()),
            helper => helper,
        },
        _ => None,
    };
    if let Some(profile) = &process.apparmor {
        confine_on_exec(profile)?;
    }
    // This uses the host's `/proc` too.
    beneath::procfs::open("self/oom_score_adj")
        .and_then(|_| sys::process::set_oom_score_adj(process.oom_score_adj))
        .map_err(|error| explain("write", "oom_score_adj", error))?;
    let sources = match task {
        Task::Start(spec) => Some((spec, root::enter(spec, last, users.as_ref())?)),
        Task::Enter { .. } => enter(last).map(|()| None)?,
    };
    if pid_namespace::join(socket, pid_namespace)? == Side::Outside {
        return Ok(());
    }
    if let Some((spec, sources)) = sources {
        root::populate(spec, sources, users.as_ref())?;
        helper.map_or(Ok(()), hooks::Helper::run)?;
        root::finish(spec)?;
    }
    let is_first = matches!(task, Task::Start(_));
    process::run(socket, process, descriptors, users, is_first)
}

/// Requests an AppArmor profile for the next `exec`. This uses the host's `/proc`, which an image cannot replace.
fn confine_on_exec(profile: &str) -> Result<(), Failure> {
    beneath::procfs::write("thread-self/attr/apparmor/exec", &format!("exec {profile}"))
        .map_err(|error| explain("apply AppArmor profile", profile, error))
}

/// Joins cgroups. A single-threaded process that moves itself by `tasks` avoids a global kernel lock, which costs
/// milliseconds.
fn join(groups: &[CgroupDir]) -> Result<(), Failure> {
    for CgroupDir {
        directory,
        hierarchy,
    } in groups
    {
        let file = match hierarchy {
            Some(_) => directory.join("tasks"),
            None => directory.join("cgroup.procs"),
        };
        std::fs::write(&file, "0").map_err(|error| explain("join", file.display(), error))?;
    }
    Ok(())
}

/// Enters a process's mount and cgroup namespaces. The other namespaces are inherited from the shim.
fn enter(process: OwnedFd) -> Result<(), Failure> {
    use rustix::thread::{ThreadNameSpaceType, move_into_thread_name_spaces};
    let kinds = ThreadNameSpaceType::MOUNT | ThreadNameSpaceType::CONTROL_GROUP;
    move_into_thread_name_spaces(process.as_fd(), kinds)
        .map_err(|error| explain("enter", "the container's namespaces", error.into()))
}

/// `failed to <what> <which>: <why>`.
fn explain(action: &str, object: impl std::fmt::Display, error: std::io::Error) -> Failure {
    let cause = crate::text::os(&error);
    format!("failed to {action} {object}: {cause}")
}

fn borrowed(descriptors: &[OwnedFd]) -> Vec<BorrowedFd<'_>> {
    descriptors.iter().map(AsFd::as_fd).collect()
}

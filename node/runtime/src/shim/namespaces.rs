//! The network, IPC, UTS and user namespaces of a pod, with their host name and sysctls.
//!
//! A pod's root has capabilities only over namespaces that its user namespace owns, and the shim must stay the host's
//! root. So for such a pod a short-lived helper creates all of them, and the shim joins all but the user namespace:
//!
//! ```text
//! shim    Pod ─▶            writes the ID maps, () ─▶              joins, and closes the socket
//! helper         unshares, Done ─▶                    configures, Done ─▶                       exits
//! ```

use std::fs::File;
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};

use beneath::procfs;
use rustix::fs::{Gid, Uid};
use rustix::thread::UnshareFlags;

use super::ROLE;
use crate::message::{Done, Pod};
use crate::spec::IdMap;

/// Why a pod's namespaces could not be set up.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("failed to {0}: {1}")]
    Step(&'static str, #[source] io::Error),
    #[error("failed to set sysctl {0}: {1}")]
    Sysctl(String, #[source] io::Error),
    #[error(transparent)]
    Forbidden(#[from] super::sysctls::Error),
    #[error(transparent)]
    Reset(io::Error),
}

/// Creates the namespaces and moves the shim into them. Returns the user namespace, if the pod has one.
pub(super) fn create(pod: &Pod) -> Result<Option<File>, Error> {
    let Some(map) = pod.user_namespace else {
        unshare(pod, UnshareFlags::empty())?;
        return configure(pod).map(|()| None);
    };
    let failed = |error: io::Error| Error::Step("create the user namespace", error);
    let (socket, theirs) = UnixStream::pair().map_err(failed)?;
    let mut helper = Command::new("/proc/self/exe")
        .args([ROLE, "namespaces"])
        .stdin(Stdio::from(OwnedFd::from(theirs)))
        .spawn()
        .map_err(failed)?;
    let joined = join_helper(pod, map, &socket, helper.id());
    drop(socket);
    helper.wait().map_err(failed)?;
    joined.map(Some).map_err(failed)
}

/// Runs the helper, whose stdin is a socket to the shim.
pub(super) fn run_helper() -> io::Result<()> {
    let socket = io::stdin();
    let Some((pod, _)) = ipc::receive::<Pod>(&socket)? else {
        return Ok(());
    };
    let report = |outcome: Result<(), Error>| {
        let done: Done = outcome.map_err(|error| error.to_string());
        ipc::send(&socket, &done, &[])
    };
    report(unshare(&pod, UnshareFlags::NEWUSER))?;
    if ipc::receive::<()>(&socket)?.is_some() {
        // Only the namespace's root may write its IPC sysctls.
        rustix::thread::set_thread_res_gid(Gid::ROOT, Gid::ROOT, Gid::ROOT)?;
        rustix::thread::set_thread_res_uid(Uid::ROOT, Uid::ROOT, Uid::ROOT)?;
        report(configure(&pod))?;
        ipc::receive::<()>(&socket)?;
    }
    Ok(())
}

fn join_helper(pod: &Pod, map: IdMap, socket: &UnixStream, helper: u32) -> io::Result<File> {
    let done = || match ipc::receive::<Done>(socket)? {
        Some((done, _)) => done.map_err(io::Error::other),
        None => Err(io::Error::other("the helper process exited unexpectedly")),
    };
    ipc::send(socket, pod, &[])?;
    done()?;
    for (file, range) in [("uid_map", map.uids), ("gid_map", map.gids)] {
        let line = format!("0 {} {}", range.host, range.length);
        procfs::write(format!("{helper}/{file}"), &line)?;
    }
    ipc::send(socket, &(), &[])?;
    done()?;
    let open = |name: &str| File::open(format!("/proc/{helper}/ns/{name}"));
    for name in ["net", "ipc", "uts"] {
        rustix::thread::move_into_link_name_space(open(name)?.as_fd(), None)?;
    }
    open("user")
}

fn unshare(pod: &Pod, mut kinds: UnshareFlags) -> Result<(), Error> {
    kinds.set(UnshareFlags::NEWNET, pod.network);
    kinds.set(UnshareFlags::NEWUTS, pod.hostname.is_some());
    kinds.set(UnshareFlags::NEWIPC, pod.ipc);
    sys::process::unshare(kinds).map_err(|error| Error::Step("create namespaces", error))
}

fn configure(pod: &Pod) -> Result<(), Error> {
    if let Some(name) = &pod.hostname {
        rustix::system::sethostname(name.as_bytes())
            .map_err(|error| Error::Step("set the host name", error.into()))?;
    }
    if pod.network {
        // As with containerd 2 and Docker, every user may listen on low ports and ping. Best effort: the kernel
        // refuses the range if Pintle itself runs in a user namespace.
        let groups = pod.user_namespace.map_or(u32::MAX, |map| map.gids.length);
        let last = (groups - 1).min(i32::MAX.cast_unsigned());
        let _ = procfs::write("sys/net/ipv4/ip_unprivileged_port_start", "0");
        let _ = procfs::write("sys/net/ipv4/ping_group_range", &format!("0 {last}"));
    }
    for (name, value) in &pod.sysctls {
        let path = super::sysctls::path(pod, name)?;
        procfs::write(path, value).map_err(|error| Error::Sysctl(name.clone(), error))?;
    }
    Ok(())
}

//! Shim startup and main loop: creates the pod's namespaces, then serves requests.

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::rc::Rc;

use rustix::mount::{MountFlags, MountPropagationFlags};
use rustix::thread::UnshareFlags;
use tokio::net::UnixListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, broadcast, watch};

use super::children::{Child, Children};
use super::container::RunningContainer;
use super::namespaces::{self, Error};
use super::oci::Driver;
use super::requests;
use crate::init::seal::Program;
use crate::message::{Done, Pod, Unrecorded};
use ipc::{self, Channel};

/// The capacity of the exit event channel. A server that lags reads the exit records instead.
const ENDS_MAX: usize = 64;

/// The state of a pod's shim.
#[derive(Debug)]
pub(super) struct Shim {
    pub(super) children: Children,
    /// The host's mount namespace.
    pub(super) host: File,
    /// The pod's user namespace, if it has one. The shim itself is not in it.
    pub(super) user_namespace: Option<File>,
    /// PID 1 of the shared PID namespace, if the pod has one.
    pub(super) pause: Option<Child>,
    /// The external runtime, if the pod has one.
    pub(super) oci: Option<Driver>,
    pub(super) containers: RefCell<HashMap<String, Rc<RunningContainer>>>,
    /// The IDs of the containers that are being started.
    pub(super) starting: watch::Sender<HashSet<String>>,
    /// By container ID: state that could not be written to disk.
    pub(super) unrecorded: RefCell<HashMap<String, Unrecorded>>,
    /// Broadcasts the IDs of exited containers.
    pub(super) ends: broadcast::Sender<String>,
    pub(super) stop: Notify,
    pub(super) stopping: Cell<bool>,
}

impl Shim {
    /// The pod's runtime, if its containers are not processes of the host.
    pub(super) fn gvisor(&self) -> Option<&Driver> {
        self.oci.as_ref().filter(|oci| oci.is_gvisor())
    }
}

/// Runs the shim until the pod stops.
pub(super) fn run() -> io::Result<()> {
    let socket = io::stdin().as_fd().try_clone_to_owned()?;
    let Some((pod, mut descriptors)) = ipc::receive::<Pod>(&socket)? else {
        return Ok(());
    };
    let listener = descriptors.pop().ok_or(io::ErrorKind::InvalidInput)?;
    // The server detects by the closed socket that a shim has died before it was ready.
    rustix::stdio::dup2_stdin(File::open("/dev/null")?)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let (host, user_namespace) = match prepare(&pod) {
        Ok(namespaces) => namespaces,
        Err(error) => return ipc::send(&socket, &Done::Err(error.to_string()), &[]),
    };
    let local = tokio::task::LocalSet::new();
    local.block_on(&runtime, async {
        let shim = match open(host, user_namespace, &pod).await {
            Ok(shim) => Rc::new(shim),
            Err(error) => {
                let text = format!("failed to prepare the pod: {error}");
                return ipc::send(&socket, &Done::Err(text), &[]);
            }
        };
        ipc::send(&socket, &Done::Ok(()), &[])?;
        drop(socket);
        serve(shim, listener).await
    })
}

async fn serve(shim: Rc<Shim>, listener: OwnedFd) -> io::Result<()> {
    let listener = std::os::unix::net::UnixListener::from(listener);
    listener.set_nonblocking(true)?;
    let listener = UnixListener::from_std(listener)?;
    let mut children = signal(SignalKind::child())?;
    shim.children.reap();
    loop {
        tokio::select! {
            _ = children.recv() => shim.children.reap(),
            (connection, _) = osutil::open_files::accept("shim", || listener.accept()) => {
                let connection = Channel::new(connection);
                tokio::task::spawn_local(requests::serve(shim.clone(), connection));
            }
            () = shim.stop.notified() => return Ok(()),
        }
    }
}

/// Creates and configures the pod's namespaces. Returns the host's mount namespace and the pod's user namespace.
fn prepare(pod: &Pod) -> Result<(File, Option<File>), Error> {
    // A new session, so that pods survive a hangup of the server's terminal.
    let _ = rustix::process::setsid();
    sys::process::reset().map_err(Error::Reset)?;
    rustix::process::set_child_subreaper(Some(rustix::process::getpid()))
        .map_err(|error| Error::Step("become a child subreaper", error.into()))?;
    // Best effort: the pod works without this protection.
    let _ = sys::process::set_oom_score_adj(-998);
    let host =
        File::open("/proc/self/ns/mnt").map_err(|error| Error::Step("open mounts", error))?;
    let user_namespace = namespaces::create(pod)?;
    sys::process::unshare(UnshareFlags::NEWNS)
        .map_err(|error| Error::Step("create namespaces", error))?;
    let downstream = MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC;
    rustix::mount::mount_change("/", downstream)
        .map_err(|error| Error::Step("set mount propagation", error.into()))?;
    if pod.ipc {
        let shm = pod.state.join("shm");
        let mount = || -> io::Result<()> {
            fs::create_dir_all(&shm)?;
            let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
            let options = c"mode=1777,size=65536k";
            rustix::mount::mount("shm", &shm, "tmpfs", flags, options)?;
            pod.user_namespace.map_or(Ok(()), |map| {
                std::os::unix::fs::chown(&shm, Some(map.uids.host), Some(map.gids.host))
            })
        };
        mount().map_err(|error| Error::Step("mount shm", error))?;
    }
    Ok((host, user_namespace))
}

async fn open(host: File, user_namespace: Option<File>, pod: &Pod) -> io::Result<Shim> {
    if pod.network {
        loopback().await?;
    }
    let children = Children::new(Program::new(&pod.state))?;
    let oci = Driver::of(pod);
    // A gVisor sandbox has its own process 1.
    let pause = if pod.shared_pid && !oci.as_ref().is_some_and(Driver::is_gvisor) {
        Some(start_pause(&children).await?)
    } else {
        None
    };
    Ok(Shim {
        children,
        host,
        user_namespace,
        pause,
        oci,
        containers: RefCell::default(),
        starting: watch::Sender::default(),
        unrecorded: RefCell::default(),
        ends: broadcast::channel(ENDS_MAX).0,
        stop: Notify::new(),
        stopping: Cell::new(false),
    })
}

/// Starts process 1 of the shared PID namespace, and waits until containers may see it.
async fn start_pause(children: &Children) -> io::Result<Child> {
    let (channel, theirs) = Channel::pair()?;
    let pause = children.spawn("pause", theirs, true)?;
    let response = channel.receive::<Done>().await?;
    let (confined, _) = response.ok_or(io::ErrorKind::UnexpectedEof)?;
    confined.map_err(io::Error::other)?;
    // The start of the pause program closes the socket.
    match channel.receive::<Done>().await? {
        Some((Err(text), _)) => Err(io::Error::other(text)),
        _ => Ok(pause),
    }
}

async fn loopback() -> io::Result<()> {
    let (connection, handle, _) = rtnetlink::new_connection()?;
    let connection = tokio::task::spawn_local(connection);
    let up = rtnetlink::LinkUnspec::new_with_index(1).up().build();
    let result = handle.link().set(up).execute().await;
    connection.abort();
    result.map_err(io::Error::other)
}

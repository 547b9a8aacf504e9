//! Message types of the shim protocol, exchanged by server, shims and init processes over [`crate::wire`].

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::oci::{OciRuntime, Options};
use crate::shim::files::End;
use crate::spec::{IdMap, Identity, Process, Spec};
use crate::stream::Size;

/// The version of these messages. Shims outlive upgrades, so the server records it for each pod.
///
/// Version 1 added [`Request::Unrecorded`] and the mount namespace beside [`Request::Run`]. Version 2 added AppArmor
/// profiles, image volumes and user namespaces; older shims ignore these fields. Version 3 added external OCI runtimes.
pub(crate) const PROTOCOL: u32 = 3;

/// A shim's error for a container that it does not run. The server matches on it.
pub(crate) const NOT_RUNNING: &str = "container is not running";

/// The server to a new shim, over its standard input; beside it the socket that the shim shall listen on.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Pod {
    /// What belongs to this run of the machine only: `shm` is made here, errors are written here.
    pub(crate) state: PathBuf,
    /// Whether the pod has these namespaces of its own, or the host's.
    pub(crate) network: bool,
    pub(crate) ipc: bool,
    /// Whether all containers share a namespace of processes.
    pub(crate) shared_pid: bool,
    /// None leaves the host's name.
    pub(crate) hostname: Option<String>,
    pub(crate) sysctls: Vec<(String, String)>,
    #[serde(default)]
    pub(crate) user_namespace: Option<IdMap>,
    /// The external runtime that runs its containers, if any.
    #[serde(default)]
    pub(crate) oci: Option<OciRuntime>,
}

/// The response to [`Pod`], and to requests that return no data.
pub(crate) type Done = Result<(), String>;

/// The server to a shim; one for each connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Starts the gVisor sandbox of a pod in these cgroups.
    StartSandbox {
        id: String,
        hostname: String,
        groups: Vec<crate::spec::Group>,
    },
    /// Starts a container; [`Started`] comes back. Beside it comes the server's mount namespace, in
    /// which the container's volumes are resolved.
    Run(Box<Container>),
    /// Starts a process in a container. Beside it come its standard streams, unless it gets a
    /// terminal, whose master comes back beside [`Started`]. Later [`Ended`] follows.
    Exec {
        container: String,
        command: Vec<String>,
        terminal: bool,
    },
    /// Attaches to a container's standard streams through pipes sent with the request (one to read from, if there is
    /// input, and two to write to) until either side closes. The response is [`Done`].
    Attach { container: String, stdin: bool },
    /// Sends a signal to the first process of a container, or to all; [`Done`] comes back.
    Signal {
        container: String,
        signal: i32,
        all: bool,
    },
    /// The size of a container's terminal; [`Done`] comes back.
    Resize { container: String, size: Size },
    /// The log has been moved away; [`Done`] comes back.
    Reopen { container: String },
    /// Subscribes to the IDs of containers that exit from now on.
    Watch,
    /// Requests the containers whose state could not be written to disk; a list of [`Unrecorded`]
    /// comes back.
    Unrecorded,
    /// Connects to a port on the pod's own loopback; beside [`Done`] comes the connection.
    Connect { port: u16 },
    /// Ends all containers and the shim; [`Done`] comes back.
    End,
}

/// A container to run.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Container {
    pub(crate) id: String,
    /// Where its state is kept.
    pub(crate) directory: PathBuf,
    pub(crate) log: Option<PathBuf>,
    pub(crate) stdin: bool,
    pub(crate) stdin_once: bool,
    pub(crate) pid: PidNamespace,
    pub(crate) spec: Spec,
    /// Set in a pod with an external runtime.
    #[serde(default)]
    pub(crate) oci: Option<Options>,
}

/// Which processes a container sees.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PidNamespace {
    Own,
    Pod,
    Host,
    /// Those of another container of the pod.
    Target(String),
}

/// Whether a process runs, or why it does not.
pub(crate) type Started = Result<Running, String>;

/// A process that runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Running {
    pub(crate) pid: i32,
    /// Nanoseconds since 1970.
    pub(crate) at: i64,
    pub(crate) user: Identity,
}

/// The state of a container that its shim holds in memory because the disk was full.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Unrecorded {
    pub(crate) id: String,
    pub(crate) directory: PathBuf,
    pub(crate) running: Running,
    pub(crate) end: Option<End>,
}

/// A process's exit code, by the shell convention: 128 plus the signal number if it was killed.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Ended(pub(crate) i32);

/// The server about a process that it has started by [`Request::Exec`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Kill;

/// A shim to a process that it has just started in a new namespace; beside it come the standard
/// streams, unless it gets a terminal, then the pod's user namespace if it has one, and one more descriptor.
/// An empty message follows, with the PID namespace beside it if the process is to join an existing one.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Task {
    /// Become the first process of a container. The last descriptor is the host's namespace of mounts.
    Start(Box<Spec>),
    /// Become a process in a container. The last descriptor stands for a process of it, since
    /// numbers of processes mean others in there.
    Enter {
        groups: Vec<crate::spec::Group>,
        process: Box<Process>,
    },
}

/// The init process's response. If nothing follows [`Answer::Ready`], the program is running.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// The process with this PID continues in the PID namespace, once the shim has sent an empty message.
    Forked(i32),
    /// All is prepared; beside it comes the master of the terminal, if there is one.
    Ready(Identity),
    Failed(String),
}

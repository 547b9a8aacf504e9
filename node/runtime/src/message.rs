//! Message types of the shim protocol, exchanged by server, shims and init processes over [`crate::wire`].

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::oci::{OciRuntime, Options};
use crate::spec::{IdMap, Identity, Process, Spec};
use crate::stream::Size;

/// The version of these messages. Shims outlive upgrades, so the server records it for each pod.
///
/// Version 5 added variables that are not UTF-8.
pub(crate) const PROTOCOL: u32 = 5;

/// The oldest version that the server works with: that of releases 0.1.2 and 0.1.3.
pub(crate) const PROTOCOL_MIN: u32 = 4;

/// A shim's error for a container that it does not run.
pub(crate) const NOT_RUNNING: &str = "container is not running";

/// The server's first message to a new shim, on its stdin. The shim's listening socket is attached.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Pod {
    /// The directory for state that does not survive a reboot: `shm` and the error log.
    pub(crate) state: PathBuf,
    /// Whether the pod has these namespaces of its own, or the host's.
    pub(crate) network: bool,
    pub(crate) ipc: bool,
    /// Whether all containers share a PID namespace.
    pub(crate) shared_pid: bool,
    /// `None` keeps the host's name.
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

/// A request from the server to a shim; one per connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Starts the gVisor sandbox of a pod in these cgroups.
    StartSandbox {
        id: String,
        hostname: String,
        groups: Vec<crate::spec::CgroupDir>,
    },
    /// Starts a container. Attached is the server's mount namespace, in which the container's volumes are resolved. The
    /// response is [`Started`].
    Run(Box<Container>),
    /// Starts a process in a container. Its stdio is attached, unless it gets a terminal, whose master is attached to
    /// [`Started`]. [`Ended`] follows when it exits.
    Exec {
        container: String,
        command: Vec<String>,
        terminal: bool,
    },
    /// Attaches to a container's standard streams through pipes sent with the request (one to read from, if there is
    /// input, and two to write to) until either side closes. The response is [`Done`].
    Attach {
        container: String,
        stdin: bool,
        /// The bytes of stdout and of stderr, without carriage returns, that the client has just read from the log.
        #[serde(default)]
        seen: Option<[u64; 2]>,
    },
    /// Signals a container's main process, or all its processes. The response is [`Done`].
    Signal {
        container: String,
        signal: i32,
        all: bool,
    },
    /// Resizes a container's terminal. The response is [`Done`].
    Resize { container: String, size: Size },
    /// Reopens a rotated log. The response is [`Done`].
    Reopen { container: String },
    /// Subscribes to the IDs of containers that exit from now on.
    Watch,
    /// Lists the containers whose state could not be written to disk. The response is a list of [`Unrecorded`].
    Unrecorded,
    /// Connects to a port on the pod's loopback. The response is [`Done`], with the connection attached.
    Connect { port: u16 },
    /// Kills all containers and stops the shim. The response is [`Done`].
    End,
}

/// A container to run.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Container {
    pub(crate) id: String,
    /// Its state directory.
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

/// A container's PID namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PidNamespace {
    Own,
    Pod,
    Host,
    /// That of another container of the pod.
    Target(String),
}

/// The result of starting a process.
pub(crate) type Started = Result<Running, String>;

/// A started process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Running {
    pub(crate) pid: i32,
    /// The start time, in Unix nanoseconds.
    pub(crate) at: i64,
    pub(crate) user: Identity,
}

/// A container's exit record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct End {
    pub(crate) code: i32,
    /// The exit time, in Unix nanoseconds.
    pub(crate) at: i64,
    /// Whether one of its processes was OOM-killed.
    pub(crate) out_of_memory: bool,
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

/// The server's request to kill a process that it has started by [`Request::Exec`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Kill;

/// A shim's message to a new init process. Attached are its stdio, unless it gets a terminal, then the pod's user
/// namespace if it has one, and one more descriptor. An empty message follows, with a PID namespace attached if the
/// process is to join an existing one.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Task {
    /// Become a container's main process. The last descriptor is the host's mount namespace.
    Start(Box<Spec>),
    /// Join a running container. The last descriptor is a pidfd of one of its processes, since PIDs differ between
    /// namespaces.
    Enter {
        groups: Vec<crate::spec::CgroupDir>,
        process: Box<Process>,
    },
}

/// The init process's response. If nothing follows [`InitResponse::Ready`], the program is running.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum InitResponse {
    /// The process with this PID continues in the PID namespace, once the shim has sent an empty message.
    Forked(i32),
    /// Setup is complete. The terminal's master is attached, if there is one.
    Ready(Identity),
    Failed(String),
}

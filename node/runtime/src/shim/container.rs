//! The container lifecycle in the shim: starts the init process, copies its output to the log, and records its exit.

use std::cell::RefCell;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::rc::Rc;
use std::time::Duration;

use jiff::Timestamp;
use rustix::pipe::{PipeFlags, pipe_with};

use super::attached::AttachedClients;
use super::children::{Child, PidTarget};
use super::files;
use super::log::{Lines, Log};
use super::pod::Shim;
use crate::message::{
    Container, End, InitResponse, PidNamespace, Running, Started, Task, Unrecorded,
};
use crate::spec::{CgroupDir, Identity, Process};
use crate::stream::Stream;
use ipc::Channel;

/// How long the log waits for other processes that still hold the streams of an exited program.
const DRAIN_MAX: Duration = Duration::from_secs(2);

/// A running container.
#[derive(Debug)]
pub(super) struct RunningContainer {
    pub(super) id: String,
    /// Its first process, or its gVisor sandbox.
    pub(super) pid: i32,
    pub(super) user: Identity,
    pub(super) groups: Vec<CgroupDir>,
    /// The process spec of its init process, which exec processes inherit.
    pub(super) process: Process,
    /// The master of its terminal, if it has one.
    pub(super) terminal: Option<Rc<Stream>>,
    /// The container's stdin. With `stdinOnce`, the first attached client closes it.
    pub(super) input: RefCell<Option<Rc<Stream>>>,
    pub(super) stdin_once: bool,
    log: RefCell<Option<Log>>,
    /// The clients attached to its streams.
    pub(super) attached: AttachedClients,
}

/// A process whose program runs.
#[derive(Debug)]
pub(super) struct Launched {
    pub(super) child: Child,
    pub(super) user: Identity,
    /// The master of its terminal, if it has one.
    pub(super) terminal: Option<OwnedFd>,
}

/// Why a process was not launched.
#[derive(Debug, thiserror::Error)]
pub(super) enum LaunchError {
    /// The shim could not spawn init, or talk to it.
    #[error("failed to start the container: {0}")]
    Io(#[from] io::Error),
    /// What init has reported.
    #[error("{0}")]
    Init(String),
    #[error("container init process exited unexpectedly")]
    Exited,
}

/// The shim's ends of a container's stdio.
struct ShimEnds {
    input: Option<OwnedFd>,
    outputs: Vec<(OwnedFd, &'static str)>,
}

/// Starts a container, with volumes from the mount namespace `host`. Cleans up on failure.
pub(super) async fn run(shim: &Rc<Shim>, container: Container, host: Option<&OwnedFd>) -> Started {
    let failed = |error: io::Error| LaunchError::Io(error).to_string();
    let (ours, theirs) = streams(&container).map_err(failed)?;
    let log = container.log.clone().map(Log::open).transpose();
    let log = log.map_err(|error| format!("failed to open the log: {error}"))?;
    let groups = container.spec.groups.clone();
    let host = host.map_or(shim.host.as_fd(), AsFd::as_fd);
    let launched = match &shim.oci {
        Some(oci) => oci
            .run(shim, &container, host, theirs)
            .await
            .map_err(|error| error.to_string()),
        None => start(shim, &container, host, theirs)
            .await
            .map_err(|error| error.to_string()),
    };
    let Launched {
        child,
        user,
        terminal,
    } = match launched {
        Ok(launched) => launched,
        Err(text) => {
            crate::cgroup::remove(&groups).await;
            return Err(text);
        }
    };
    let running = Running {
        pid: child.pid,
        at: now(),
        user: user.clone(),
    };
    let terminal = terminal.map(Stream::new).transpose().map_err(failed)?;
    let terminal = terminal.map(Rc::new);
    let input = ours.input.map(Stream::new).transpose().map_err(failed)?;
    let live = Rc::new(RunningContainer {
        id: container.id.clone(),
        pid: child.pid,
        user,
        groups,
        process: container.spec.process,
        input: RefCell::new(input.map(Rc::new).or(terminal.clone())),
        terminal,
        stdin_once: container.stdin_once,
        log: RefCell::new(log),
        attached: AttachedClients::new(container.stdin_once),
    });
    let mut state = Unrecorded {
        id: container.id.clone(),
        directory: container.directory,
        running: running.clone(),
        end: None,
    };
    record(shim, &state);
    let mut pumps = tokio::task::JoinSet::new();
    if let Some(terminal) = &live.terminal {
        pumps.spawn_local(live.clone().pump(terminal.clone(), "stdout"));
    }
    for (stream, name) in ours.outputs {
        let stream = Rc::new(Stream::new(stream).map_err(failed)?);
        pumps.spawn_local(live.clone().pump(stream, name));
    }
    let id = container.id.clone();
    shim.containers.borrow_mut().insert(id, live.clone());
    let shim = shim.clone();
    tokio::task::spawn_local(async move {
        let code = child.ended.await.unwrap_or(255);
        let has_own_pid_namespace = container.pid == PidNamespace::Own;
        state.end = Some(finish(&shim, &live, code, has_own_pid_namespace, pumps).await);
        record(&shim, &state);
        shim.containers.borrow_mut().remove(&container.id);
        // There may be no subscriber.
        let _ = shim.ends.send(container.id);
    });
    Ok(running)
}

/// Starts a container with the built-in runtime.
async fn start(
    shim: &Shim,
    container: &Container,
    host: BorrowedFd<'_>,
    streams: Vec<OwnedFd>,
) -> Result<Launched, LaunchError> {
    let owner = namespace_owner(shim, &container.pid)?;
    let namespace = owner
        .map(|pid| File::open(format!("/proc/{pid}/ns/pid")))
        .transpose()?;
    let into = match (&container.pid, &namespace) {
        (PidNamespace::Own, _) => PidTarget::New,
        (_, Some(namespace)) => PidTarget::Existing(namespace.as_fd()),
        (_, None) => PidTarget::Host,
    };
    let task = Task::Start(Box::new(container.spec.clone()));
    let mut descriptors: Vec<BorrowedFd<'_>> = streams.iter().map(AsFd::as_fd).collect();
    descriptors.extend(shim.user_namespace.as_ref().map(AsFd::as_fd));
    descriptors.push(host);
    launch(shim, &task, &descriptors, into).await
}

/// Writes a container's state to disk, or keeps it in memory for the server if that fails.
fn record(shim: &Shim, state: &Unrecorded) {
    let mut unrecorded = shim.unrecorded.borrow_mut();
    let is_start_missing = unrecorded.remove(&state.id).is_some() || state.end.is_none();
    // Forgets containers that the server has recorded or removed since.
    unrecorded
        .retain(|_, other| other.directory.exists() && files::read(&other.directory).1.is_none());
    let write = || {
        if is_start_missing {
            files::started(&state.directory, &state.running)?;
        }
        let end = state.end.as_ref();
        end.map_or(Ok(()), |end| files::ended(&state.directory, end))
    };
    if let Err(error) = write() {
        super::log_error(&format!(
            "failed to record the state of container {}: {error}",
            state.id
        ));
        unrecorded.insert(state.id.clone(), state.clone());
    }
}

/// Waits until all of a container's processes have exited, and returns its exit record.
async fn finish(
    shim: &Shim,
    live: &RunningContainer,
    code: i32,
    has_own_pid_namespace: bool,
    mut pumps: tokio::task::JoinSet<()>,
) -> End {
    if !has_own_pid_namespace {
        // It was not PID 1 of its namespace, so the kernel has not killed the other processes.
        crate::cgroup::kill(&live.groups).await;
    }
    let mut out_of_memory = crate::cgroup::out_of_memory(&live.groups);
    if let Some(oci) = &shim.oci {
        out_of_memory |= oci.is_out_of_memory(code);
        oci.delete(shim, &live.id).await;
    }
    live.attached.make_room();
    let drained = async { while pumps.join_next().await.is_some() {} };
    let _ = tokio::time::timeout(DRAIN_MAX, drained).await;
    let end = End {
        code,
        at: now(),
        out_of_memory,
    };
    crate::cgroup::remove(&live.groups).await;
    live.attached.end();
    end
}

/// Spawns init, and waits until it has executed the program or failed.
pub(super) async fn launch(
    shim: &Shim,
    task: &Task,
    descriptors: &[BorrowedFd<'_>],
    into: PidTarget<'_>,
) -> Result<Launched, LaunchError> {
    let (channel, theirs) = Channel::pair()?;
    let is_first = matches!(into, PidTarget::New);
    let mut child = shim.children.spawn("init", theirs, is_first)?;
    channel.send(task, descriptors).await?;
    match into {
        PidTarget::Existing(namespace) => channel.send(&(), &[namespace]).await?,
        PidTarget::Host | PidTarget::New => channel.send(&(), &[]).await?,
    }
    let mut response = channel.receive().await?;
    // Only the first message comes from a process that no container can tamper with.
    if let Some((InitResponse::Forked(pid), _)) = response {
        child = shim.children.track(pid);
        channel.send(&(), &[]).await?;
        response = channel.receive().await?;
    }
    let error = match response {
        None | Some((InitResponse::Forked(_), _)) => LaunchError::Exited,
        Some((InitResponse::Failed(text), _)) => LaunchError::Init(text),
        Some((InitResponse::Ready(user), mut descriptors)) => match channel.receive().await? {
            Some((InitResponse::Failed(text), _)) => LaunchError::Init(text),
            // `exec` has closed the socket.
            _ => {
                let terminal = descriptors.pop();
                return Ok(Launched {
                    child,
                    user,
                    terminal,
                });
            }
        },
    };
    // The caller removes the cgroup, which init must have left by then.
    let _ = child.ended.await;
    Err(error)
}

fn streams(container: &Container) -> io::Result<(ShimEnds, Vec<OwnedFd>)> {
    let mut ours = ShimEnds {
        input: None,
        outputs: Vec::new(),
    };
    if container.spec.process.terminal {
        return Ok((ours, Vec::new()));
    }
    let input = if container.stdin {
        let (theirs, input) = pipe_with(PipeFlags::CLOEXEC)?;
        ours.input = Some(input);
        theirs
    } else {
        File::open("/dev/null")?.into()
    };
    let mut theirs = vec![input];
    for name in ["stdout", "stderr"] {
        let (output, end) = pipe_with(PipeFlags::CLOEXEC)?;
        ours.outputs.push((output, name));
        theirs.push(end);
    }
    Ok((ours, theirs))
}

/// A process in the PID namespace that a container joins, if it joins one.
pub(super) fn namespace_owner(shim: &Shim, wanted: &PidNamespace) -> io::Result<Option<i32>> {
    match wanted {
        PidNamespace::Own | PidNamespace::Host => Ok(None),
        PidNamespace::Pod => match &shim.pause {
            Some(pause) => Ok(Some(pause.pid)),
            None => Err(io::Error::other("pod has no shared PID namespace")),
        },
        PidNamespace::Target(id) => match shim.containers.borrow().get(id) {
            Some(live) => Ok(Some(live.pid)),
            None => Err(io::Error::other(format!(
                "target container {id} is not running"
            ))),
        },
    }
}

impl RunningContainer {
    /// Reopens the log file after rotation.
    pub(super) fn reopen(&self) -> io::Result<()> {
        match &mut *self.log.borrow_mut() {
            Some(log) => log.reopen(),
            None => Ok(()),
        }
    }

    /// Copies the program's output to its log and to attached clients.
    async fn pump(self: Rc<Self>, stream: Rc<Stream>, name: &'static str) {
        let mut buffer = vec![0; 16 << 10];
        let mut lines = Lines::new(name);
        while let Ok(length @ 1..) = stream.read(&mut buffer).await {
            self.write_log(&lines.add(&buffer[..length], Timestamp::now()));
            self.attached.broadcast(&buffer[..length], name).await;
        }
        self.write_log(&lines.end(Timestamp::now()));
    }

    fn write_log(&self, lines: &[u8]) {
        if let Some(log) = &mut *self.log.borrow_mut() {
            // A full disk must not stop the program.
            let _ = log.write(lines);
        }
    }
}

fn now() -> i64 {
    Timestamp::now().as_nanosecond() as i64
}

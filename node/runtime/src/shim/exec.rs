//! Exec and attach in the shim: starts extra processes in a container, and connects clients to its streams.

use std::cell::RefCell;
use std::fs::File;
use std::os::fd::{AsFd, OwnedFd};
use std::rc::Rc;

use super::attached::Listener;
use super::children::PidTarget;
use super::container::{LaunchError, Launched, RunningContainer, launch};
use super::pod::Shim;
use crate::message::{Done, Ended, Kill, NOT_RUNNING, Running, Started, Task};
use crate::spec::Process;
use crate::stream::Stream;
use ipc::Channel;

/// Starts a process in a container, and reports its start and later its exit.
pub(super) async fn exec(
    shim: &Shim,
    connection: &Channel,
    container: &str,
    command: Vec<String>,
    terminal: bool,
    streams: Vec<OwnedFd>,
) -> std::io::Result<()> {
    let live = shim.containers.borrow().get(container).cloned();
    let Some(live) = live else {
        let text = "cannot exec in a stopped container".to_owned();
        return connection.send(&Started::Err(text), &[]).await;
    };
    let process = crate::plan::exec(&live.process, command, terminal);
    let launched = match &shim.oci {
        Some(oci) => oci
            .exec(shim, &live, process, streams)
            .await
            .map_err(|error| error.to_string()),
        None => match enter(shim, &live, process, streams).await {
            Ok(launched) => Ok((launched, None)),
            Err(LaunchError::Io(error)) => return Err(error),
            Err(error) => Err(error.to_string()),
        },
    };
    let (
        Launched {
            child,
            user,
            terminal,
        },
        selector,
    ) = match launched {
        Ok(launched) => launched,
        Err(text) => return connection.send(&Started::Err(text), &[]).await,
    };
    let running = Running {
        pid: child.pid,
        at: 0,
        user,
    };
    let terminal: Vec<_> = terminal.iter().map(AsFd::as_fd).collect();
    // If the start took longer than the timeout, the server has left, and its `Kill` is still to be read.
    _ = connection.send(&Started::Ok(running), &terminal).await;
    drop(terminal);
    let mut ended = child.ended;
    let code = tokio::select! {
        // The PID of a process that has been reaped may be another's.
        biased;
        code = &mut ended => code,
        order = connection.receive::<Kill>() => {
            if let Ok(Some(_)) = order {
                match shim.gvisor() {
                    // It fails if the process has just exited.
                    Some(gvisor) => drop(gvisor.signal(shim, &live.id, selector.as_deref(), libc::SIGKILL).await),
                    None => kill_with_children(child.pid),
                }
            }
            // If the server disconnects, the process keeps running.
            ended.await
        }
    };
    connection.send(&Ended(code.unwrap_or(255)), &[]).await
}

/// The process leads a session, so its children are in its process group unless they have left it.
fn kill_with_children(pid: i32) {
    if let Some(group) = rustix::process::Pid::from_raw(pid) {
        _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
    }
    super::signal(pid, rustix::process::Signal::KILL);
}

/// Starts a process with the built-in runtime.
async fn enter(
    shim: &Shim,
    live: &RunningContainer,
    process: Process,
    streams: Vec<OwnedFd>,
) -> Result<Launched, LaunchError> {
    let first = pidfd(live.pid)?;
    let task = Task::Enter {
        groups: crate::cgroup::for_exec(&live.groups, live.pid),
        process: Box::new(process),
    };
    let mut descriptors: Vec<_> = streams.iter().map(AsFd::as_fd).collect();
    descriptors.extend(shim.user_namespace.as_ref().map(AsFd::as_fd));
    descriptors.push(first.as_fd());
    let namespace = File::open(format!("/proc/{}/ns/pid", live.pid))?;
    launch(
        shim,
        &task,
        &descriptors,
        PidTarget::Existing(namespace.as_fd()),
    )
    .await
}

fn pidfd(pid: i32) -> std::io::Result<OwnedFd> {
    let pid = rustix::process::Pid::from_raw(pid).ok_or(std::io::ErrorKind::NotFound)?;
    Ok(rustix::process::pidfd_open(
        pid,
        rustix::process::PidfdFlags::empty(),
    )?)
}

/// Attaches pipes to a container's stdio: stdin, if requested, then stdout and stderr.
pub(super) async fn attach(
    live: Option<Rc<RunningContainer>>,
    connection: &Channel,
    stdin: bool,
    seen: Option<[u64; 2]>,
    streams: Vec<OwnedFd>,
) -> std::io::Result<()> {
    let Some(live) = live else {
        let text = NOT_RUNNING.to_owned();
        return connection.send(&Done::Err(text), &[]).await;
    };
    let streams = streams.into_iter().map(Stream::new);
    let mut streams = streams.collect::<std::io::Result<Vec<_>>>()?.into_iter();
    let input = if stdin { streams.next() } else { None };
    let listener = Listener {
        output: streams.next(),
        errors: streams.next(),
    };
    let listener = live.attached.join(listener, seen);
    connection.send(&Done::Ok(()), &[]).await?;
    // A slow client must not keep the log of an exited container open.
    let container = Rc::downgrade(&live);
    let leaving = async {
        // The server sends nothing more, and closes the connection at the end of the session.
        _ = connection.receive::<()>().await;
        if let Some(live) = container.upgrade() {
            live.attached.leave(&listener);
        }
    };
    tokio::join!(copy_input(input, live), leaving);
    Ok(())
}

/// Copies an attached client's input to the container.
async fn copy_input(input: Option<Stream>, live: Rc<RunningContainer>) {
    let Some(input) = input else { return };
    let Some(program) = live.input.borrow().clone() else {
        return;
    };
    let mut buffer = vec![0; 4 << 10];
    while let Ok(length @ 1..) = input.read(&mut buffer).await {
        if program.write_all(&buffer[..length]).await.is_err() {
            return;
        }
    }
    drop(program);
    if live.stdin_once {
        RefCell::take(&live.input);
    }
}

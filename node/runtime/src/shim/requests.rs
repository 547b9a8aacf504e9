//! The shim's request handlers. Each connection from the server carries one request.

use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, OwnedFd};
use std::rc::Rc;
use std::time::Duration;

use rustix::process::Signal;

use super::pod::Shim;
use super::{container, exec};
use crate::message::{Done, NOT_RUNNING, Request};
use ipc::Channel;

/// Serves a connection's request.
pub(super) async fn serve(shim: Rc<Shim>, connection: Channel) {
    let served = async {
        match connection.receive::<Request>().await? {
            Some((request, descriptors)) => handle(&shim, &connection, request, descriptors).await,
            None => Ok(()),
        }
    };
    // The server may have disconnected.
    let _: io::Result<()> = served.await;
}

async fn handle(
    shim: &Rc<Shim>,
    connection: &Channel,
    request: Request,
    descriptors: Vec<OwnedFd>,
) -> io::Result<()> {
    if let Request::Signal { container, .. } = &request {
        let mut starting = shim.starting.subscribe();
        // It cannot fail, since the shim has the sender.
        let _ = starting.wait_for(|all| !all.contains(container)).await;
    }
    let live = |id: &str| shim.containers.borrow().get(id).cloned();
    let gone = || Done::Err(NOT_RUNNING.to_owned());
    let done = match request {
        Request::StartSandbox {
            id,
            hostname,
            groups,
        } => {
            let started = match shim.gvisor() {
                Some(gvisor) => gvisor
                    .start_sandbox(shim, id, &hostname, groups)
                    .await
                    .map_err(|error| format!("failed to start the gVisor sandbox: {error}")),
                None => Err("the pod does not use gVisor".to_owned()),
            };
            return connection.send(&started, &[]).await;
        }
        Request::Run(wanted) => {
            let id = wanted.id.clone();
            shim.starting.send_if_modified(|all| all.insert(id.clone()));
            let started = match shim.stopping.get() {
                false => container::run(shim, *wanted, descriptors.first()).await,
                true => Err("the pod is being stopped".to_owned()),
            };
            shim.starting.send_if_modified(|all| all.remove(&id));
            return connection.send(&started, &[]).await;
        }
        Request::Exec {
            container,
            command,
            terminal,
        } => {
            return exec::exec(shim, connection, &container, command, terminal, descriptors).await;
        }
        Request::Attach {
            container,
            stdin,
            seen,
        } => {
            return exec::attach(live(&container), connection, stdin, seen, descriptors).await;
        }
        Request::Watch => return watch(shim, connection).await,
        Request::Unrecorded => {
            let all: Vec<_> = shim.unrecorded.borrow().values().cloned().collect();
            return connection.send(&Ok::<_, String>(all), &[]).await;
        }
        Request::Connect { port } => return connect(connection, port).await,
        Request::Signal {
            container,
            signal,
            all,
        } => match (live(&container), shim.gvisor()) {
            (None, _) => gone(),
            (Some(_), Some(gvisor)) => {
                let sent = gvisor.signal(shim, &container, all.then_some("--all"), signal);
                sent.await
                    .map_err(|error| format!("failed to send signal {signal}: {error}"))
            }
            (Some(live), None) if all => {
                kill(&live).await;
                Ok(())
            }
            (Some(live), None) => rustix::process::Pid::from_raw(live.pid)
                .map_or(Ok(()), |pid| sys::process::kill(pid, signal))
                .map_err(|error| format!("failed to send signal {signal}: {error}")),
        },
        Request::Resize { container, size } => match live(&container) {
            None => gone(),
            Some(live) => match &live.terminal {
                Some(terminal) => terminal.resize(size).map_err(|error| error.to_string()),
                None => Err("container has no terminal".to_owned()),
            },
        },
        Request::Reopen { container } => match live(&container) {
            None => gone(),
            Some(live) => live.reopen().map_err(|error| error.to_string()),
        },
        Request::End => {
            end(shim).await;
            connection.send(&Done::Ok(()), &[]).await?;
            shim.stop.notify_one();
            return Ok(());
        }
    };
    connection.send(&done, &[]).await
}

/// Reports each container exit. A watcher that lags gets an empty ID, and rereads all state.
async fn watch(shim: &Shim, connection: &Channel) -> io::Result<()> {
    use tokio::sync::broadcast::error::RecvError;
    let mut ends = shim.ends.subscribe();
    connection.send(&Done::Ok(()), &[]).await?;
    loop {
        let id = match ends.recv().await {
            Ok(id) => id,
            Err(RecvError::Lagged(_)) => String::new(),
            Err(RecvError::Closed) => return Ok(()),
        };
        connection.send(&id, &[]).await?;
    }
}

/// Connects to a port from within the pod's network namespace.
async fn connect(connection: &Channel, port: u16) -> io::Result<()> {
    let stream = match tokio::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await {
        Err(_) => tokio::net::TcpStream::connect((std::net::Ipv6Addr::LOCALHOST, port)).await,
        stream => stream,
    };
    match stream {
        Ok(stream) => connection.send(&Done::Ok(()), &[stream.as_fd()]).await,
        Err(error) => {
            let cause = crate::text::os(&error);
            let text = format!("failed to connect to localhost:{port} inside the pod: {cause}");
            connection.send(&Done::Err(text), &[]).await
        }
    }
}

/// Kills all containers and the pod's shared processes.
pub(super) async fn end(shim: &Shim) {
    shim.stopping.set(true);
    let mut ends = shim.ends.subscribe();
    let live: Vec<_> = shim.containers.borrow().values().cloned().collect();
    match shim.gvisor() {
        Some(gvisor) => gvisor.kill_sandbox().await,
        None => {
            for live in live {
                kill(&live).await;
                super::signal(live.pid, Signal::KILL);
            }
        }
    }
    while !shim.containers.borrow().is_empty() {
        // A process in an uninterruptible system call may take long to die.
        let _ = tokio::time::timeout(Duration::from_secs(1), ends.recv()).await;
    }
    if let Some(gvisor) = shim.gvisor() {
        gvisor.remove_sandbox().await;
    }
    if let Some(pause) = &shim.pause {
        super::signal(pause.pid, Signal::KILL);
    }
}

/// Kills a container. Its main process goes first: it could otherwise react to the death of a child, and even exit with 0.
async fn kill(live: &container::RunningContainer) {
    // A container that is being cleaned up has no main process, and its PID may be another's.
    let processes = crate::cgroup::processes(&live.groups);
    if live.groups.is_empty() || processes.iter().any(|it| it.as_raw_pid() == live.pid) {
        super::signal(live.pid, Signal::KILL);
    }
    crate::cgroup::kill(&live.groups).await;
}

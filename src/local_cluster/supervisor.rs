//! The part of a node's process 1 that runs Pintle, restarts it, and reaps orphans. The node outlives Pintle, so that
//! what keeps that from starting can be repaired in a shell.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use anyhow::Context;
use rustix::process::{Pid, Signal, WaitOptions, kill_process};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixDatagram, UnixListener, UnixStream};
use tokio::signal::unix::{self, SignalKind, signal};
use tokio::time::{Instant, sleep_until, timeout};

use super::service::{READY, Request, SOCKET, STATE, State};
use super::{node_files, note};

const NOTIFY_SOCKET: &str = "/run/node/notify";
const RESTART_DELAY: Duration = Duration::from_secs(2);
/// How long Pintle gets to exit after a request to stop, as under systemd.
const STOP_TIMEOUT: Duration = Duration::from_secs(90);
/// A client sends its request right after it has connected.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Supervisor<F> {
    /// Prepares a start, and returns its command.
    prepare: F,
    state: State,
    pid: Option<Pid>,
    /// False from a request to stop until one to start.
    is_wanted: bool,
    /// When to kill a process that is stopping, or to replace one that has exited.
    deadline: Instant,
    exits: unix::Signal,
}

impl<F: FnMut() -> Command> Supervisor<F> {
    pub(crate) fn new(prepare: F) -> io::Result<Self> {
        Ok(Self {
            prepare,
            state: State::Stopped,
            pid: None,
            is_wanted: true,
            deadline: Instant::now(),
            exits: signal(SignalKind::child())?,
        })
    }

    /// Runs the service until `terminate`. Then stops it, and runs `last` to its end.
    pub(crate) async fn run(
        mut self,
        mut terminate: unix::Signal,
        last: &mut Command,
    ) -> anyhow::Result<()> {
        let notifications = UnixDatagram::bind(NOTIFY_SOCKET)?;
        let requests = UnixListener::bind(SOCKET)?;
        let mut message = [0; 256];
        self.start();
        loop {
            let has_deadline = matches!(
                self.state,
                State::Stopping | State::Restarting | State::Failed
            );
            tokio::select! {
                // What a process has sent is read before its exit is noticed.
                biased;
                _ = terminate.recv() => break,
                Ok(length) = notifications.recv(&mut message) => self.on_notification(&message[..length]),
                () = reap_until(self.pid, &mut self.exits) => self.on_exit(),
                Ok((client, _)) = requests.accept() => {
                    // A client that has left needs no response.
                    let _ = self.serve(client).await;
                }
                () = sleep_until(self.deadline), if has_deadline => self.on_deadline(),
            }
        }
        drop(requests);
        self.stop();
        if self.pid.is_some() {
            reap_until(self.pid, &mut self.exits).await;
        }
        reap_until(Some(spawn(last)?), &mut self.exits).await;
        Ok(())
    }

    async fn serve(&mut self, mut client: UnixStream) -> io::Result<()> {
        let request = timeout(REQUEST_TIMEOUT, client.read_u8()).await??;
        if request == Request::Start as u8 {
            self.start();
        } else if request == Request::Stop as u8 {
            self.stop();
        } else {
            return Ok(());
        }
        client.write_u8(request).await
    }

    fn start(&mut self) {
        self.is_wanted = true;
        if self.pid.is_some() {
            return;
        }
        match spawn((self.prepare)().env("NOTIFY_SOCKET", NOTIFY_SOCKET)) {
            Ok(pid) => {
                self.pid = Some(pid);
                self.enter(State::Starting);
            }
            Err(error) => {
                note(&format!("pintle cluster: {error:#}"));
                self.retry(State::Failed);
            }
        }
    }

    fn stop(&mut self) {
        self.is_wanted = false;
        if self.pid.is_none() {
            self.enter(State::Stopped);
        } else if self.state != State::Stopping {
            self.end_with(Signal::TERM);
            self.enter(State::Stopping);
        }
    }

    fn on_notification(&mut self, message: &[u8]) {
        if self.state == State::Starting && message.starts_with(b"READY=1") {
            // A token serves one join. Usually there is none.
            let _ = fs::remove_file(node_files::TOKEN);
            self.enter(State::Running);
        }
    }

    fn on_exit(&mut self) {
        self.pid = None;
        match self.state {
            State::Stopping if self.is_wanted => self.start(),
            State::Stopping => {
                note("Pintle was stopped with systemctl.");
                self.enter(State::Stopped);
            }
            State::Running => self.retry(State::Restarting),
            _ => self.retry(State::Failed),
        }
    }

    fn on_deadline(&mut self) {
        if self.state == State::Stopping {
            self.end_with(Signal::KILL);
        } else {
            self.start();
        }
    }

    fn retry(&mut self, state: State) {
        self.deadline = Instant::now() + RESTART_DELAY;
        self.enter(state);
    }

    fn end_with(&mut self, signal: Signal) {
        self.deadline = Instant::now() + STOP_TIMEOUT;
        if let Some(pid) = self.pid {
            // It may have exited just now.
            let _ = kill_process(pid, signal);
        }
    }

    fn enter(&mut self, state: State) {
        self.state = state;
        // To exit would kill the node's pods.
        if let Err(error) = publish(state) {
            note(&format!("failed to write {STATE}: {error}"));
        }
    }
}

fn publish(state: State) -> io::Result<()> {
    if state == State::Running {
        fs::write(READY, "")?;
    } else if Path::new(READY).exists() {
        fs::remove_file(READY)?;
    }
    osutil::fs::write_private(Path::new(STATE), &serde_json::to_vec(&state)?)
}

fn spawn(command: &mut Command) -> anyhow::Result<Pid> {
    let child = command.spawn().context("failed to run pintle")?;
    Ok(Pid::from_child(&child))
}

/// Reaps children until this one has exited, or for ever.
async fn reap_until(pid: Option<Pid>, exits: &mut unix::Signal) {
    loop {
        match rustix::process::wait(WaitOptions::NOHANG) {
            Ok(Some((exited, _))) if Some(exited) == pid => return,
            Ok(Some(_)) => {}
            Ok(None) | Err(_) => {
                exits.recv().await;
            }
        }
    }
}

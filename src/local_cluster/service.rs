//! Pintle as the service of a node: its state, and the requests that stop and start it.
//!
//! ```text
//! systemctl, `cluster start` ─ Request ─▶ /run/node/service.sock ─▶ supervisor ─▶ pintle up, pintle join
//!                            ◀─ State ─── /run/node/service ◀───────────┘
//! ```
//!
//! The supervisor acknowledges a request after it has published the state that results, so a client never takes an
//! earlier state for the outcome.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::process::Process;

/// Exists on a node while Pintle is ready. Unlike the state, the nodes of every release have it.
pub(crate) const READY: &str = "/run/node/ready";
pub(super) const STATE: &str = "/run/node/service";
pub(super) const SOCKET: &str = "/run/node/service.sock";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum State {
    Starting,
    Running,
    Stopping,
    /// It stays down until it is started, or the node boots.
    Stopped,
    /// It has exited after it was ready, and is about to be started again.
    Restarting,
    /// It has exited before it was ready, and is about to be started again.
    Failed,
}

/// A request is one byte, which comes back as the acknowledgement.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Request {
    Start = b'+',
    Stop = b'-',
}

/// The state on the node with this process 1. `None` early in its boot, and if an earlier release has started it.
pub(crate) fn state(init: &Process) -> Option<State> {
    read_state(&init.entry(&format!("root{STATE}"))).ok()
}

/// Starts Pintle on the node with this process 1, unless it runs.
pub(crate) fn resume(init: &Process) -> io::Result<()> {
    match state(init) {
        None | Some(State::Starting | State::Running) => Ok(()),
        Some(_) => send(&init.entry(&format!("root{SOCKET}")), Request::Start),
    }
}

pub(super) fn read_state(path: &Path) -> io::Result<State> {
    Ok(serde_json::from_slice(&fs::read(path)?)?)
}

pub(super) fn send(socket: &Path, request: Request) -> io::Result<()> {
    let mut stream = UnixStream::connect(socket)?;
    stream.write_all(&[request as u8])?;
    stream.read_exact(&mut [0])
}

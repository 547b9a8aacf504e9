//! Notifications to systemd from `pintle up` and `pintle join`.
//!
//! The store reports readiness on `NOTIFY_SOCKET` as soon as it serves, which is too early for a cluster. So the
//! process moves the variable to a name of its own, by executing itself again: changing it in place is unsafe.

use std::ffi::OsString;
use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;

const SYSTEMDS: &str = "NOTIFY_SOCKET";
const OWN: &str = "PINTLE_NOTIFY_SOCKET";

/// Hides systemd's socket from the roles. It returns only if there is nothing to hide, or on failure.
pub(crate) fn take_socket() -> io::Result<()> {
    let Some(socket) = variable(SYSTEMDS) else {
        return Ok(());
    };
    let mut arguments = std::env::args_os();
    Err(Command::new(std::env::current_exe()?)
        .arg0(arguments.next().unwrap_or_default())
        .args(arguments)
        .env_remove(SYSTEMDS)
        .env(OWN, socket)
        .exec())
}

/// Reports that the API server and the node are ready.
pub(crate) fn ready() {
    send("READY=1\n");
}

/// Requests this much time to stop, whatever the unit's `TimeoutStopSec` is.
pub(super) fn stopping(within: Duration) {
    send(&format!(
        "STOPPING=1\nEXTEND_TIMEOUT_USEC={}\n",
        within.as_micros()
    ));
}

/// Whether systemd has started this process, with any type of unit.
pub(super) fn is_supervised() -> bool {
    variable(OWN).is_some() || variable("INVOCATION_ID").is_some()
}

fn send(message: &str) {
    let Some(socket) = variable(OWN) else {
        return;
    };
    let address = match socket.as_encoded_bytes() {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name),
        _ => SocketAddr::from_pathname(&socket),
    };
    let sent =
        address.and_then(|to| UnixDatagram::unbound()?.send_to_addr(message.as_bytes(), &to));
    if let Err(error) = sent {
        tracing::warn!(%error, "failed to notify systemd");
    }
}

fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

//! systemd: the syntax of units, their files, `systemctl`, and readiness notification for `Type=notify`.

mod error;
pub mod files;
pub mod syntax;
pub mod systemctl;

use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

pub use error::Error;

/// Sends `READY=1` to `NOTIFY_SOCKET`, which is a path or `@` and an abstract name. Does nothing if the
/// variable is unset or empty.
///
/// # Errors
/// The message cannot be sent.
pub fn notify_ready() -> io::Result<()> {
    let socket = std::env::var_os("NOTIFY_SOCKET").unwrap_or_default();
    let address = match socket.as_encoded_bytes() {
        [] => return Ok(()),
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(&socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(b"READY=1\n", &address)?;
    Ok(())
}

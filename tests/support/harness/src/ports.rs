//! Ephemeral port allocation for test servers.
//!
//! A server that does not print its port must be given one before it starts. The port is reserved, or the kernel could
//! hand it to another test before the server binds it, or between two runs of the server.

#[cfg(test)]
mod tests;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Mutex, PoisonError};

use socket2::{Domain, Socket, Type};

use crate::Error;

/// A TCP port on 127.0.0.1 on which nothing listens, reserved until this process exits. A listener needs
/// `SO_REUSEADDR`, which Rust and Go set by default.
///
/// # Errors
/// [`Error::Io`] when the kernel has no port left.
pub fn free_port() -> Result<u16, Error> {
    static HELD: Mutex<Vec<Reserved>> = Mutex::new(Vec::new());
    let reserved = Reserved::new()?;
    let port = reserved.port();
    let mut held = HELD.lock().unwrap_or_else(PoisonError::into_inner);
    held.push(reserved);
    Ok(port)
}

/// A TCP port on 127.0.0.1 that stays free for one server, over all its restarts, until this is
/// dropped.
///
/// A socket holds it, bound but not listening, so that the kernel does not hand it out as an ephemeral port while the
/// server is down. The server can still bind it explicitly, since both sockets set `SO_REUSEADDR`.
#[derive(Debug)]
pub(crate) struct Reserved {
    port: u16,
    _socket: Socket,
}

impl Reserved {
    pub(crate) fn new() -> Result<Reserved, Error> {
        let fail = || Error::io("reserve a port on", "127.0.0.1");
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).map_err(fail())?;
        socket.set_reuse_address(true).map_err(fail())?;
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        socket.bind(&any.into()).map_err(fail())?;
        let address = socket.local_addr().map_err(fail())?;
        let port = address.as_socket().map_or(0, |address| address.port());
        Ok(Reserved {
            port,
            _socket: socket,
        })
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }
}

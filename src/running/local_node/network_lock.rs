//! The lock that a running node holds on its network namespace.

use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use anyhow::Context as _;

/// Abstract sockets belong to the network namespace.
const SOCKET: &str = "pintle-node";

/// Excludes other nodes from this network namespace for as long as it lives.
#[derive(Debug)]
pub(crate) struct NetworkLock(
    #[expect(dead_code, reason = "the name goes with the socket")] UnixDatagram,
);

impl NetworkLock {
    /// None if a node is running in this network namespace.
    pub(crate) fn try_take() -> anyhow::Result<Option<Self>> {
        match UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(SOCKET)?) {
            Ok(socket) => Ok(Some(Self(socket))),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => Ok(None),
            Err(error) => Err(error).context("failed to lock the network namespace"),
        }
    }

    /// Whether a node is running in this network namespace. It takes no lock.
    pub(super) fn is_taken() -> bool {
        let connect = |address: SocketAddr| UnixDatagram::unbound()?.connect_addr(&address);
        SocketAddr::from_abstract_name(SOCKET)
            .and_then(connect)
            .is_ok()
    }
}

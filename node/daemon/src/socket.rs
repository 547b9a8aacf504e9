//! The sockets that a daemon serves.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::net::{SocketType, sockopt};
use serde::{Deserialize, Serialize};

/// Sockets by the address that they are bound to.
pub type Sockets = BTreeMap<Address, Socket>;

/// The address that a socket is bound to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Address {
    /// That of a listener.
    Tcp(SocketAddr),
    /// That of a datagram socket.
    Udp(SocketAddr),
}

/// A bound socket that does not block.
#[derive(Debug)]
pub enum Socket {
    /// A listener.
    Tcp(TcpListener),
    /// A datagram socket.
    Udp(UdpSocket),
}

impl Socket {
    /// Identifies a descriptor. Fails for all but a TCP listener and a UDP socket.
    pub fn new(descriptor: impl Into<OwnedFd>) -> io::Result<(Address, Self)> {
        let descriptor = descriptor.into();
        rustix::io::ioctl_fionbio(&descriptor, true)?;
        match sockopt::socket_type(&descriptor)? {
            SocketType::STREAM if sockopt::socket_acceptconn(&descriptor)? => {
                let listener = TcpListener::from(descriptor);
                Ok((Address::Tcp(listener.local_addr()?), Self::Tcp(listener)))
            }
            SocketType::DGRAM => {
                let socket = UdpSocket::from(descriptor);
                Ok((Address::Udp(socket.local_addr()?), Self::Udp(socket)))
            }
            _ => Err(io::Error::other("not a TCP listener or a UDP socket")),
        }
    }

    /// Another descriptor of the same socket.
    pub fn try_clone(&self) -> io::Result<Self> {
        Ok(match self {
            Self::Tcp(listener) => Self::Tcp(listener.try_clone()?),
            Self::Udp(socket) => Self::Udp(socket.try_clone()?),
        })
    }
}

impl AsFd for Socket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        match self {
            Self::Tcp(listener) => listener.as_fd(),
            Self::Udp(socket) => socket.as_fd(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;
    use std::os::unix::net::UnixDatagram;

    use super::*;

    #[test]
    fn only_listeners_and_udp_sockets_are_accepted() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        assert!(Socket::new(TcpStream::connect(address).unwrap()).is_err());
        assert!(Socket::new(UnixDatagram::unbound().unwrap()).is_err());
        assert!(Socket::new(io::pipe().unwrap().0).is_err());
        assert_eq!(Socket::new(listener).unwrap().0, Address::Tcp(address));
    }
}

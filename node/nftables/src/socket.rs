//! The netfilter netlink socket: sends batches, and reads the kernel's acknowledgements and errors.

use std::os::fd::OwnedFd;

use rustix::io::Errno;
use rustix::net::netlink::{NETFILTER, SocketAddrNetlink};
use rustix::net::sockopt;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, recv, sendto, socket_with,
};

use crate::batch::{Batch, header};

const ERROR: u16 = 2;
const DONE: u16 = 3;
const HEADER: usize = 16;
/// The socket's receive buffer size: the kernel reports every error of a batch with a copy of the failed message.
const RECEIVE_BUFFER_BYTES: usize = 1 << 20;
/// The read buffer size, twice the kernel's largest datagram.
const BUFFER: usize = 64 << 10;

/// Why a request failed. A failed batch changes nothing.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The netfilter netlink socket failed.
    #[error("nftables netlink socket error: {0}")]
    Socket(#[source] Errno),
    /// The kernel rejected a change, and with it the batch.
    #[error("kernel rejected {object}: {source}")]
    Refused {
        /// The change's object: kind, name and table.
        object: String,
        /// The kernel's error code.
        source: Errno,
    },
    /// The kernel sent neither an ACK nor an error.
    #[error("kernel did not acknowledge the nftables transaction")]
    Silent,
}

impl Error {}

/// Sends a batch as it is, and waits for the kernel's answer.
pub(crate) fn commit(batch: &Batch) -> Result<(), Error> {
    if batch.is_empty() {
        return Ok(());
    }
    let mut socket = Socket::open()?;
    socket.send(&batch.bytes())?;
    let last = u32::try_from(batch.len()).unwrap_or(u32::MAX);
    let mut done = false;
    while let Some(replies) = socket.receive()? {
        for reply in replies {
            match reply.errno {
                None => done |= reply.sequence == last,
                Some(source) => {
                    let object = batch
                        .object(reply.sequence)
                        .unwrap_or("the nftables transaction");
                    return Err(Error::Refused {
                        object: object.to_owned(),
                        source,
                    });
                }
            }
        }
    }
    if done { Ok(()) } else { Err(Error::Silent) }
}

/// [`Socket::query`] on a socket of its own.
pub(crate) fn query<T>(
    kind: u16,
    flags: u16,
    family: u8,
    attributes: &[u8],
    parse: impl Fn(&[u8]) -> Option<T>,
) -> Result<Vec<T>, Error> {
    Socket::open()?.query(kind, flags, family, attributes, parse)
}

/// A netlink socket. The kernel handles a request within the send call, so a receive never blocks.
pub(crate) struct Socket {
    socket: OwnedFd,
    buffer: Vec<u8>,
}

/// One message from the kernel.
struct Reply<'a> {
    /// The request's sequence number.
    sequence: u32,
    /// The request's error, if any.
    errno: Option<Errno>,
    /// The payload after the two headers; empty for an ACK.
    content: &'a [u8],
}

impl Socket {
    pub(crate) fn open() -> Result<Self, Error> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = socket_with(
            AddressFamily::NETLINK,
            SocketType::RAW,
            flags,
            Some(NETFILTER),
        )
        .map_err(Error::Socket)?;
        // In a user namespace `net.core.rmem_max` cannot be exceeded.
        sockopt::set_socket_recv_buffer_size_force(&socket, RECEIVE_BUFFER_BYTES)
            .or_else(|_| sockopt::set_socket_recv_buffer_size(&socket, RECEIVE_BUFFER_BYTES))
            .map_err(Error::Socket)?;
        Ok(Self {
            socket,
            buffer: vec![0; BUFFER],
        })
    }

    /// Sends one request outside a batch, and returns the replies that `parse` accepts.
    pub(crate) fn query<T>(
        &mut self,
        kind: u16,
        flags: u16,
        family: u8,
        attributes: &[u8],
        parse: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<Vec<T>, Error> {
        let mut request = Vec::new();
        header(&mut request, kind, flags, 0, family, 0, attributes.len());
        request.extend_from_slice(attributes);
        self.send(&request)?;
        let mut found = Vec::new();
        while let Some(replies) = self.receive()? {
            for reply in replies {
                if let Some(errno) = reply.errno {
                    return Err(Error::Socket(errno));
                }
                found.extend(parse(reply.content));
            }
        }
        Ok(found)
    }

    /// Sends messages as one datagram.
    fn send(&self, bytes: &[u8]) -> Result<(), Error> {
        // The send buffer must hold the whole batch and the kernel's overhead.
        let size = bytes.len() + BUFFER;
        // In a user namespace `net.core.wmem_max` cannot be exceeded, and a larger batch fails with EMSGSIZE.
        sockopt::set_socket_send_buffer_size_force(&self.socket, size)
            .or_else(|_| sockopt::set_socket_send_buffer_size(&self.socket, size))
            .map_err(Error::Socket)?;
        let kernel = SocketAddrNetlink::new(0, 0);
        sendto(&self.socket, bytes, SendFlags::empty(), &kernel).map_err(Error::Socket)?;
        Ok(())
    }

    /// The next replies; `None` if there are no more.
    fn receive(&mut self) -> Result<Option<Vec<Reply<'_>>>, Error> {
        let length = loop {
            match recv(&self.socket, self.buffer.as_mut_slice(), RecvFlags::empty()) {
                Ok((length, _)) => break length,
                Err(Errno::INTR) => {}
                Err(Errno::AGAIN) => return Ok(None),
                Err(errno) => return Err(Error::Socket(errno)),
            }
        };
        Ok(Some(replies(&self.buffer[..length])))
    }
}

fn replies(mut bytes: &[u8]) -> Vec<Reply<'_>> {
    let mut found = Vec::new();
    while bytes.len() >= HEADER {
        let length = usize::try_from(number(bytes, 0)).unwrap_or(usize::MAX);
        let Some(message) = bytes
            .get(..length)
            .filter(|message| message.len() >= HEADER)
        else {
            break;
        };
        let kind = u16::from_ne_bytes([message[4], message[5]]);
        let code = match kind {
            ERROR | DONE => number(message, HEADER).cast_signed(),
            _ => 0,
        };
        found.push(Reply {
            sequence: number(message, 8),
            errno: (code != 0).then(|| Errno::from_raw_os_error(-code)),
            content: match kind {
                ERROR | DONE => &[],
                _ => message.get(HEADER + 4..).unwrap_or_default(),
            },
        });
        bytes = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
    }
    found
}

fn number(bytes: &[u8], at: usize) -> u32 {
    bytes
        .get(at..at + 4)
        .and_then(|bytes| bytes.try_into().ok())
        .map_or(0, u32::from_ne_bytes)
}

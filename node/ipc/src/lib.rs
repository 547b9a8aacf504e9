//! Framing of the messages that the server, shims, init processes and daemons exchange over Unix sockets:
//!
//! ```text
//! length (4 bytes, little endian) | JSON of that length       and beside the first byte: file descriptors
//! ```

use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::Interest;
use tokio::net::UnixStream;

/// The maximum number of descriptors that one message carries.
pub(crate) const DESCRIPTORS_MAX: usize = 5;

/// The default limit of a message; a container's whole description has some ten thousand bytes.
const LENGTH_MAX: usize = 16 << 20;

/// Sends a message on a blocking socket.
pub fn send(
    socket: impl AsFd,
    message: &impl Serialize,
    descriptors: &[BorrowedFd<'_>],
) -> io::Result<()> {
    let bytes = encode(message)?;
    let mut sent = 0;
    while sent < bytes.len() {
        let attached = if sent == 0 { descriptors } else { &[] };
        sent += write(socket.as_fd(), &bytes[sent..], attached)?;
    }
    Ok(())
}

/// Receives the next message from a blocking socket; `None` if the peer has closed it.
pub fn receive<T: DeserializeOwned>(socket: impl AsFd) -> io::Result<Option<(T, Vec<OwnedFd>)>> {
    let mut descriptors = Vec::new();
    let mut fill = |buffer: &mut [u8]| -> io::Result<bool> {
        let mut filled = 0;
        while filled < buffer.len() {
            match read(socket.as_fd(), &mut buffer[filled..], &mut descriptors)? {
                0 => return ended(filled),
                more => filled += more,
            }
        }
        Ok(true)
    };
    let mut length = [0; 4];
    if !fill(&mut length)? {
        return Ok(None);
    }
    let mut body = vec![0; checked(length, LENGTH_MAX)?];
    if !fill(&mut body)? && !body.is_empty() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(Some((serde_json::from_slice(&body)?, descriptors)))
}

/// Receives a descriptor that another program has sent with a few bytes of any form.
pub fn receive_descriptor(socket: impl AsFd) -> io::Result<OwnedFd> {
    let mut descriptors = Vec::new();
    read(socket.as_fd(), &mut [0; 256], &mut descriptors)?;
    descriptors
        .pop()
        .ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// The async end of a connection.
#[derive(Debug)]
pub struct Channel {
    stream: UnixStream,
    length_max: usize,
}

impl Channel {
    /// A channel on a connected socket.
    pub fn new(stream: UnixStream) -> Self {
        Self {
            stream,
            length_max: LENGTH_MAX,
        }
    }

    /// Sets the size of the largest message that it receives.
    #[must_use]
    pub fn with_limit(self, length_max: usize) -> Self {
        Self { length_max, ..self }
    }

    /// A channel, and its other end as a blocking descriptor for another process.
    pub fn pair() -> io::Result<(Self, OwnedFd)> {
        let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        Ok((Self::new(UnixStream::from_std(ours)?), theirs.into()))
    }

    /// Sends a message. Not to be cancelled or to run beside another call, unless the channel is then dropped.
    pub async fn send(
        &self,
        message: &impl Serialize,
        descriptors: &[BorrowedFd<'_>],
    ) -> io::Result<()> {
        let bytes = encode(message)?;
        let mut sent = 0;
        while sent < bytes.len() {
            let attached = if sent == 0 { descriptors } else { &[] };
            let step = || write(self.stream.as_fd(), &bytes[sent..], attached);
            sent += self.stream.async_io(Interest::WRITABLE, step).await?;
        }
        Ok(())
    }

    /// The next message; `None` if the peer has closed. Not cancel safe.
    pub async fn receive<T: DeserializeOwned>(&self) -> io::Result<Option<(T, Vec<OwnedFd>)>> {
        let mut descriptors = Vec::new();
        let mut length = [0; 4];
        if !self.fill(&mut length, &mut descriptors).await? {
            return Ok(None);
        }
        let mut body = vec![0; checked(length, self.length_max)?];
        if !self.fill(&mut body, &mut descriptors).await? && !body.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(Some((serde_json::from_slice(&body)?, descriptors)))
    }

    async fn fill(&self, buffer: &mut [u8], descriptors: &mut Vec<OwnedFd>) -> io::Result<bool> {
        let mut filled = 0;
        while filled < buffer.len() {
            let step = || read(self.stream.as_fd(), &mut buffer[filled..], descriptors);
            match self.stream.async_io(Interest::READABLE, step).await? {
                0 => return ended(filled),
                more => filled += more,
            }
        }
        Ok(true)
    }
}

fn encode(message: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; 4];
    serde_json::to_writer(&mut bytes, message)?;
    let length = u32::try_from(bytes.len() - 4).map_err(io::Error::other)?;
    bytes[..4].copy_from_slice(&length.to_le_bytes());
    Ok(bytes)
}

fn checked(length: [u8; 4], length_max: usize) -> io::Result<usize> {
    match u32::from_le_bytes(length) as usize {
        length if length <= length_max => Ok(length),
        length => Err(io::Error::other(format!(
            "message of {length} bytes exceeds the size limit"
        ))),
    }
}

fn ended(filled: usize) -> io::Result<bool> {
    match filled {
        0 => Ok(false),
        _ => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

fn write(socket: BorrowedFd<'_>, bytes: &[u8], attached: &[BorrowedFd<'_>]) -> io::Result<usize> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS_MAX))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    if !attached.is_empty() && !ancillary.push(SendAncillaryMessage::ScmRights(attached)) {
        return Err(io::Error::other("too many file descriptors in one message"));
    }
    let bytes = [IoSlice::new(bytes)];
    Ok(rustix::net::sendmsg(
        socket,
        &bytes,
        &mut ancillary,
        SendFlags::NOSIGNAL,
    )?)
}

fn read(
    socket: BorrowedFd<'_>,
    buffer: &mut [u8],
    descriptors: &mut Vec<OwnedFd>,
) -> io::Result<usize> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(DESCRIPTORS_MAX))];
    let mut ancillary = RecvAncillaryBuffer::new(&mut space);
    let mut buffer = [IoSliceMut::new(buffer)];
    let flags = RecvFlags::CMSG_CLOEXEC;
    let received = rustix::net::recvmsg(socket, &mut buffer, &mut ancillary, flags)?;
    for message in ancillary.drain() {
        if let RecvAncillaryMessage::ScmRights(more) = message {
            descriptors.extend(more);
        }
    }
    Ok(received.bytes)
}

//! Socket type of a connection: TCP or Unix, each with or without TLS.

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd as _, OwnedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tls::ServerStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpStream, UnixStream};
use tokio_util::either::Either;

use super::placement::Placement;

/// An unencrypted socket, which re-registers with the new runtime when its connection moves.
#[derive(Debug)]
pub(super) struct Plain {
    stream: Either<TcpStream, UnixStream>,
    placement: Arc<Placement>,
}

/// A socket after the optional TLS handshake.
pub(super) type Socket = Either<Plain, Box<ServerStream<Plain>>>;

/// The first byte of a client that speaks TLS (RFC 8446 §5.1).
const HANDSHAKE: u8 = 22;

impl Plain {
    pub(super) fn new(stream: Either<TcpStream, UnixStream>) -> Self {
        let placement = Arc::default();
        Self { stream, placement }
    }

    /// Which runtime its connection runs on.
    pub(super) fn placement(&self) -> &Arc<Placement> {
        &self.placement
    }

    /// The remote address; `None` for a Unix socket.
    pub(super) fn remote(&self) -> Option<SocketAddr> {
        match &self.stream {
            Either::Left(socket) => socket.peer_addr().ok(),
            Either::Right(_) => None,
        }
    }

    /// Peeks at the next byte, and returns whether it starts a TLS handshake.
    pub(super) async fn begins_tls(&self) -> io::Result<bool> {
        let mut first = [0];
        match &self.stream {
            Either::Left(socket) => {
                let count = socket.peek(&mut first).await?;
                Ok(count == 1 && first == [HANDSHAKE])
            }
            // A Unix listener never mixes TLS and plaintext.
            Either::Right(_) => Ok(false),
        }
    }

    /// Returns the stream, registered with the current runtime.
    fn here(&mut self) -> Pin<&mut Either<TcpStream, UnixStream>> {
        if self.placement.takes_socket() {
            match again(&self.stream) {
                Ok(stream) => self.stream = stream,
                // The socket still works, with wakeups through the old runtime.
                Err(error) => tracing::debug!(%error, "failed to move socket to another runtime"),
            }
        }
        Pin::new(&mut self.stream)
    }
}

/// Duplicates the socket and registers it with the current runtime.
fn again(stream: &Either<TcpStream, UnixStream>) -> io::Result<Either<TcpStream, UnixStream>> {
    let copy = |fd: std::os::fd::BorrowedFd<'_>| -> io::Result<OwnedFd> { fd.try_clone_to_owned() };
    Ok(match stream {
        Either::Left(tcp) => Either::Left(TcpStream::from_std(copy(tcp.as_fd())?.into())?),
        Either::Right(unix) => Either::Right(UnixStream::from_std(copy(unix.as_fd())?.into())?),
    })
}

impl AsyncRead for Plain {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.here().poll_read(context, out)
    }
}

impl AsyncWrite for Plain {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.here().poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.here().poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.here().poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.here().poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

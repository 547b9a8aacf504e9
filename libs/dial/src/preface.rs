//! Detects the HTTP/2 server preface, which shows that the server has accepted the connection.
//!
//! When a server rejects a client certificate under TLS 1.3, or through a CRL, the handshake succeeds on the client side
//! and the connection is closed afterwards. gRPC considers a connection established only once the server's SETTINGS
//! frame has arrived (RFC 9113 §3.4).

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::oneshot;

/// The record type of a TLS alert (RFC 8446 §5.1).
const TLS_ALERT: u8 = 21;

/// Why the server's preface was not received.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PrefaceError {
    /// The server closed the connection.
    #[error("EOF")]
    Closed,
    /// The server responded in HTTP/1.
    #[error("the server does not speak HTTP/2")]
    Http1,
    /// The server responded with a TLS alert on a connection without TLS.
    #[error("the server expects TLS")]
    ExpectsTls,
    /// The server rejected the TLS session.
    #[error("{0}")]
    Tls(String),
    /// Reading failed.
    #[error(transparent)]
    Io(io::Error),
}

impl PrefaceError {
    fn of(error: &io::Error) -> Self {
        match error.kind() {
            // TLS expects a close notification, which few servers send.
            io::ErrorKind::UnexpectedEof => Self::Closed,
            _ if tls::go_error_text(error).is_some() => Self::Tls(error.to_string()),
            kind => Self::Io(io::Error::new(kind, error.to_string())),
        }
    }
}

/// A stream that reports the outcome of its first read.
pub struct PrefaceDetector<S> {
    stream: S,
    notify: Option<oneshot::Sender<Result<(), PrefaceError>>>,
}

impl<S> PrefaceDetector<S> {
    /// Returns the stream and the receiver of that outcome.
    pub fn new(stream: S) -> (Self, oneshot::Receiver<Result<(), PrefaceError>>) {
        let (notify, outcome) = oneshot::channel();
        let notify = Some(notify);
        (Self { stream, notify }, outcome)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PrefaceDetector<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = ready!(Pin::new(&mut self.stream).poll_read(context, buffer));
        if let Some(notify) = self.notify.take() {
            // The receiver may have been dropped.
            let _ = notify.send(match (&read, &buffer.filled()[before..]) {
                (Err(error), _) => Err(PrefaceError::of(error)),
                (Ok(()), []) => Err(PrefaceError::Closed),
                (Ok(()), [b'H', b'T', b'T', b'P', ..]) => Err(PrefaceError::Http1),
                (Ok(()), [TLS_ALERT, 3, ..]) => Err(PrefaceError::ExpectsTls),
                (Ok(()), _) => Ok(()),
            });
        }
        Poll::Ready(read)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for PrefaceDetector<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

//! What Go's HTTP/1 server accepts, and hyper does not.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::{Body, Frame, SizeHint};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// How much of a body is read after its handler has lost interest, as in Go.
pub(super) const UNREAD_BYTES_MAX: usize = 256 << 10;
const UNREAD_TIME_MAX: Duration = Duration::from_secs(10);

/// A request's body that is read to its end when it is dropped. hyper would close the connection without notice.
pub(super) struct Drained(pub(super) axum::body::Body);

impl Body for Drained {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.0).poll_frame(context));
        if frame.is_none() {
            self.0 = axum::body::Body::empty();
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.size_hint()
    }
}

impl Drop for Drained {
    fn drop(&mut self) {
        if self.0.is_end_stream() {
            return;
        }
        let mut rest = Limited::new(std::mem::take(&mut self.0), UNREAD_BYTES_MAX);
        let drain = async move { while let Some(Ok(_)) = rest.frame().await {} };
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(tokio::time::timeout(UNREAD_TIME_MAX, drain));
        }
    }
}

/// A connection whose request lines get their quotes and angle brackets escaped. Scripts put JSON into a v2 query as it is.
pub(super) struct Escaping<S> {
    socket: S,
    /// Nothing has been read since the start or the last write, so a request may begin here.
    is_between_requests: bool,
    escaped: Bytes,
}

impl<S> Escaping<S> {
    pub(super) fn new(socket: S) -> Self {
        Self {
            socket,
            is_between_requests: true,
            escaped: Bytes::new(),
        }
    }
}

/// The bytes with their first line escaped, if that is a request line which needs it.
fn escape(bytes: &[u8]) -> Option<Bytes> {
    let is_refused = |byte: &u8| b"\"<>`".contains(byte);
    let (line, rest) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\r')?);
    let is_request = line.first()?.is_ascii_uppercase()
        && (line.ends_with(b" HTTP/1.1") || line.ends_with(b" HTTP/1.0"));
    if !is_request || !line.iter().any(is_refused) {
        return None;
    }
    let mut escaped = Vec::new();
    for byte in line {
        match is_refused(byte) {
            true => escaped.extend(format!("%{byte:02X}").bytes()),
            false => escaped.push(*byte),
        }
    }
    escaped.extend(rest);
    Some(escaped.into())
}

impl<S: AsyncRead + Unpin> AsyncRead for Escaping<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.escaped.is_empty() {
            let start = buffer.filled().len();
            ready!(Pin::new(&mut self.socket).poll_read(context, buffer))?;
            if std::mem::take(&mut self.is_between_requests)
                && let Some(escaped) = escape(&buffer.filled()[start..])
            {
                buffer.set_filled(start);
                self.escaped = escaped;
            }
        }
        let count = self.escaped.len().min(buffer.remaining());
        buffer.put_slice(&self.escaped[..count]);
        self.escaped.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Escaping<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.is_between_requests = true;
        Pin::new(&mut self.socket).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

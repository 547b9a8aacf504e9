//! Joins the frames of many watch streams into one write.
//!
//! h2 flushes after each payload of 1 KiB or more, and whenever its buffer of 16 KiB is full, although more frames are
//! queued. So on a connection with several watch streams such a flush only wakes the connection. Each poll of an h2
//! connection ends with a flush, and the first that follows no large write is carried out.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// With fewer watch streams, copying the frames costs more than it saves.
const WATCHES_MIN: usize = 4;
/// The most bytes that are held back.
const HELD_BYTES_MAX: usize = 64 * 1024;
/// A write of this size shows that h2's buffer was full.
const FULL_BYTES: usize = 15 * 1024;

/// Socket wrapper that postpones h2's intermediate flushes.
pub(super) struct Cork<S> {
    socket: S,
    /// The number of open watch streams on the connection.
    watches: Arc<AtomicUsize>,
    held: BytesMut,
    /// The writes that were held since the last flush. A large payload is written apart from its frame's header.
    writes: usize,
    is_more_likely: bool,
}

impl<S: AsyncWrite + Unpin> Cork<S> {
    pub(super) fn new(socket: S, watches: Arc<AtomicUsize>) -> Self {
        Self {
            socket,
            watches,
            held: BytesMut::new(),
            writes: 0,
            is_more_likely: false,
        }
    }

    fn poll_write_held(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.held.is_empty() {
            match ready!(Pin::new(&mut self.socket).poll_write(context, &self.held))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                // An idle connection holds no memory.
                count if count == self.held.len() => self.held = BytesMut::new(),
                count => self.held.advance(count),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Cork<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.watches.load(Ordering::Relaxed) < WATCHES_MIN || bytes.len() > HELD_BYTES_MAX {
            ready!(self.poll_write_held(context))?;
            return Pin::new(&mut self.socket).poll_write(context, bytes);
        }
        if self.held.len() + bytes.len() > HELD_BYTES_MAX {
            ready!(self.poll_write_held(context))?;
        }
        self.held.extend_from_slice(bytes);
        self.writes += 1;
        self.is_more_likely = self.writes > 1 || bytes.len() >= FULL_BYTES;
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writes = 0;
        if std::mem::take(&mut self.is_more_likely) {
            context.waker().wake_by_ref();
            return Poll::Ready(Ok(()));
        }
        ready!(self.poll_write_held(context))?;
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_held(context))?;
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Cork<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(context, out)
    }
}

#[cfg(test)]
mod tests;

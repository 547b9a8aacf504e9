//! A socket that fails when the other end makes no progress.
//!
//! HTTP/2 pings cannot judge a slow link, because a ping waits behind all data that was sent before it. Here any
//! received byte resets the timeout, and both ends send some regularly.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

/// The most bytes that are read ahead of the caller.
const UNREAD_BYTES_MAX: usize = 1024 * 1024;

/// Fails a pending read or write with [`io::ErrorKind::TimedOut`] after a time without progress.
pub(crate) struct IdleTimeout<S> {
    socket: S,
    read_timeout: Duration,
    /// Applies instead while a write is blocked.
    write_timeout: Duration,
    is_write_blocked: bool,
    /// When a byte last arrived, or a blocked write went on.
    progress: Instant,
    timer: Pin<Box<Sleep>>,
    /// Bytes that were read to check for progress.
    unread: BytesMut,
}

impl<S: AsyncRead + Unpin> IdleTimeout<S> {
    pub(crate) fn new(socket: S, read_timeout: Duration, write_timeout: Duration) -> Self {
        Self {
            socket,
            read_timeout,
            write_timeout,
            is_write_blocked: false,
            progress: Instant::now(),
            timer: Box::pin(sleep(read_timeout.min(write_timeout))),
            unread: BytesMut::new(),
        }
    }

    fn poll_expired(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        // The timer is moved only when it fires, not on every read.
        loop {
            ready!(self.timer.as_mut().poll(context));
            if self.is_write_blocked {
                self.read_ahead(context);
            }
            let timeout = match self.is_write_blocked {
                true => self.write_timeout,
                false => self.read_timeout,
            };
            let (now, deadline) = (Instant::now(), self.progress + timeout);
            if now >= deadline {
                return Poll::Ready(io::Error::new(io::ErrorKind::TimedOut, "i/o timeout"));
            }
            let next = deadline.min(now + self.read_timeout.min(self.write_timeout));
            self.timer.as_mut().reset(next);
        }
    }

    /// h2 stops reading while it cannot write a pong, so its reads do not show whether bytes arrive.
    fn read_ahead(&mut self, context: &mut Context<'_>) {
        let mut chunk = [0; 4096];
        while self.unread.len() < UNREAD_BYTES_MAX {
            let mut chunk = ReadBuf::new(&mut chunk);
            // An EOF or error recurs at the caller's next read or write.
            let _ = Pin::new(&mut self.socket).poll_read(context, &mut chunk);
            if chunk.filled().is_empty() {
                return;
            }
            self.unread.extend_from_slice(chunk.filled());
            self.progress = Instant::now();
            context.waker().wake_by_ref();
        }
    }

    fn wrote<T>(
        &mut self,
        context: &mut Context<'_>,
        outcome: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let was_blocked = std::mem::replace(&mut self.is_write_blocked, outcome.is_pending());
        if outcome.is_pending() {
            return self.poll_expired(context).map(Err);
        }
        if was_blocked {
            self.progress = Instant::now();
        }
        outcome
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for IdleTimeout<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.unread.is_empty() {
            let count = self.unread.len().min(out.remaining());
            out.put_slice(&self.unread[..count]);
            self.unread.advance(count);
            return Poll::Ready(Ok(()));
        }
        let read = Pin::new(&mut self.socket).poll_read(context, out);
        if read.is_pending() {
            return self.poll_expired(context).map(Err);
        }
        self.progress = Instant::now();
        read
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for IdleTimeout<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.socket).poll_write(context, bytes);
        self.wrote(context, outcome)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.socket).poll_write_vectored(context, slices);
        self.wrote(context, outcome)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let outcome = Pin::new(&mut self.socket).poll_flush(context);
        self.wrote(context, outcome)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests;

//! Write coalescing for HTTP/2 connections: batches small writes into one system call.
//!
//! h2 copies a payload after its frame header only below a threshold, which is 1,024 bytes for sockets without vectored
//! writes and 256 with them; larger payloads each take their own system calls. Most responses are between the two. So
//! this wrapper reports no vectored write support to h2, and joins the pieces of larger payloads itself.
//!
//! Responses on one connection also become ready together, when a log entry is applied or a ReadIndex round completes,
//! and the first of them wakes the connection at once. So a flush first yields to the tasks that are ready to run. With
//! a single request in flight nothing more arrives, and yielding costs much of a thread wakeup; so while few requests
//! are in flight and recent yields gained nothing, most flushes skip it.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Writes up to this size are buffered until the next write or a flush.
const PIECE_BYTES_MAX: usize = 4096;

/// With more requests in flight, yielding always pays: it batches requests if not responses.
const QUIET_IN_FLIGHT_MAX: usize = 4;

/// Consecutive yields that batched nothing, after which flushes stop yielding. Watch events benefit without being
/// requests in flight.
const MISSES: u32 = 16;

/// The number of flushes that then skip the yield before it is tried again.
const SKIPS: u32 = 15;

/// Socket wrapper that coalesces small writes.
#[derive(Debug)]
pub(super) struct Coalesce<S> {
    socket: S,
    /// The number of requests in flight on all listeners.
    in_flight: Arc<AtomicUsize>,
    held: Vec<u8>,
    /// How many of the buffered bytes have been written.
    written: usize,
    flush: Flush,
    /// Consecutive yields that batched nothing.
    misses: u32,
    /// The remaining flushes that skip the yield.
    skips: u32,
}

/// The state of the current flush.
#[derive(Debug)]
enum Flush {
    /// No flush is pending.
    None,
    /// The flush has yielded to other tasks. Anything written before it resumes was coalesced.
    Yielded,
    /// The flush continues until everything is written.
    Begun,
}

impl<S> Coalesce<S> {
    pub(super) fn new(socket: S, in_flight: Arc<AtomicUsize>) -> Self {
        Self {
            socket,
            in_flight,
            held: Vec::new(),
            written: 0,
            flush: Flush::None,
            misses: 0,
            skips: 0,
        }
    }
}

impl<S: AsyncWrite + Unpin> Coalesce<S> {
    /// Writes the buffer and then `next`. Returns how many bytes of `next` were written.
    fn poll_write_held(&mut self, cx: &mut Context<'_>, next: &[u8]) -> Poll<io::Result<usize>> {
        while self.written < self.held.len() {
            let held = self.held.get(self.written..).unwrap_or_default();
            let pieces = [IoSlice::new(held), IoSlice::new(next)];
            let count = ready!(Pin::new(&mut self.socket).poll_write_vectored(cx, &pieces))?;
            if count == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            let of_held = count.min(held.len());
            self.written += of_held;
            if count > of_held {
                self.clear();
                return Poll::Ready(Ok(count - of_held));
            }
        }
        self.clear();
        Poll::Ready(Ok(0))
    }

    /// Whether a flush should yield first.
    fn should_yield(&mut self) -> bool {
        match self.flush {
            Flush::None if self.held.is_empty() => return false,
            Flush::None if self.skips > 0 && self.is_quiet() => self.skips -= 1,
            Flush::None => {
                self.flush = Flush::Yielded;
                return true;
            }
            Flush::Yielded => {
                self.misses = (self.misses + 1).min(MISSES);
                if self.misses == MISSES {
                    self.skips = SKIPS;
                }
            }
            Flush::Begun => {}
        }
        self.flush = Flush::Begun;
        false
    }

    fn is_quiet(&self) -> bool {
        self.in_flight.load(Ordering::Relaxed) <= QUIET_IN_FLIGHT_MAX
    }

    fn clear(&mut self) {
        self.held.clear();
        self.written = 0;
        if matches!(self.flush, Flush::Yielded) {
            self.misses = 0;
        }
        self.flush = Flush::None;
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Coalesce<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.held.is_empty() && buf.len() <= PIECE_BYTES_MAX {
            self.held.extend_from_slice(buf);
            return Poll::Ready(Ok(buf.len()));
        }
        match ready!(self.poll_write_held(cx, buf))? {
            0 if !buf.is_empty() => Pin::new(&mut self.socket).poll_write(cx, buf),
            count => Poll::Ready(Ok(count)),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.should_yield() {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        ready!(self.poll_write_held(cx, &[]))?;
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_held(cx, &[]))?;
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }

    // h2 chooses how to write by `is_write_vectored`, which defaults to false.
}

impl<S: AsyncRead + Unpin> AsyncRead for Coalesce<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(cx, buf)
    }
}

#[cfg(test)]
mod tests;

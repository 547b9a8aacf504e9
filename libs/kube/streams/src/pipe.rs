//! Transport-independent stream halves, [`Reader`] and [`Writer`], with backpressure.
//!
//! ```text
//! connection ─▶ Inlet ─ chunks ─▶ Reader      Writer ─ items ─▶ connection
//!                 ▲ ByteBudget: buffered bytes   ▲ ByteBudget: buffered bytes
//! ```
//!
//! - In each direction, all streams of a connection share one buffer limit ([`ByteBudget`]). A stream that is never read
//!   eventually stalls the whole connection, because there is no per-stream flow control.
//! - A stalled connection is not read, so only a write shows that its peer has left. It is probed for that reason.
//! - Dropping a [`Writer`] closes its stream.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_util::sync::{CancellationToken, PollSemaphore};

/// The maximum bytes per write, as in Go's `io.Copy`.
pub(crate) const CHUNK_SIZE: usize = 32 * 1024;

/// The approximate memory overhead per chunk.
const OVERHEAD: usize = 128;

/// How long input may stall before the peer is probed. A probe discards what a departed peer still had on the way.
const PROBE_DELAY: Duration = Duration::from_secs(30);
/// Each proxy on the way needs up to two probes to notice a departure.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// The limit on buffered bytes in one direction of a connection.
#[derive(Clone, Debug)]
pub(crate) struct ByteBudget {
    left: Arc<Semaphore>,
    size: usize,
}

impl ByteBudget {
    /// A budget of `size` bytes.
    pub(crate) fn new(size: usize) -> Self {
        Self {
            left: Arc::new(Semaphore::new(size)),
            size,
        }
    }

    /// The cost of a chunk of `len` bytes, capped at the whole budget.
    fn cost(&self, len: usize) -> u32 {
        u32::try_from((len + OVERHEAD).min(self.size)).unwrap_or(u32::MAX)
    }

    /// Waits for budget for `len` bytes. Returns `None` once closed.
    async fn take(&self, len: usize) -> Option<OwnedSemaphorePermit> {
        let left = self.left.clone();
        left.acquire_many_owned(self.cost(len)).await.ok()
    }

    /// The remaining budget.
    #[cfg(test)]
    pub(crate) fn left(&self) -> usize {
        self.left.available_permits()
    }

    /// Fails all pending and future reservations.
    pub(crate) fn close(&self) {
        self.left.close();
    }
}

/// A queue whose bound is elsewhere: what is put into it has taken [`ByteBudget`] before.
#[expect(
    clippy::disallowed_methods,
    reason = "bounded by bytes, not by the number of chunks"
)]
pub(crate) fn queue<T>() -> (mpsc::UnboundedSender<T>, mpsc::UnboundedReceiver<T>) {
    mpsc::unbounded_channel()
}

/// A buffered chunk and its share of the budget.
struct Chunk {
    bytes: Bytes,
    _permit: OwnedSemaphorePermit,
}

/// The connection's sender for a stream's incoming data. Dropping it signals EOF to the reader.
#[derive(Clone)]
pub(crate) struct ReadSender(mpsc::UnboundedSender<Chunk>);

impl ReadSender {
    /// Delivers bytes once the budget allows, and calls `probe` while that stalls. A dropped reader discards them.
    pub(crate) async fn put(&self, bytes: Bytes, budget: &ByteBudget, probe: impl Fn()) {
        if bytes.is_empty() || self.0.is_closed() {
            return;
        }
        let mut taking = pin!(budget.take(bytes.len()));
        let mut delay = PROBE_DELAY;
        let taken = loop {
            match tokio::time::timeout(delay, &mut taking).await {
                Ok(taken) => break taken,
                Err(_) => probe(),
            }
            delay = PROBE_INTERVAL;
        };
        if let Some(taken) = taken {
            let _ = self.0.send(Chunk {
                bytes,
                _permit: taken,
            });
        }
    }
}

/// The inbound half of a stream. It reaches EOF when the peer closes the stream or disconnects.
pub struct Reader {
    pieces: mpsc::UnboundedReceiver<Chunk>,
    current: Option<Chunk>,
}

impl std::fmt::Debug for Reader {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Reader").finish_non_exhaustive()
    }
}

impl Reader {
    /// Creates a reader and the inlet that feeds it.
    pub(crate) fn new() -> (ReadSender, Self) {
        let (sender, pieces) = queue();
        let current = None;
        (ReadSender(sender), Self { pieces, current })
    }
}

impl AsyncRead for Reader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if into.remaining() == 0 {
            return Poll::Ready(Ok(()));
        }
        if self.current.is_none() {
            self.current = ready!(self.pieces.poll_recv(cx));
        }
        if let Some(piece) = &mut self.current {
            let count = piece.bytes.len().min(into.remaining());
            into.put_slice(&piece.bytes[..count]);
            piece.bytes.advance(count);
            if piece.bytes.is_empty() {
                self.current = None;
            }
        }
        Poll::Ready(Ok(()))
    }
}

/// An entry of a connection's send queue.
pub(crate) enum Item {
    /// Bytes of a stream.
    Data {
        /// The stream ID.
        stream: u32,
        /// The payload.
        bytes: Bytes,
        /// Released once the bytes are sent.
        _permit: OwnedSemaphorePermit,
    },
    /// The end of a stream.
    End(u32),
    /// An encoded control frame.
    Frame {
        /// The bytes to send.
        bytes: Bytes,
        /// The share of the byte budget, released on drop.
        _permit: Option<OwnedSemaphorePermit>,
    },
    /// The end of the connection.
    Close,
}

/// The write half of a stream. `shutdown` closes it.
pub struct Writer {
    stream: u32,
    items: mpsc::UnboundedSender<Item>,
    budget: PollSemaphore,
    size: ByteBudget,
    reset: CancellationToken,
    is_ended: bool,
}

impl std::fmt::Debug for Writer {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Writer")
            .field("stream", &self.stream)
            .finish_non_exhaustive()
    }
}

impl Writer {
    /// A writer into the send queue `items`. `reset` is cancelled when the peer resets the stream or disconnects.
    pub(crate) fn new(
        stream: u32,
        items: mpsc::UnboundedSender<Item>,
        budget: &ByteBudget,
        reset: CancellationToken,
    ) -> Self {
        Self {
            stream,
            items,
            budget: PollSemaphore::new(budget.left.clone()),
            size: budget.clone(),
            reset,
            is_ended: false,
        }
    }

    /// Cancelled when the peer resets the stream or disconnects.
    #[must_use]
    pub fn abandoned(&self) -> CancellationToken {
        self.reset.child_token()
    }

    fn end(&mut self) {
        if !std::mem::replace(&mut self.is_ended, true) {
            // A closed connection needs no end of stream.
            let _ = self.items.send(Item::End(self.stream));
        }
    }
}

impl AsyncWrite for Writer {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if bytes.is_empty() {
            return Poll::Ready(Ok(0));
        }
        let broken = || Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        if self.is_ended || self.reset.is_cancelled() {
            return broken();
        }
        let bytes = &bytes[..bytes.len().min(CHUNK_SIZE)];
        let cost = self.size.cost(bytes.len());
        let Some(permit) = ready!(self.budget.poll_acquire_many(cx, cost)) else {
            return broken();
        };
        let item = Item::Data {
            stream: self.stream,
            bytes: Bytes::copy_from_slice(bytes),
            _permit: permit,
        };
        match self.items.send(item) {
            Ok(()) => Poll::Ready(Ok(bytes.len())),
            Err(_) => broken(),
        }
    }

    /// Written data is already queued.
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.end();
        Poll::Ready(Ok(()))
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.end();
    }
}

/// Both directions of a stream.
#[derive(Debug)]
pub struct Duplex {
    /// The inbound half.
    pub reader: Reader,
    /// The outbound half.
    pub writer: Writer,
}

impl AsyncRead for Duplex {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.reader).poll_read(cx, into)
    }
}

impl AsyncWrite for Duplex {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.writer).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_shutdown(cx)
    }
}

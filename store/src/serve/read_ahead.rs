//! Reads the requests of streaming calls ahead of their handlers.
//!
//! h2 charges 256 bytes for each small DATA frame that it holds, and closes the connection (`too_many_data_frames`)
//! when these reach half of the connection's window, which is after 16,000 frames. Go's client sends one frame per lease
//! renewal or watch request, and any number of them at once. So frames do not stay in h2:
//!
//! ```text
//! socket ── at most TURN_BYTES a turn ──▶ h2 ── all frames, after each turn ──▶ one buffer per call ──▶ handler
//! ```
//!
//! h2 never refunds the charge for frames that arrive after it has reset a stream. So when a call ends, its requests are
//! read and discarded until they pause for [`LINGER`], and only then is the stream reset.
//!
//! The short turns also keep a burst of canceled calls below h2's limit on streams that are reset before they are accepted.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use http_body::{Body, Frame};
use hyper::body::Incoming;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

/// Bytes read from the socket in one turn: at most 6,600 frames.
const TURN_BYTES: usize = 64 * 1024;
/// Bytes buffered for all calls of a connection. Beyond that, a call with a full [`CHUNK_BYTES`] is not read ahead.
const BUFFERED_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Bytes passed to a handler at once.
const CHUNK_BYTES: usize = 16 * 1024;
/// Longer than a round trip, after which a client has seen the end of its call.
const LINGER: Duration = Duration::from_millis(250);

/// The read-ahead of one HTTP/2 connection. Clones share it.
#[derive(Clone, Default)]
pub(super) struct ReadAhead(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// Bytes read from the socket in this turn.
    read: AtomicUsize,
    buffered: AtomicUsize,
    /// The readers of calls that began in this turn.
    new: Mutex<Vec<Reader>>,
}

impl ReadAhead {
    /// Wraps the connection's socket.
    pub(super) fn socket<S>(&self, socket: S) -> Paced<S> {
        let shared = self.0.clone();
        Paced { socket, shared }
    }

    /// Starts to read a request's body. Must be called from within the connection.
    pub(super) fn body(&self, body: Incoming) -> Buffered {
        let buffer = Arc::<Mutex<Buffer>>::default();
        self.0.new.lock().push(Reader {
            body,
            linger: None,
            buffer: buffer.clone(),
            shared: self.0.clone(),
        });
        let shared = self.0.clone();
        Buffered { buffer, shared }
    }

    /// Runs the connection, and the readers of its calls after each of its turns.
    pub(super) async fn run(self, connection: impl Future<Output = ()>) {
        let mut connection = pin!(connection);
        let mut readers = FuturesUnordered::new();
        std::future::poll_fn(|context| {
            self.0.read.store(0, Ordering::Relaxed);
            let ended = connection.as_mut().poll(context);
            readers.extend(self.0.new.lock().drain(..));
            while !readers.is_empty() && readers.poll_next_unpin(context).is_ready() {}
            ended
        })
        .await;
    }
}

/// What has been read of one request.
#[derive(Default)]
struct Buffer {
    bytes: BytesMut,
    /// How the request ended, once it has.
    end: Option<Result<(), axum::BoxError>>,
    /// The handler has dropped the body.
    is_abandoned: bool,
    handler: Option<Waker>,
    reader: Option<Waker>,
    /// The reader waits for the handler to take some bytes.
    is_full: bool,
}

/// Moves the frames of one request to its buffer.
struct Reader {
    body: Incoming,
    /// Runs once the handler has dropped the body.
    linger: Option<Pin<Box<Sleep>>>,
    buffer: Arc<Mutex<Buffer>>,
    shared: Arc<Shared>,
}

impl Future for Reader {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        let mut buffer = this.buffer.lock();
        if buffer.is_abandoned {
            drop(buffer);
            return this.poll_discard(context);
        }
        buffer.reader = Some(context.waker().clone());
        while buffer.end.is_none() {
            buffer.is_full = buffer.bytes.len() >= CHUNK_BYTES
                && this.shared.buffered.load(Ordering::Relaxed) >= BUFFERED_BYTES_MAX;
            if buffer.is_full {
                return Poll::Pending;
            }
            match ready!(Pin::new(&mut this.body).poll_frame(context)) {
                Some(Ok(frame)) => {
                    // Requests have no trailers that a handler reads.
                    let data = frame.into_data().unwrap_or_default();
                    this.shared
                        .buffered
                        .fetch_add(data.len(), Ordering::Relaxed);
                    buffer.bytes.extend_from_slice(&data);
                }
                Some(Err(error)) => buffer.end = Some(Err(error.into())),
                None => buffer.end = Some(Ok(())),
            }
            wake(&mut buffer.handler);
        }
        Poll::Ready(())
    }
}

impl Reader {
    fn poll_discard(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let linger = self.linger.get_or_insert_with(|| Box::pin(sleep(LINGER)));
        loop {
            match Pin::new(&mut self.body).poll_frame(context) {
                Poll::Ready(Some(Ok(_))) => linger.as_mut().reset(Instant::now() + LINGER),
                Poll::Ready(_) => return Poll::Ready(()),
                Poll::Pending => return linger.as_mut().poll(context),
            }
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let mut buffer = self.buffer.lock();
        let closed = || Err(io::Error::from(io::ErrorKind::ConnectionAborted).into());
        buffer.end.get_or_insert_with(closed);
        wake(&mut buffer.handler);
    }
}

/// The body of a request that is read ahead.
pub(super) struct Buffered {
    buffer: Arc<Mutex<Buffer>>,
    shared: Arc<Shared>,
}

impl Body for Buffered {
    type Data = Bytes;
    type Error = axum::BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let mut buffer = self.buffer.lock();
        if buffer.bytes.is_empty() {
            let Some(end) = &mut buffer.end else {
                buffer.handler = Some(context.waker().clone());
                return Poll::Pending;
            };
            return Poll::Ready(std::mem::replace(end, Ok(())).err().map(Err));
        }
        let chunk = match buffer.bytes.len() > CHUNK_BYTES {
            true => buffer.bytes.split_to(CHUNK_BYTES),
            // An idle call holds no memory.
            false => std::mem::take(&mut buffer.bytes),
        };
        self.shared
            .buffered
            .fetch_sub(chunk.len(), Ordering::Relaxed);
        if buffer.is_full {
            wake(&mut buffer.reader);
        }
        Poll::Ready(Some(Ok(Frame::data(chunk.freeze()))))
    }
}

impl Drop for Buffered {
    fn drop(&mut self) {
        let mut buffer = self.buffer.lock();
        buffer.is_abandoned = true;
        let unread = std::mem::take(&mut buffer.bytes).len();
        self.shared.buffered.fetch_sub(unread, Ordering::Relaxed);
        wake(&mut buffer.reader);
    }
}

fn wake(waker: &mut Option<Waker>) {
    if let Some(waker) = waker.take() {
        waker.wake();
    }
}

/// A socket that ends the connection's turn after [`TURN_BYTES`].
pub(super) struct Paced<S> {
    socket: S,
    shared: Arc<Shared>,
}

impl<S: AsyncRead + Unpin> AsyncRead for Paced<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.shared.read.load(Ordering::Relaxed) >= TURN_BYTES {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let before = out.filled().len();
        ready!(Pin::new(&mut self.socket).poll_read(context, out))?;
        let read = out.filled().len() - before;
        self.shared.read.fetch_add(read, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Paced<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

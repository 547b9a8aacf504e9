//! A SPDY connection: the stream table, one reader task and one writer task.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::Malformed;
use super::frame::{self, Decoder, Frame, Status};
use super::headers::{Deflater, Headers};
use crate::pipe::{ByteBudget, CHUNK_SIZE, Duplex, Item, ReadSender, Reader, Writer, queue};

/// The receive buffer of a connection, in bytes.
const INCOMING: usize = 1024 * 1024;
/// The send buffer of a connection, in bytes.
const OUTGOING: usize = 256 * 1024;
/// The maximum number of queued control replies.
const REPLIES_MAX: usize = 4096;
/// The maximum number of concurrent streams. A forwarded connection has two.
const STREAMS: usize = 4096;
/// The threshold for a window update: half of the initial window.
const WINDOW_UPDATE_BYTES: u32 = 32 * 1024;
/// How long a server waits for its client to close, before it closes its own direction.
const LINGER: Duration = Duration::from_secs(600);
/// How long a server may take to read the remaining input of a client that has left.
const CLIENT_LINGER: Duration = Duration::from_secs(10);

/// Which side this is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// Opens streams with odd IDs.
    Client,
    /// Opens streams with even IDs.
    Server,
}

/// A stream that the other side has opened.
#[derive(Debug)]
pub(crate) struct Stream {
    /// The stream ID.
    pub(crate) id: u32,
    /// The headers of its `SYN_STREAM`.
    pub(crate) headers: Headers,
    /// The stream's data, in both directions.
    pub(crate) io: Duplex,
}

/// A multiplexed SPDY connection. Dropping it ends the connection once what was written is sent, or for a client after
/// [`CLIENT_LINGER`] at the latest.
pub(crate) struct Connection {
    shared: Arc<Shared>,
    opened: mpsc::Receiver<Stream>,
    _in_use: DropGuard,
}

struct Shared {
    role: Role,
    items: mpsc::UnboundedSender<Item>,
    outgoing: ByteBudget,
    incoming: ByteBudget,
    reply_permits: Arc<Semaphore>,
    numbers: Mutex<WireState>,
    streams: Mutex<HashMap<u32, Entry>>,
    gone: CancellationToken,
}

/// State that must change in the order of the frames on the wire.
struct WireState {
    deflater: Deflater,
    /// The next local stream ID.
    next: u32,
    /// The peer's last stream ID.
    last: u32,
    /// Bytes received since the last window update.
    unacknowledged: u32,
}

/// A stream that at least one side has not ended.
struct Entry {
    /// None once the other side has ended it.
    inlet: Option<ReadSender>,
    /// Whether this side has ended it.
    is_sent: bool,
    reset: CancellationToken,
    /// Notified when the peer accepts the stream.
    reply: Option<oneshot::Sender<()>>,
    /// Bytes received since the stream's last window update.
    unacknowledged: u32,
}

impl Connection {
    /// Starts a SPDY session on an upgraded connection.
    pub(crate) fn start<T>(io: T, role: Role) -> Self
    where
        T: AsyncRead + AsyncWrite + Send + 'static,
    {
        let (items, queue) = queue();
        let (sender, opened) = mpsc::channel(STREAMS);
        let (next, last) = match role {
            Role::Client => (1, 0),
            Role::Server => (2, 0),
        };
        let shared = Arc::new(Shared {
            role,
            items,
            outgoing: ByteBudget::new(OUTGOING),
            incoming: ByteBudget::new(INCOMING),
            reply_permits: Arc::new(Semaphore::new(REPLIES_MAX)),
            numbers: Mutex::new(WireState {
                deflater: Deflater::default(),
                next,
                last,
                unacknowledged: 0,
            }),
            streams: Mutex::default(),
            gone: CancellationToken::new(),
        });
        let (reader, writer) = tokio::io::split(io);
        let (reads, writes) = (shared.clone(), shared.clone());
        tokio::spawn(async move {
            let read = std::pin::pin!(read(&reads, reader, &sender));
            let read = faults::catch_async(faults::Unit::Connection, "SPDY", read);
            tokio::select! {
                result = read => if let Ok(Err(error)) = result {
                    tracing::debug!(%error, "SPDY connection failed");
                },
                () = reads.gone.cancelled() => {}
            }
            reads.end();
        });
        let dropped = CancellationToken::new();
        let _in_use = dropped.clone().drop_guard();
        tokio::spawn(async move {
            let write = write(&writes, writer, queue);
            let abandoned = async {
                dropped.cancelled().await;
                tokio::time::sleep(CLIENT_LINGER).await;
            };
            tokio::select! {
                result = write => if let Err(error) = result {
                    tracing::debug!(%error, "SPDY connection failed");
                },
                () = writes.gone.cancelled() => {}
                () = abandoned, if role == Role::Client => {}
            }
            writes.end();
        });
        Self {
            shared,
            opened,
            _in_use,
        }
    }

    /// The next stream that the peer opens; `None` once it has disconnected.
    pub(crate) async fn accept(&mut self) -> Option<Stream> {
        self.opened.recv().await
    }

    /// Refuses all further streams from the peer.
    pub(crate) fn refuse_more(&mut self) {
        self.opened.close();
    }

    /// Opens a stream and waits for the peer to accept it.
    pub(crate) async fn open(&self, headers: &[(&str, &str)]) -> io::Result<Duplex> {
        let (inlet, reader) = Reader::new();
        let (reply, replied) = oneshot::channel();
        let reset = self.shared.gone.child_token();
        let id = {
            let mut numbers = self.shared.numbers.lock();
            let id = numbers.next;
            numbers.next += 2;
            let entry = Entry {
                inlet: Some(inlet),
                is_sent: false,
                reset: reset.clone(),
                reply: Some(reply),
                unacknowledged: 0,
            };
            self.shared.insert(id, entry)?;
            let _ = self.shared.items.send(Item::Frame {
                bytes: frame::open(id, headers, &mut numbers.deflater),
                _permit: None,
            });
            id
        };
        let writer = self.shared.writer(id, reset);
        match replied.await {
            Ok(()) => Ok(Duplex { reader, writer }),
            Err(_) => Err(io::ErrorKind::ConnectionReset.into()),
        }
    }

    /// The free space in the send buffer, in bytes.
    #[cfg(test)]
    pub(super) fn send_capacity(&self) -> usize {
        self.shared.outgoing.left()
    }

    /// Cancelled when the peer disconnects.
    pub(crate) fn gone(&self) -> CancellationToken {
        self.shared.gone.clone()
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let _ = self.shared.items.send(Item::Close);
    }
}

impl Shared {
    fn writer(&self, id: u32, reset: CancellationToken) -> Writer {
        Writer::new(id, self.items.clone(), &self.outgoing, reset)
    }

    fn insert(&self, id: u32, entry: Entry) -> io::Result<()> {
        let mut streams = self.streams.lock();
        if self.gone.is_cancelled() {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        streams.insert(id, entry);
        Ok(())
    }

    /// Ends all streams.
    fn end(&self) {
        self.gone.cancel();
        self.outgoing.close();
        self.streams.lock().clear();
    }

    /// Queues a control reply, and fails if too many are queued.
    fn queue_reply(&self, bytes: Bytes) -> Result<(), Malformed> {
        let permit = self.reply_permits.clone().try_acquire_owned();
        let _permit = Some(permit.map_err(|_| Malformed::Flood)?);
        let _ = self.items.send(Item::Frame { bytes, _permit });
        Ok(())
    }

    /// Queues an optional control frame, unless too many are queued.
    fn try_queue(&self, frame: Bytes) {
        if self.reply_permits.available_permits() > REPLIES_MAX / 2 {
            let _ = self.queue_reply(frame);
        }
    }

    fn probe(&self) {
        if self.role == Role::Server {
            // The reply to a ping would wait behind the stalled input, and keep the client from reading.
            self.try_queue(frame::window(0, 1));
        }
    }

    /// Sends window updates for a stream and the session, for peers that use flow control.
    fn update_windows(&self, stream: u32, count: u32) {
        let mut granted = [(0, 0); 2];
        {
            let mut numbers = self.numbers.lock();
            let mut streams = self.streams.lock();
            let own = streams
                .get_mut(&stream)
                .map(|entry| &mut entry.unacknowledged);
            let all = Some(&mut numbers.unacknowledged);
            for (location, (id, unacknowledged)) in
                granted.iter_mut().zip([(stream, own), (0, all)])
            {
                if let Some(unacknowledged) = unacknowledged {
                    *unacknowledged += count;
                    if *unacknowledged >= WINDOW_UPDATE_BYTES {
                        *location = (id, std::mem::take(unacknowledged));
                    }
                }
            }
        }
        for (id, count) in granted.into_iter().filter(|(_, count)| *count > 0) {
            self.try_queue(frame::window(id, count));
        }
    }

    async fn take(&self, frame: Frame, opened: &mpsc::Sender<Stream>) -> Result<(), Malformed> {
        match frame {
            Frame::Open {
                stream,
                headers,
                is_last,
            } => self.opened(stream, headers, is_last, opened)?,
            Frame::Reply { stream, is_last } => {
                if let Some(entry) = self.streams.lock().get_mut(&stream)
                    && let Some(reply) = entry.reply.take()
                {
                    let _ = reply.send(());
                }
                self.ended(stream, is_last);
            }
            Frame::Headers { stream, is_last } => self.ended(stream, is_last),
            Frame::Reset(stream) => {
                if let Some(entry) = self.streams.lock().remove(&stream) {
                    entry.reset.cancel();
                }
            }
            Frame::Ping(id) => self.try_queue(frame::ping(id)),
            Frame::Data {
                stream,
                bytes,
                is_last,
            } => {
                let count = u32::try_from(bytes.len()).expect("pieces are short");
                self.update_windows(stream, count);
                let inlet = |entry: &Entry| entry.inlet.clone();
                let inlet = self.streams.lock().get(&stream).and_then(inlet);
                if let Some(inlet) = inlet {
                    inlet.put(bytes, &self.incoming, || self.probe()).await;
                }
                self.ended(stream, is_last);
            }
            Frame::GoAway | Frame::Other => {}
        }
        Ok(())
    }

    /// Handles a `SYN_STREAM`.
    fn opened(
        &self,
        stream: u32,
        headers: Headers,
        is_last: bool,
        opened: &mpsc::Sender<Stream>,
    ) -> Result<(), Malformed> {
        let mut numbers = self.numbers.lock();
        if stream <= numbers.last || stream % 2 == numbers.next % 2 {
            return self.queue_reply(frame::reset(stream, Status::Protocol));
        }
        numbers.last = stream;
        if opened.is_closed() || self.streams.lock().len() >= STREAMS {
            return self.queue_reply(frame::reset(stream, Status::Refused));
        }
        let (inlet, reader) = Reader::new();
        let reset = self.gone.child_token();
        let entry = Entry {
            inlet: (!is_last).then_some(inlet),
            is_sent: false,
            reset: reset.clone(),
            reply: None,
            unacknowledged: 0,
        };
        if self.insert(stream, entry).is_err() {
            return Ok(());
        }
        // The reply must precede all data, which Go's client would otherwise drop.
        self.queue_reply(frame::reply(stream, &mut numbers.deflater))?;
        let writer = self.writer(stream, reset);
        let _ = opened.try_send(Stream {
            id: stream,
            headers,
            io: Duplex { reader, writer },
        });
        Ok(())
    }

    /// Closes the peer's half of a stream if `is_last`.
    fn ended(&self, stream: u32, is_last: bool) {
        let mut streams = self.streams.lock();
        if is_last && let Some(entry) = streams.get_mut(&stream) {
            entry.inlet = None;
            if entry.is_sent {
                streams.remove(&stream);
            }
        }
    }

    /// Closes the local half of a stream. Returns whether the stream still existed.
    fn sent(&self, stream: u32) -> bool {
        let mut streams = self.streams.lock();
        let Some(entry) = streams.get_mut(&stream) else {
            return false;
        };
        entry.is_sent = true;
        if entry.inlet.is_none() {
            streams.remove(&stream);
        }
        true
    }
}

async fn read<R: AsyncRead + Unpin>(
    shared: &Shared,
    mut io: R,
    opened: &mpsc::Sender<Stream>,
) -> io::Result<()> {
    let mut buffer = BytesMut::new();
    let mut decoder = Decoder::new();
    loop {
        while let Some(frame) = decoder.next(&mut buffer).map_err(io::Error::other)? {
            let unacknowledged = shared.take(frame, opened).await;
            unacknowledged.map_err(io::Error::other)?;
        }
        buffer.reserve(CHUNK_SIZE);
        if io.read_buf(&mut buffer).await? == 0 {
            return Ok(());
        }
    }
}

async fn write<W: AsyncWrite + Unpin>(
    shared: &Shared,
    mut io: W,
    mut queue: mpsc::UnboundedReceiver<Item>,
) -> io::Result<()> {
    let mut items = Vec::new();
    let mut is_open = true;
    while is_open && queue.recv_many(&mut items, 64).await > 0 {
        let mut bytes = BytesMut::new();
        for item in &items {
            match item {
                Item::Data {
                    stream,
                    bytes: data,
                    ..
                } => {
                    if shared.streams.lock().contains_key(stream) {
                        frame::data(*stream, data, false, &mut bytes);
                    }
                }
                Item::End(stream) => {
                    if shared.sent(*stream) {
                        frame::data(*stream, &[], true, &mut bytes);
                    }
                }
                Item::Frame { bytes: frame, .. } => bytes.extend_from_slice(frame),
                Item::Close => {
                    let last = shared.numbers.lock().last;
                    bytes.extend_from_slice(&frame::go_away(last));
                    is_open = false;
                    break;
                }
            }
        }
        io.write_all(&bytes).await?;
        io.flush().await?;
        items.clear();
    }
    if shared.role == Role::Server {
        // Let the client close first: some proxies close both directions once one has ended.
        let _ = tokio::time::timeout(LINGER, shared.gone.cancelled()).await;
    }
    io.shutdown().await?;
    // Closing with incoming data sends a TCP reset, which discards what the peer, perhaps a pager, has not yet read.
    shared.gone.cancelled().await;
    Ok(())
}

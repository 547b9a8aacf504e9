//! The Kubernetes WebSocket channel protocol (`channel.k8s.io`): each message starts with its channel number.
//!
//! ```text
//! binary   channel(8) bytes        plain protocols
//! text     '0'+channel base64      base64 protocols
//! binary   255 channel             from v5 on: closes the channel
//! ```

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use futures::stream::{SplitSink, SplitStream};
use futures::{Sink, SinkExt as _, Stream, StreamExt as _};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::sync::{Notify, mpsc};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Message, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Utf8Bytes};
use tokio_util::sync::CancellationToken;

use crate::pipe::{ByteBudget, CHUNK_SIZE, Duplex, Item, ReadSender, Reader, Writer, queue};

/// The longest message that is read, in bytes; Kubernetes'.
const MESSAGE_MAX: usize = 32 * 1024 * 1024;
/// The buffer size in each direction, in bytes.
const BUFFER_BYTES: usize = 256 * 1024;
/// How long the other side may take to read the rest.
const LINGER: Duration = Duration::from_secs(600);
/// The signal that closes the channel named by the next byte.
const CLOSE: u8 = 255;

/// The encoding of WebSocket messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Coding {
    /// Binary messages.
    Plain,
    /// Binary, with the close signal.
    PlainWithEnds,
    /// Text messages in base64.
    Base64,
}

/// The server's side of a WebSocket after the handshake.
pub(crate) async fn accepted<T>(io: T) -> WebSocketStream<T>
where
    T: AsyncRead + AsyncWrite + Unpin,
{
    let config = WebSocketConfig::default()
        .max_message_size(Some(MESSAGE_MAX))
        .max_frame_size(Some(MESSAGE_MAX));
    WebSocketStream::from_raw_socket(io, Role::Server, Some(config)).await
}

/// The connection ends when all channels have ended here, or this is dropped, once what was written is sent.
pub(crate) struct Channels {
    items: mpsc::UnboundedSender<Item>,
    gone: CancellationToken,
}

impl Channels {
    /// Multiplexes a number of channels on a WebSocket.
    pub(crate) fn start<T>(
        socket: WebSocketStream<T>,
        coding: Coding,
        count: u8,
    ) -> (Self, Vec<Duplex>)
    where
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let (items, queue) = queue();
        let (outgoing, gone) = (ByteBudget::new(BUFFER_BYTES), CancellationToken::new());
        let (inlets, channels): (Vec<_>, Vec<_>) = (0..count)
            .map(|channel| {
                let (inlet, reader) = Reader::new();
                let channel = u32::from(channel);
                let writer = Writer::new(channel, items.clone(), &outgoing, gone.clone());
                (Some(inlet), Duplex { reader, writer })
            })
            .unzip();
        let left = gone.clone().drop_guard();
        tokio::spawn(async move {
            let _left = left;
            let (mut sink, mut stream) = socket.split();
            let probes = Notify::new();
            let written = {
                let read = std::pin::pin!(read(&mut stream, coding, inlets, &probes));
                tokio::select! {
                    failure = faults::catch_async(faults::Unit::Connection, "WebSocket", read) => {
                        Err(failure.unwrap_or(Error::ConnectionClosed))
                    }
                    written = write(&mut sink, coding, queue, count, &probes) => written,
                }
            };
            outgoing.close();
            let socket = stream.reunite(sink).expect("they are halves of one socket");
            let finished = async {
                if let Err(Error::Capacity(_)) = written {
                    let refused = tokio::time::timeout(LINGER, refuse_long_message(socket)).await;
                    return refused.map_err(io::Error::from)?;
                }
                written?;
                let finished = tokio::time::timeout(LINGER, finish(socket)).await;
                Ok::<_, Error>(finished.map_err(io::Error::from)??)
            };
            if let Err(error) = finished.await {
                tracing::debug!(%error, "WebSocket connection ended early");
            }
        });
        (Self { items, gone }, channels)
    }

    /// Sends an empty message, which signals that the connection is established.
    pub(crate) fn greet(&self, channel: u8) {
        let _ = self.items.send(Item::Frame {
            bytes: Bytes::from(vec![channel]),
            _permit: None,
        });
    }

    /// Cancelled when the peer disconnects.
    pub(crate) fn gone(&self) -> CancellationToken {
        self.gone.clone()
    }
}

impl Drop for Channels {
    fn drop(&mut self) {
        let _ = self.items.send(Item::Close);
    }
}

/// Returns why the input has ended.
async fn read<T>(
    stream: &mut SplitStream<WebSocketStream<T>>,
    coding: Coding,
    mut inlets: Vec<Option<ReadSender>>,
    probes: &Notify,
) -> Error
where
    T: AsyncRead + AsyncWrite + Unpin,
{
    let budget = ByteBudget::new(BUFFER_BYTES);
    while let Some(message) = stream.next().await {
        let mut bytes = match message {
            Ok(Message::Binary(bytes)) => bytes,
            Ok(Message::Text(text)) => text.into(),
            // After a close frame, the next poll answers it and ends the stream.
            Ok(_) => continue,
            Err(error) => return error,
        };
        let Ok(first) = bytes.try_get_u8() else {
            continue;
        };
        let (channel, bytes) = match coding {
            Coding::PlainWithEnds if first == CLOSE => {
                match bytes[..] {
                    [channel] if usize::from(channel) < inlets.len() => {
                        inlets[usize::from(channel)] = None;
                    }
                    // A malformed close signal ends the connection, as in Kubernetes.
                    _ => break,
                }
                continue;
            }
            Coding::Plain | Coding::PlainWithEnds => (first, bytes),
            Coding::Base64 => match STANDARD.decode(&bytes) {
                Ok(bytes) => (first.wrapping_sub(b'0'), bytes.into()),
                Err(_) => continue,
            },
        };
        if let Some(Some(inlet)) = inlets.get(usize::from(channel)) {
            inlet.put(bytes, &budget, || probes.notify_one()).await;
        }
    }
    Error::ConnectionClosed
}

/// Names the limit to the client, which reads that only when it has sent the rest.
async fn refuse_long_message<T>(mut socket: WebSocketStream<T>) -> Result<(), Error>
where
    T: AsyncRead + AsyncWrite + Unpin,
{
    let refusal = CloseFrame {
        code: CloseCode::Size,
        reason: format!("a message may have at most {MESSAGE_MAX} bytes").into(),
    };
    socket.send(Message::Close(Some(refusal))).await?;
    socket.get_mut().shutdown().await?;
    tokio::io::copy(socket.get_mut(), &mut tokio::io::sink()).await?;
    Ok(())
}

async fn write<T>(
    sink: &mut SplitSink<WebSocketStream<T>, Message>,
    coding: Coding,
    mut queue: mpsc::UnboundedReceiver<Item>,
    mut open: u8,
    probes: &Notify,
) -> Result<(), Error>
where
    T: AsyncRead + AsyncWrite + Unpin,
{
    let mut greeted = 0;
    while open > 0 {
        let item = tokio::select! {
            item = queue.recv() => item.unwrap_or(Item::Close),
            () = probes.notified() => {
                sink.send(probe(coding, greeted)).await?;
                continue;
            }
        };
        match item {
            Item::Data { stream, bytes, .. } => {
                let channel = u8::try_from(stream).expect("channels are a byte");
                sink.send(message(coding, channel, &bytes)).await?;
            }
            Item::Frame { bytes, .. } => {
                greeted = bytes[0];
                sink.send(message(coding, greeted, &bytes[1..])).await?;
            }
            // Clients get no close signal per channel, only the final close frame.
            Item::End(_) => open -= 1,
            Item::Close => break,
        }
    }
    sink.send(end()).await
}

/// Ends a connection whose close frame is sent, without waiting for the client's.
///
/// Kubernetes' Python client up to version 36 polls the TCP socket before each frame, so it reads those that share a TLS
/// record only once the sending side is shut down. The client's input is read to its end, since closing a socket with
/// unread input resets it, and the client would lose the last output.
pub async fn finish<T>(mut socket: WebSocketStream<T>) -> io::Result<()>
where
    T: AsyncRead + AsyncWrite + Unpin,
{
    socket.get_mut().shutdown().await?;
    while let Some(Ok(_)) = socket.next().await {}
    Ok(())
}

/// A message that needs no reply, which would wait behind the stalled input. So do kubectl's own pings, and it gives up
/// without a pong. Some clients of the older protocols fail on a pong that they have not asked for.
fn probe(coding: Coding, channel: u8) -> Message {
    match coding {
        Coding::PlainWithEnds => Message::Pong(Bytes::new()),
        Coding::Plain | Coding::Base64 => message(coding, channel, &[]),
    }
}

/// The close frame. Go's clients treat any other code as a failure.
fn end() -> Message {
    Message::Close(Some(CloseFrame {
        code: CloseCode::Normal,
        reason: Utf8Bytes::default(),
    }))
}

fn message(coding: Coding, channel: u8, bytes: &[u8]) -> Message {
    if coding == Coding::Base64 {
        let text = STANDARD.encode(bytes);
        return Message::text(format!("{}{text}", char::from(b'0' + channel)));
    }
    let mut result = BytesMut::with_capacity(1 + bytes.len());
    result.put_u8(channel);
    result.put_slice(bytes);
    Message::Binary(result.freeze())
}

/// A byte stream carried in binary messages, whose boundaries are ignored.
pub struct Tunnel<T> {
    socket: WebSocketStream<T>,
    current: Bytes,
    is_ended: bool,
}

impl<T> Tunnel<T> {
    /// Wraps a WebSocket as a byte stream.
    pub(crate) fn new(socket: WebSocketStream<T>) -> Self {
        Self {
            socket,
            current: Bytes::new(),
            is_ended: false,
        }
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncRead for Tunnel<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.current.is_empty() {
            match ready!(Pin::new(&mut self.socket).poll_next(cx)) {
                Some(Ok(Message::Binary(bytes))) => self.current = bytes,
                Some(Ok(Message::Text(_))) => {
                    let error = "invalid message type received";
                    return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, error)));
                }
                Some(Ok(Message::Close(_)) | Err(Error::ConnectionClosed)) | None => {
                    return Poll::Ready(Ok(()));
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => return Poll::Ready(Err(broken(error))),
            }
        }
        let count = self.current.len().min(into.remaining());
        into.put_slice(&self.current[..count]);
        self.current.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Tunnel<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut socket = Pin::new(&mut self.socket);
        ready!(socket.as_mut().poll_ready(cx)).map_err(broken)?;
        let bytes = &bytes[..bytes.len().min(CHUNK_SIZE)];
        let message = Message::Binary(Bytes::copy_from_slice(bytes));
        socket.start_send(message).map_err(broken)?;
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx).map_err(broken)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.is_ended {
            let mut socket = Pin::new(&mut self.socket);
            ready!(socket.as_mut().poll_ready(cx)).map_err(broken)?;
            socket.start_send(end()).map_err(broken)?;
            self.is_ended = true;
        }
        Pin::new(&mut self.socket).poll_flush(cx).map_err(broken)
    }
}

fn broken(error: Error) -> io::Error {
    match error {
        Error::Io(error) => error,
        error => io::Error::new(io::ErrorKind::BrokenPipe, error),
    }
}

#[tokio::test]
async fn a_message_past_the_limit_gets_a_close_frame_that_names_it() -> Result<(), Error> {
    let (near, far) = tokio::io::duplex(1 << 20);
    let _channels = Channels::start(accepted(far).await, Coding::Plain, 1);
    let mut client = WebSocketStream::from_raw_socket(near, Role::Client, None).await;
    client.send(vec![0; MESSAGE_MAX + 1].into()).await?;
    let Some(Message::Close(Some(frame))) = client.next().await.transpose()? else {
        panic!("there is no close frame");
    };
    assert_eq!(frame.code, CloseCode::Size);
    assert!(frame.reason.contains(&MESSAGE_MAX.to_string()));
    Ok(())
}

//! The remote command protocol server (exec and attach): negotiates the streams, and reports the exit status.

use std::io;
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use futures::FutureExt as _;
use http::request::Parts;
use serde::Deserialize;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_util::sync::CancellationToken;

use super::{End, take_upgrade, upgraded};
use crate::pipe::{Duplex, Reader, Writer};
use crate::spdy::{Connection, Role};
use crate::upgrade::{self, Taken};
use crate::websocket::{self, Channels, Coding};

/// How long a client may take to open its streams.
const STREAM_CREATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Protocol versions supported over SPDY.
const PROTOCOLS: [&str; 5] = [
    "v5.channel.k8s.io",
    "v4.channel.k8s.io",
    "v3.channel.k8s.io",
    "v2.channel.k8s.io",
    "channel.k8s.io",
];

/// Subprotocols supported over WebSocket.
const SUBPROTOCOLS: [&str; 6] = [
    "",
    "channel.k8s.io",
    "base64.channel.k8s.io",
    "v4.channel.k8s.io",
    "v4.base64.channel.k8s.io",
    "v5.channel.k8s.io",
];

/// The requested streams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    /// Standard input.
    pub stdin: bool,
    /// Whether stdout is streamed.
    pub stdout: bool,
    /// Standard error; never with a terminal.
    pub stderr: bool,
    /// Whether it has a terminal.
    pub tty: bool,
}

/// The size of a terminal, in characters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Size {
    /// Columns.
    pub width: u16,
    /// Rows.
    pub height: u16,
}

/// The streams that a client has opened.
#[derive(Debug)]
pub struct Session {
    /// The client's input. It reaches EOF when the client closes it or disconnects.
    pub stdin: Option<Reader>,
    /// Standard output, to the client.
    pub stdout: Option<Writer>,
    /// Standard error, to the client.
    pub stderr: Option<Writer>,
    /// The sizes of the client's terminal.
    pub sizes: Sizes,
    /// The handle for reporting the exit status.
    pub ending: Ending,
}

/// The client's terminal resize events.
#[derive(Debug)]
pub struct Sizes {
    from: Option<Reader>,
    buffer: BytesMut,
}

/// The maximum length of a resize message, in bytes.
const SIZE_MAX: usize = 1024;

impl Sizes {
    fn new(from: Option<Reader>) -> Self {
        let buffer = BytesMut::new();
        Self { from, buffer }
    }

    /// The next size; `None` at the end of the stream. Cancel safe.
    pub async fn next(&mut self) -> Option<Size> {
        loop {
            let mut sizes = serde_json::Deserializer::from_slice(&self.buffer).into_iter();
            match sizes.next() {
                Some(Ok(size)) => {
                    let read = sizes.byte_offset();
                    self.buffer.advance(read);
                    return Some(size);
                }
                Some(Err(error)) if !error.is_eof() => return None,
                _ => {}
            }
            let from = self.from.as_mut()?;
            if self.buffer.len() > SIZE_MAX || from.read_buf(&mut self.buffer).await.ok()? == 0 {
                self.from = None;
            }
        }
    }
}

/// The transport of a session.
enum Transport {
    Spdy(Connection),
    WebSocket(Channels),
}

/// A handle for reporting the exit status. Dropping it aborts the session.
pub struct Ending {
    errors: Writer,
    /// The unused write halves of the client's input streams. They stay open, because Go's clients would close their
    /// half too.
    _silent: Vec<Writer>,
    is_json: bool,
    carrier: Transport,
}

impl std::fmt::Debug for Ending {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Ending").finish_non_exhaustive()
    }
}

impl Ending {
    /// Sends the exit status after all output written so far; later writes fail.
    pub async fn finish(mut self, end: End) {
        // The client may have disconnected.
        let _ = self.errors.write_all(&end.write(self.is_json)).await;
        let _ = self.errors.shutdown().await;
    }

    /// Cancelled when the client disconnects.
    #[must_use]
    pub fn gone(&self) -> CancellationToken {
        match &self.carrier {
            Transport::Spdy(connection) => connection.gone(),
            Transport::WebSocket(channels) => channels.gone(),
        }
    }
}

/// Accepts an exec or attach request. The session starts once the caller has sent the response.
///
/// # Errors
/// The request is not an upgrade, or offers no supported protocol.
pub fn exec(parts: &mut Parts, wanted: Wanted) -> Taken<Session> {
    if upgrade::is_websocket(&parts.headers) {
        let (response, protocol) = upgrade::websocket(&parts.headers, &SUBPROTOCOLS)?;
        let upgrade = take_upgrade(parts);
        let session = async move {
            let io = upgraded(upgrade).await?;
            let socket = websocket::accepted(io).await;
            Ok(channels(socket, protocol, wanted))
        };
        return Ok((response, session.boxed()));
    }
    let (response, protocol) = upgrade::spdy(&parts.headers, &PROTOCOLS)?;
    let upgrade = take_upgrade(parts);
    let session = async move {
        let connection = Connection::start(upgraded(upgrade).await?, Role::Server);
        let opening = tokio::time::timeout(
            STREAM_CREATION_TIMEOUT,
            streams(connection, protocol, wanted),
        );
        let late = |_| {
            let error = "timed out waiting for client to create streams";
            io::Error::new(io::ErrorKind::TimedOut, error)
        };
        opening.await.map_err(late)?
    };
    Ok((response, session.boxed()))
}

/// Waits for the streams of a client.
async fn streams(
    mut connection: Connection,
    protocol: &str,
    wanted: Wanted,
) -> io::Result<Session> {
    let is_json = matches!(protocol, "v5.channel.k8s.io" | "v4.channel.k8s.io");
    let has_sizes = is_json || protocol == "v3.channel.k8s.io";
    let Wanted {
        stdin,
        stdout,
        stderr,
        tty,
    } = wanted;
    let expected = [true, stdin, stdout, stderr, tty && has_sizes];
    let names = ["error", "stdin", "stdout", "stderr", "resize"];
    let mut found: [Option<Duplex>; 5] = Default::default();
    while (0..5).any(|it| expected[it] && found[it].is_none()) {
        let Some(stream) = connection.accept().await else {
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        let kind = stream.headers.get("streamtype");
        match names.iter().position(|name| *name == kind) {
            Some(index) => found[index] = Some(stream.io),
            None => tracing::debug!(kind, "ignoring stream of unknown type"),
        }
    }
    connection.refuse_more();
    let [errors, stdin, stdout, stderr, sizes] = found;
    let errors = errors.expect("it was waited for").writer;
    let (stdin, silent) = split_halves(stdin);
    let (sizes, more) = split_halves(sizes);
    Ok(Session {
        stdin,
        stdout: stdout.map(|it| it.writer),
        stderr: stderr.map(|it| it.writer),
        sizes: Sizes::new(sizes),
        ending: Ending {
            errors,
            _silent: silent.into_iter().chain(more).collect(),
            is_json,
            carrier: Transport::Spdy(connection),
        },
    })
}

/// Both halves of a stream.
fn split_halves(stream: Option<Duplex>) -> (Option<Reader>, Option<Writer>) {
    stream.map(|it| (it.reader, it.writer)).unzip()
}

/// Makes the channels of a WebSocket.
fn channels<T>(
    socket: tokio_tungstenite::WebSocketStream<T>,
    protocol: &str,
    wanted: Wanted,
) -> Session
where
    T: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin + Send + 'static,
{
    let coding = match protocol {
        "v5.channel.k8s.io" => Coding::PlainWithEnds,
        "base64.channel.k8s.io" | "v4.base64.channel.k8s.io" => Coding::Base64,
        _ => Coding::Plain,
    };
    let (carrier, channels) = Channels::start(socket, coding, 5);
    let mut channels = channels.into_iter();
    let mut next = || channels.next().expect("there are five");
    let (stdin, stdout, stderr, errors, sizes) = (next(), next(), next(), next(), next());
    // Clients before `v5` wait for an initial message. Later ones may not be ready for one, and log an error.
    if coding != Coding::PlainWithEnds {
        carrier.greet(match wanted {
            Wanted { stdout: true, .. } => 1,
            Wanted { stderr: true, .. } => 2,
            _ => 3,
        });
    }
    Session {
        stdin: wanted.stdin.then_some(stdin.reader),
        stdout: wanted.stdout.then_some(stdout.writer),
        stderr: wanted.stderr.then_some(stderr.writer),
        sizes: Sizes::new(Some(sizes.reader)),
        ending: Ending {
            errors: errors.writer,
            _silent: Vec::new(),
            is_json: protocol.starts_with('v'),
            carrier: Transport::WebSocket(carrier),
        },
    }
}

//! Watches and pod logs over WebSocket.
//!
//! The request is handled like any other, so errors are plain HTTP responses. Only a successful response is replaced
//! by the handshake, and its body becomes the messages:
//!
//! | stream | subprotocol | messages |
//! |---|---|---|
//! | watch | any one, which is echoed | one per event: text for JSON, binary for protobuf (without the length prefix) |
//! | log | none, or `binary.k8s.io` | binary chunks, after an empty message |
//! | log | `base64.binary.k8s.io` | the same chunks as base64 text |

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf as _, Bytes, BytesMut};
use futures::{SinkExt as _, StreamExt as _};
use http::header::{CONTENT_TYPE, ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use http_body_util::BodyExt as _;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use streams::server::{finish_websocket, is_websocket, subprotocols, websocket};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::chain::body;
use crate::chain::info::Info;
use crate::serve::{Body, Truncation};

const BASE64: &str = "base64.binary.k8s.io";
const LOG_PROTOCOLS: [&str; 3] = ["", "binary.k8s.io", BASE64];
/// A subprotocol with this prefix carries a token, and is never echoed.
const BEARER: &str = "base64url.bearer.authorization.k8s.io.";
/// The largest message taken from a client. Messages are only discarded.
const MESSAGE_MAX: usize = 64 * 1024;
/// How long a client may leave a message unread, or the closing handshake unanswered.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// A request to upgrade a watch or a log to WebSocket.
pub(crate) struct Upgrade {
    headers: HeaderMap,
    connection: OnUpgrade,
    is_log: bool,
}

/// How a body is divided into messages.
#[derive(Clone, Copy)]
enum Framing {
    Lines,
    LengthPrefixed,
    Binary,
    Base64,
}

impl Upgrade {
    pub(super) fn of(parts: &Parts, info: &Info) -> Option<Self> {
        let is_log = (&*info.group, &*info.resource, &*info.subresource) == ("", "pods", "log");
        if !(is_log || info.verb == "watch") || !is_websocket(&parts.headers) {
            return None;
        }
        Some(Self {
            connection: parts.extensions.get::<OnUpgrade>()?.clone(),
            headers: parts.headers.clone(),
            is_log,
        })
    }

    /// Replaces a successful response by the handshake, and sends its body once the connection is upgraded.
    pub(super) fn accept(mut self, response: Response<Body>) -> Response<Body> {
        if response.status() != StatusCode::OK {
            return response;
        }
        let offered = subprotocols(&self.headers).filter(|name| !name.starts_with(BEARER));
        let offered: Vec<HeaderValue> = offered.filter_map(|name| name.parse().ok()).collect();
        if !self.is_log {
            if !self.headers.contains_key(ORIGIN) {
                return empty(StatusCode::FORBIDDEN);
            }
            if offered.len() > 1 {
                return empty(StatusCode::BAD_REQUEST);
            }
            self.headers.remove(SEC_WEBSOCKET_PROTOCOL);
        }
        let (mut handshake, protocol) = match websocket(&self.headers, &LOG_PROTOCOLS) {
            Ok(accepted) => accepted,
            Err(rejected) => return rejected.response().map(|body| body.boxed_unsync()),
        };
        let is_json = response
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|media| media.as_bytes().starts_with(b"application/json"));
        let framing = match (self.is_log, protocol) {
            (true, BASE64) => Framing::Base64,
            (true, _) => Framing::Binary,
            (false, _) if is_json => Framing::Lines,
            (false, _) => Framing::LengthPrefixed,
        };
        if let (false, Some(only)) = (self.is_log, offered.into_iter().next()) {
            handshake.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, only);
        }
        tokio::spawn(async move {
            if let Err(error) = send(self.connection, response, framing).await {
                tracing::debug!(%error, "failed to stream a response over WebSocket");
            }
        });
        handshake.map(|body| body.boxed_unsync())
    }
}

fn empty(code: StatusCode) -> Response<Body> {
    let mut response = Response::new(body::full(Bytes::new()));
    *response.status_mut() = code;
    response
}

/// Sends the body until it ends or the client leaves.
async fn send(
    connection: OnUpgrade,
    response: Response<Body>,
    framing: Framing,
) -> Result<(), Error> {
    let truncation = response.extensions().get::<Truncation>().cloned();
    let mut source = response.into_body();
    let io = TokioIo::new(connection.await.map_err(std::io::Error::other)?);
    let config = WebSocketConfig::default()
        .read_buffer_size(1024)
        .max_frame_size(Some(MESSAGE_MAX))
        .max_message_size(Some(MESSAGE_MAX));
    let mut socket = WebSocketStream::from_raw_socket(io, Role::Server, Some(config)).await;
    if let Framing::Binary | Framing::Base64 = framing {
        socket.send(framing.message(Bytes::new())).await?;
    }
    let mut pending = BytesMut::new();
    loop {
        let frame = tokio::select! {
            frame = source.frame() => frame,
            // Pings and close frames are only handled while the socket is read.
            received = socket.next() => match received.transpose()? {
                Some(_) => continue,
                None => return Ok(()),
            },
        };
        let Some(Ok(frame)) = frame else { break };
        pending.extend_from_slice(&frame.into_data().unwrap_or_default());
        while let Some(payload) = framing.split(&mut pending) {
            within_timeout(socket.send(framing.message(payload))).await?;
        }
    }
    drop(source);
    let code = if truncation.is_some_and(|it| it.has_happened()) {
        CloseCode::Error
    } else {
        CloseCode::Normal
    };
    let close = CloseFrame {
        code,
        reason: "".into(),
    };
    within_timeout(async {
        socket.close(Some(close)).await?;
        Ok(finish_websocket(socket).await?)
    })
    .await
}

async fn within_timeout(write: impl Future<Output = Result<(), Error>>) -> Result<(), Error> {
    let outcome = tokio::time::timeout(WRITE_TIMEOUT, write).await;
    outcome.map_err(std::io::Error::from)?
}

impl Framing {
    /// Takes the payload of the next whole message from the buffer.
    fn split(self, pending: &mut BytesMut) -> Option<Bytes> {
        let length = match self {
            Self::Lines => pending.iter().position(|byte| *byte == b'\n')? + 1,
            Self::LengthPrefixed => {
                let (prefix, rest) = pending.split_first_chunk()?;
                let length = u32::from_be_bytes(*prefix) as usize;
                rest.get(..length)?;
                pending.advance(size_of::<u32>());
                length
            }
            Self::Binary | Self::Base64 => Some(pending.len()).filter(|length| *length > 0)?,
        };
        Some(pending.split_to(length).freeze())
    }

    fn message(self, payload: Bytes) -> Message {
        match self {
            Self::Lines => Message::text(String::from_utf8_lossy(&payload).into_owned()),
            Self::LengthPrefixed | Self::Binary => Message::Binary(payload),
            Self::Base64 => Message::text(STANDARD.encode(payload)),
        }
    }
}

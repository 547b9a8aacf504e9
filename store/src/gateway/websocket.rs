//! WebSocket transport for gateway calls, as etcd offers it to browsers.
//!
//! Each message from the client is a request, and each line of the HTTP response is a text message. The socket
//! closes when the call ends. Browsers cannot set headers, so the token comes from the subprotocols
//! `Bearer, <token>` or from the cookie `token`.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::header::{
    AUTHORIZATION, CONNECTION, COOKIE, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY,
    SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{SinkExt as _, StreamExt as _};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{Message, Role, WebSocketConfig};
use tokio_util::io::InspectReader;
use tokio_util::sync::CancellationToken;

use super::Gateway;
use crate::receive_budget::Arriving;
use crate::rpc::MemoryPermit;

const BEARER: &str = "Bearer";
/// Bytes that a socket reads at once; most only ever carry one short request.
const READ_BUFFER_BYTES: usize = 4 << 10;

/// Where a request leaves the session that takes over its connection. The connection's own task runs it, so
/// that it still counts against the limit on connections and ends when the member stops.
#[derive(Clone, Default)]
pub(crate) struct Handover(Arc<Mutex<Option<BoxFuture<'static, ()>>>>);

impl Handover {
    /// The session, if the connection was upgraded.
    pub(crate) fn take(&self) -> Option<BoxFuture<'static, ()>> {
        self.0.lock().take()
    }
}

/// Returns whether a request is a WebSocket upgrade.
pub(crate) fn is_upgrade(headers: &HeaderMap) -> bool {
    has_token(headers, UPGRADE, "websocket") && has_token(headers, CONNECTION, "upgrade")
}

fn has_token(headers: &HeaderMap, name: HeaderName, token: &str) -> bool {
    items(headers, name, ',').any(|item| item.eq_ignore_ascii_case(token))
}

fn items(headers: &HeaderMap, name: HeaderName, separator: char) -> impl Iterator<Item = &str> {
    let values = headers.get_all(name).into_iter();
    let values = values.filter_map(|value| value.to_str().ok());
    values
        .flat_map(move |value| value.split(separator))
        .map(str::trim)
}

/// Responds to the handshake, and leaves the session in `handover`.
pub(super) fn upgrade(
    gateway: Arc<Gateway>,
    mut request: Request,
    handover: &Handover,
) -> Response {
    let headers = request.headers();
    if request.method() != Method::GET {
        return reject(StatusCode::METHOD_NOT_ALLOWED);
    }
    let key = headers.get(SEC_WEBSOCKET_KEY);
    let Some(key) = key.filter(|_| has_token(headers, SEC_WEBSOCKET_VERSION, "13")) else {
        return reject(StatusCode::BAD_REQUEST);
    };
    let accepted = [
        (UPGRADE, "websocket".to_owned()),
        (CONNECTION, "Upgrade".to_owned()),
        (SEC_WEBSOCKET_ACCEPT, derive_accept_key(key.as_bytes())),
    ];
    let mut response = (StatusCode::SWITCHING_PROTOCOLS, accepted).into_response();
    if items(headers, SEC_WEBSOCKET_PROTOCOL, ',').next() == Some(BEARER) {
        let protocol = HeaderValue::from_static(BEARER);
        response
            .headers_mut()
            .insert(SEC_WEBSOCKET_PROTOCOL, protocol);
    }
    let mut call = Request::new(());
    *call.method_mut() = Method::POST;
    *call.uri_mut() = request.uri().clone();
    call.headers_mut()
        .extend(authorization(headers).map(|value| (AUTHORIZATION, value)));
    let arriving = request.extensions_mut().remove();
    let upgraded = hyper::upgrade::on(&mut request);
    *handover.0.lock() = Some(Box::pin(async move {
        match upgraded.await {
            Ok(connection) => session(&gateway, call, connection, arriving).await,
            Err(error) => tracing::debug!(%error, "failed to upgrade to a WebSocket"),
        }
    }));
    response
}

fn reject(status: StatusCode) -> Response {
    let text = format!("{}\n", status.canonical_reason().unwrap_or_default());
    (status, [(SEC_WEBSOCKET_VERSION, "13")], text).into_response()
}

fn authorization(headers: &HeaderMap) -> Option<HeaderValue> {
    let cookie = items(headers, COOKIE, ';').find_map(|cookie| cookie.strip_prefix("token="));
    let mut protocols = items(headers, SEC_WEBSOCKET_PROTOCOL, ',').skip_while(|p| *p != BEARER);
    let token = cookie.or_else(|| protocols.nth(1))?;
    HeaderValue::try_from(format!("{BEARER} {}", token.trim_matches('"'))).ok()
}

/// Runs one call, until it ends, the client closes the socket, or a message exceeds the budget.
async fn session(
    gateway: &Gateway,
    call: Request<()>,
    connection: Upgraded,
    arriving: Option<Arriving>,
) {
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .max_message_size(Some(gateway.bytes_max))
        .max_frame_size(Some(gateway.bytes_max));
    let over_budget = CancellationToken::new();
    let socket = InspectReader::new(TokioIo::new(connection), |bytes: &[u8]| {
        if arriving.as_ref().is_some_and(|it| !it.add(bytes.len())) {
            over_budget.cancel();
        }
    });
    let socket = WebSocketStream::from_raw_socket(socket, Role::Server, Some(config)).await;
    let (mut outgoing, mut incoming) = socket.split();
    let (requests, body) = mpsc::channel::<Result<Bytes, Infallible>>(1);
    // Any other call starts at the end of its body.
    let messages_max = match gateway.find(call.uri().path()) {
        Some(method) if method.is_client_streaming() => usize::MAX,
        _ => 1,
    };
    let body = Body::from_stream(ReceiverStream::new(body).take(messages_max));
    let receive = async {
        while let Some(Ok(message)) = incoming.next().await {
            if message.is_text() || message.is_binary() {
                if let Some(arriving) = &arriving {
                    arriving.end_message();
                }
                let line = [&message.into_data()[..], b"\n"].concat();
                // A call that reads no more requests still sends its responses.
                let _ = requests.send(Ok(line.into())).await;
            }
        }
    };
    let send = async {
        let mut response = gateway.respond(call.map(|()| body)).await;
        let held = response.extensions_mut().remove::<MemoryPermit>();
        let mut frames = response.into_body().into_data_stream();
        // A large response is one JSON object in many frames. Otherwise each frame is one.
        let mut kind = Data::Text;
        while let Some(Ok(frame)) = frames.next().await {
            let text = frame.slice_ref(frame.strip_suffix(b"\n").unwrap_or(&frame));
            let frame = Frame::message(text, OpCode::Data(kind), held.is_none());
            outgoing.send(Message::Frame(frame)).await?;
            if held.is_some() {
                kind = Data::Continue;
            }
        }
        if kind == Data::Continue {
            let last = Frame::message(Bytes::new(), OpCode::Data(kind), true);
            outgoing.send(Message::Frame(last)).await?;
        }
        outgoing.close().await
    };
    tokio::select! {
        () = receive => {}
        () = over_budget.cancelled() => {}
        sent = send => if let Err(error) = sent {
            tracing::debug!(%error, "failed to write to a WebSocket");
        }
    }
}

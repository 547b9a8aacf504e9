//! Sends a proxied HTTP request over an established connection, and tunnels it if it is upgraded.

use std::io;

use bytes::Bytes;
use futures::channel::mpsc;
use futures::{SinkExt as _, StreamExt as _};
use http::header::{CONTENT_LENGTH, HOST, HeaderValue, TRANSFER_ENCODING};
use http::request::Parts;
use http::{Request, Response, StatusCode};
use http_body::Frame;
use http_body_util::{BodyExt as _, Empty, StreamBody};
use hyper::body::Incoming;
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;

use super::dial::Io;
use super::frames::FrameByFrame;
use super::headers;
use crate::chain::body;
use crate::serve::{Body, Truncation};

/// An established connection and the target to request on it.
pub(crate) struct Way {
    /// The established connection to the backend.
    pub(crate) io: Box<dyn Io>,
    /// Host and port of the server, for the header `Host`.
    pub(crate) authority: String,
    /// The path with its query.
    pub(crate) target: String,
}

/// Why a backend gave no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PassError {
    #[error(transparent)]
    Target(#[from] http::uri::InvalidUri),
    #[error(transparent)]
    Host(#[from] http::header::InvalidHeaderValue),
    #[error(transparent)]
    Http(#[from] hyper::Error),
}

impl Way {
    /// Builds the backend request, replacing the URI and `Host`.
    fn request<B>(&self, parts: Parts, body: B) -> Result<Request<B>, PassError> {
        let mut request = Request::new(body);
        *request.method_mut() = parts.method;
        *request.uri_mut() = self.target.parse()?;
        *request.headers_mut() = parts.headers;
        let host = HeaderValue::from_str(&self.authority)?;
        request.headers_mut().insert(HOST, host);
        Ok(request)
    }
}

/// Sends a request and streams its body.
///
/// # Errors
/// The backend did not respond.
pub(crate) async fn send<B>(
    backend: Way,
    parts: Parts,
    mut body: B,
) -> Result<Response<Incoming>, PassError>
where
    B: http_body::Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    let (mut sender, receiver) = mpsc::channel::<io::Result<Frame<Bytes>>>(1);
    let sent = match body.is_end_stream() {
        true => Empty::<Bytes>::new()
            .map_err(io::Error::other)
            .boxed_unsync(),
        false => StreamBody::new(receiver).boxed_unsync(),
    };
    let request = backend.request(parts, sent)?;
    let pumping = async {
        loop {
            let next = body.frame().await;
            let next = next.map(|frame| frame.map_err(|error| io::Error::other(error.to_string())));
            let Some(frame) = next else { break };
            let is_end = frame.is_err();
            if sender.send(frame).await.is_err() || is_end {
                break;
            }
        }
        sender.close_channel();
    };
    let ((), response) =
        futures::future::join(pumping, dial::http::send(backend.io, request)).await;
    Ok(response?)
}

/// Opens a tunnel between `client` and the backend if it accepts the upgrade, and otherwise returns its response.
///
/// # Errors
/// The backend did not respond.
pub(crate) async fn tunnel(
    backend: Way,
    parts: Parts,
    client: OnUpgrade,
) -> Result<Response<Body>, PassError> {
    let request = backend.request(parts, Empty::<Bytes>::new())?;
    let mut response = dial::http::send(backend.io, request).await?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Ok(stream_response(response));
    }
    let server = hyper::upgrade::on(&mut response);
    let (mut parts, _) = response.into_parts();
    let protocol = parts.headers.get(http::header::UPGRADE);
    let is_websocket = protocol.is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket"));
    let (tunnel, open) = crate::serve::Tunnel::open();
    parts.extensions.insert(tunnel);
    tokio::spawn(async move {
        let _open = open;
        match futures::future::try_join(client, server).await {
            Ok((client, server)) => join(client, server, is_websocket).await,
            Err(error) => tracing::debug!(%error, "failed to upgrade proxied connection"),
        }
    });
    Ok(Response::from_parts(parts, body::full(Bytes::new())))
}

/// Copies data in both directions until both sides have closed.
async fn join(client: Upgraded, server: Upgraded, is_websocket: bool) {
    let (mut client, mut server) = (TokioIo::new(client), TokioIo::new(server));
    let copied = if is_websocket {
        let (reader, writer) = tokio::io::split(client);
        let mut client = tokio::io::join(reader, FrameByFrame::new(writer));
        tokio::io::copy_bidirectional(&mut client, &mut server).await
    } else {
        tokio::io::copy_bidirectional(&mut client, &mut server).await
    };
    if let Err(error) = copied {
        tracing::debug!(%error, "failed to copy data on upgraded connection");
    }
}

/// Streams a backend's response without its hop-by-hop headers. If that fails, the client's response is aborted.
pub(super) fn stream_response(response: Response<Incoming>) -> Response<Body> {
    let (mut parts, from) = response.into_parts();
    let truncation = Truncation::default();
    // Any other body ends with its connection, which many TLS servers close without notice.
    if parts.headers.contains_key(CONTENT_LENGTH) || parts.headers.contains_key(TRANSFER_ENCODING) {
        parts.extensions.insert(truncation.clone());
    }
    headers::strip_hop(&mut parts.headers);
    let frames = from.into_data_stream();
    let pieces = frames.take_while(move |piece| {
        if let Err(error) = piece {
            tracing::debug!(%error, "failed to read proxied response body");
            truncation.mark();
        }
        futures::future::ready(piece.is_ok())
    });
    let pieces = pieces.filter_map(|piece| futures::future::ready(piece.ok()));
    Response::from_parts(parts, body::stream(pieces))
}

//! HTTP whose requests and responses are held in memory whole, as restic's REST protocol allows.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http2::{self, SendRequest};
use hyper::rt::{Read, Write};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioTimer};

/// restic's pack files have 16 MiB, unless a directory has millions of entries.
const BODY_BYTES_MAX: usize = 256 << 20;
const WINDOW_BYTES: u32 = 4 << 20;
const FRAME_BYTES: u32 = 1 << 20;
const STREAMS_MAX: u32 = 8;
const PING_INTERVAL: Duration = Duration::from_secs(10);
/// A ping may wait behind a window of data on a slow link.
const PING_TIMEOUT: Duration = Duration::from_secs(120);

/// Responds to requests.
pub(crate) type Handler =
    Arc<dyn Fn(Request<Bytes>) -> BoxFuture<'static, Response<Bytes>> + Send + Sync>;

/// The sending end of an HTTP/2 connection.
#[derive(Clone)]
pub(crate) struct Sender(SendRequest<Full<Bytes>>);

/// A response with a status and a body.
pub(crate) fn reply(status: StatusCode, body: impl Into<Bytes>) -> Response<Bytes> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response
}

/// Reads a request's body, and passes it to `handler`.
pub(crate) async fn handle(handler: Handler, request: Request<Incoming>) -> Response<Full<Bytes>> {
    let (parts, body) = request.into_parts();
    let response = match Limited::new(body, BODY_BYTES_MAX).collect().await {
        Ok(body) => handler(Request::from_parts(parts, body.to_bytes())).await,
        Err(error) => reply(StatusCode::BAD_REQUEST, error.to_string()),
    };
    response.map(Full::new)
}

/// Serves HTTP/2 on a connection until that ends.
pub(crate) async fn serve(
    connection: impl Read + Write + Unpin + Send + 'static,
    handler: Handler,
) -> hyper::Result<()> {
    let service = service_fn(move |request| {
        let response = handle(handler.clone(), request);
        async { Ok::<_, Infallible>(response.await) }
    });
    let mut builder = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(STREAMS_MAX)
        .max_frame_size(FRAME_BYTES)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES);
    builder.serve_connection(connection, service).await
}

/// Speaks HTTP/2 as the client. The future drives the connection, and completes when that ends.
pub(crate) async fn connect(
    connection: impl Read + Write + Unpin + Send + 'static,
) -> hyper::Result<(
    Sender,
    impl Future<Output = hyper::Result<()>> + Send + 'static,
)> {
    let mut builder = http2::Builder::new(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .keep_alive_while_idle(true)
        .max_frame_size(FRAME_BYTES)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES);
    let (sender, driver) = builder.handshake(connection).await?;
    Ok((Sender(sender), driver))
}

impl Sender {
    /// Sends a request whose URI is a path. A broken connection becomes a response with status 502.
    pub(crate) async fn send(&self, request: Request<Bytes>) -> Response<Bytes> {
        let exchange = async {
            let (mut parts, body) = request.into_parts();
            parts.uri = format!("http://server{}", parts.uri).parse()?;
            // No other header has a meaning here, and some are not allowed in HTTP/2.
            let range = parts.headers.remove(http::header::RANGE);
            parts.headers = range
                .into_iter()
                .map(|it| (http::header::RANGE, it))
                .collect();
            let response = self
                .0
                .clone()
                .send_request(Request::from_parts(parts, Full::new(body)))
                .await?;
            let (mut parts, body) = response.into_parts();
            parts.version = http::Version::default();
            anyhow::Ok(Response::from_parts(
                parts,
                body.collect().await?.to_bytes(),
            ))
        };
        exchange
            .await
            .unwrap_or_else(|error| reply(StatusCode::BAD_GATEWAY, format!("{error:#}")))
    }
}

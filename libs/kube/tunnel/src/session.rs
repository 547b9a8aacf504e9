//! Both ends of one tunnel's HTTP/2 connection.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::Empty;
use hyper::body::Incoming;
use hyper::client::conn::http2::SendRequest;
use hyper::rt::Executor;
use hyper::service::service_fn;
use hyper::upgrade::Upgraded;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::CancellationToken;

use crate::Error;

/// Pings also keep a NAT's mapping alive.
const NODE_PING_INTERVAL: Duration = Duration::from_secs(10);
/// Longer, so that requests wait for the node to replace a dead tunnel.
const SERVER_PING_INTERVAL: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(8);
const MAX_STREAMS: u32 = 1000;
const STREAM_WINDOW: u32 = 256 << 10;
/// More than the windows of all streams together, so that those that are not read block no other.
const CONNECTION_WINDOW: u32 = 1 << 30;

/// A connection to a kubelet's port.
pub struct Stream {
    io: TokioIo<Upgraded>,
    _in_use: Arc<()>,
}

/// The server's end.
pub(crate) struct Session {
    sender: SendRequest<Empty<Bytes>>,
    /// Each stream holds a reference.
    in_use: Arc<()>,
    /// Cancelled when the connection ends. Cancelling it ends the connection and its streams.
    pub(crate) closed: CancellationToken,
}

impl Session {
    pub(crate) async fn start(io: Upgraded) -> Result<Self, Error> {
        let closed = CancellationToken::new();
        let tasks = Tasks(closed.clone());
        let (sender, connection) = hyper::client::conn::http2::Builder::new(tasks.clone())
            .timer(TokioTimer::new())
            .keep_alive_interval(SERVER_PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .handshake::<_, Empty<Bytes>>(io)
            .await?;
        let guard = closed.clone().drop_guard();
        tasks.execute(async move {
            let _guard = guard;
            // Its errors reach the streams too.
            let _ = connection.await;
        });
        Ok(Self {
            sender,
            in_use: Arc::default(),
            closed,
        })
    }

    pub(crate) async fn open(&self) -> Result<Stream, Error> {
        let (mut sender, in_use) = (self.sender.clone(), self.in_use.clone());
        let request = Request::connect("kubelet:10250").body(Empty::new())?;
        let response = sender.send_request(request).await?;
        if response.status() != StatusCode::OK {
            return Err(Error::Kubelet);
        }
        let io = TokioIo::new(hyper::upgrade::on(response).await?);
        Ok(Stream {
            io,
            _in_use: in_use,
        })
    }

    pub(crate) fn is_idle(&self) -> bool {
        Arc::strong_count(&self.in_use) == 1
    }
}

/// Runs the node's end until the connection closes. Each stream leads to the first address that accepts.
pub(crate) async fn serve(io: Upgraded, kubelet: Arc<[SocketAddr]>) -> hyper::Result<()> {
    let tasks = Tasks(CancellationToken::new());
    let _guard = tasks.0.clone().drop_guard();
    let mut builder = hyper::server::conn::http2::Builder::new(tasks.clone());
    builder
        .timer(TokioTimer::new())
        .keep_alive_interval(NODE_PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(MAX_STREAMS)
        // With h2's defaults, a burst of cancelled requests would end all others.
        .max_pending_accept_reset_streams(MAX_STREAMS as usize)
        .max_local_error_reset_streams(None)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW);
    let service = service_fn(move |request| forward(request, kubelet.clone(), tasks.clone()));
    builder.serve_connection(io, service).await
}

async fn forward(
    request: Request<Incoming>,
    kubelet: Arc<[SocketAddr]>,
    tasks: Tasks,
) -> Result<Response<Empty<Bytes>>, Infallible> {
    let mut response = Response::new(Empty::new());
    let addresses = kubelet.to_vec();
    let Ok(mut socket) = dial::tcp::connect(addresses, None).await else {
        *response.status_mut() = StatusCode::BAD_GATEWAY;
        return Ok(response);
    };
    // Best effort: Nagle's algorithm would delay keystrokes.
    let _ = socket.set_nodelay(true);
    let upgrade = hyper::upgrade::on(request);
    tasks.execute(async move {
        if let Ok(stream) = upgrade.await {
            // Both ends see a failure as a closed connection.
            let _ = tokio::io::copy_bidirectional(&mut TokioIo::new(stream), &mut socket).await;
        }
    });
    Ok(response)
}

/// Spawns tasks that end with the token. hyper would keep a connection for as long as it has streams.
#[derive(Clone)]
struct Tasks(CancellationToken);

impl<F> Executor<F> for Tasks
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    fn execute(&self, task: F) {
        tokio::spawn(self.0.clone().run_until_cancelled_owned(task));
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}

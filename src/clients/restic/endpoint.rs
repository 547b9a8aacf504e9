//! The loopback port on which restic reaches a repository. Other processes of the machine can connect too, so every
//! path begins with a secret.

use std::convert::Infallible;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, HeaderName};
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::clients::exchange::{self, Handler, reply};

/// The header with which a handler tells the size of a file in its response to HEAD.
pub(crate) const SIZE: HeaderName = HeaderName::from_static("x-size");

/// It serves until it is dropped.
pub(super) struct Endpoint {
    url: String,
    shared: Arc<Shared>,
    _task: JoinSet<()>,
}

struct Shared {
    handler: Handler,
    /// With a leading slash.
    secret: String,
    /// The text of the last response that reported a failure of the storage.
    failure: watch::Sender<String>,
}

impl Endpoint {
    pub(super) async fn start(handler: Handler) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let secret = format!("/{:032x}", rand::random::<u128>());
        let url = format!("http://{}{secret}/", listener.local_addr()?);
        let shared = Arc::new(Shared {
            handler,
            secret,
            failure: watch::Sender::default(),
        });
        let mut task = JoinSet::new();
        task.spawn(accept(listener, shared.clone()));
        Ok(Self {
            url,
            shared,
            _task: task,
        })
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    /// The location, as restic takes it.
    pub(super) fn repository(&self) -> String {
        format!("rest:{}", self.url)
    }

    /// Completes with the next failure of the storage.
    pub(super) async fn failure(&self) -> String {
        let mut failures = self.shared.failure.subscribe();
        // The sender lives as long as this does.
        let _ = failures.changed().await;
        failures.borrow().clone()
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    loop {
        let socket = match listener.accept().await {
            Ok((socket, _)) => socket,
            Err(error) => {
                shared
                    .failure
                    .send_replace(format!("failed to accept restic's connection: {error}"));
                return;
            }
        };
        // Best effort: Nagle's algorithm delays small responses.
        let _ = socket.set_nodelay(true);
        let shared = shared.clone();
        let service = service_fn(move |request| respond(shared.clone(), request));
        let mut builder = hyper::server::conn::http1::Builder::new();
        connections.spawn(
            builder
                .timer(TokioTimer::new())
                .serve_connection(TokioIo::new(socket), service),
        );
        while connections.try_join_next().is_some() {}
    }
}

async fn respond(
    shared: Arc<Shared>,
    mut request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let path = request.uri().path().strip_prefix(&shared.secret);
    let Some(uri) = path.and_then(|it| it.parse().ok()) else {
        return Ok(reply(StatusCode::NOT_FOUND, "").map(Full::new));
    };
    *request.uri_mut() = uri;
    let handler: Handler = Arc::new(move |request| {
        let shared = shared.clone();
        Box::pin(async move {
            let mut response = (shared.handler)(request).await;
            if response.status().is_server_error() {
                shared
                    .failure
                    .send_replace(String::from_utf8_lossy(response.body()).into_owned());
            }
            if let Some(size) = response.headers_mut().remove(SIZE) {
                response.headers_mut().insert(CONTENT_LENGTH, size);
            }
            response
        })
    });
    Ok(exchange::handle(handler, request).await)
}

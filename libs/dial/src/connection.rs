//! An established gRPC connection to an etcd endpoint, with HTTP/2 keepalive.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint};

use crate::preface::{PrefaceDetector, PrefaceError};
use crate::{Error, Target};

/// How long one attempt to connect may take (gRPC's minimum).
const ATTEMPT_MAX: Duration = Duration::from_secs(20);
/// gRPC does not probe more often than this.
const KEEPALIVE_MIN: Duration = Duration::from_secs(10);

/// The HTTP/2 keepalive settings.
#[derive(Debug, Clone, Copy)]
pub struct Pings {
    /// The idle time before a ping; at least 10 s is used.
    pub interval: Duration,
    /// The timeout for the ping's acknowledgement.
    pub timeout: Duration,
}

/// An established gRPC connection.
#[derive(Debug, Clone)]
pub struct Connection {
    /// The gRPC channel for requests.
    pub channel: Channel,
    /// The endpoint that this connection goes to.
    pub target: Target,
    remote: String,
    local: String,
    security: &'static str,
}

/// Formats the connection's addresses for logs.
#[must_use]
pub fn peer(live: Option<&Connection>) -> String {
    match live {
        Some(Connection {
            remote,
            local,
            security,
            ..
        }) => format!("Peer{{Addr: '{remote}', LocalAddr: '{local}', AuthInfo: '{security}'}}"),
        None => "Peer{Addr: <nil>, LocalAddr: <nil>, AuthInfo: <nil>}".to_owned(),
    }
}

impl Connection {
    /// Connects and waits for the server's preface. The connection does not reconnect.
    ///
    /// # Errors
    /// Dialing or the handshake failed. The message is that of the Go client.
    pub async fn open(
        target: &Target,
        tls: Option<&tls::Client>,
        pings: Pings,
    ) -> Result<Self, Error> {
        match timeout(ATTEMPT_MAX, open(target, tls, pings)).await {
            Ok(outcome) => outcome,
            Err(_) => Err(Error::GrpcDial(format!("{target:?}: i/o timeout").into())),
        }
    }
}

async fn open(
    target: &Target,
    tls: Option<&tls::Client>,
    pings: Pings,
) -> Result<Connection, Error> {
    let socket = target.connect(tls).await?;
    let uri = target.uri(tls.is_some());
    let undialled = |error: tonic::transport::Error| Error::GrpcDial(error.into());
    let endpoint = Endpoint::from_shared(uri).map_err(undialled)?;
    let endpoint = endpoint
        .http2_keep_alive_interval(pings.interval.max(KEEPALIVE_MIN))
        .keep_alive_timeout(pings.timeout)
        .initial_stream_window_size(1 << 20)
        .initial_connection_window_size(4 << 20);
    // The connector yields the socket only once; to reconnect, callers open a new connection.
    let (stream, first_frame) = PrefaceDetector::new(socket.stream);
    let socket_once = Arc::new(Mutex::new(Some(stream)));
    let connector = tower::service_fn(move |_: http::Uri| {
        let mut slot = socket_once.lock().unwrap_or_else(PoisonError::into_inner);
        let stream = slot
            .take()
            .ok_or_else(|| io::Error::other("connection lost"));
        async move { stream.map(TokioIo::new) }
    });
    // Without the box, Rust 1.90 cannot prove that this function's future is `Send`.
    let connecting: Pin<Box<dyn Future<Output = _> + Send>> =
        Box::pin(endpoint.connect_with_connector(connector));
    let channel = connecting.await.map_err(undialled)?;
    let first_frame = first_frame.await.unwrap_or(Err(PrefaceError::Closed));
    first_frame.map_err(Error::Preface)?;
    Ok(Connection {
        channel,
        target: target.clone(),
        remote: socket.remote,
        local: socket.local,
        security: if tls.is_some() { "tls" } else { "insecure" },
    })
}

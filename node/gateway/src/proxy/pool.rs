//! One worker's connections to endpoints.

mod monitored;
mod multiplexed;
mod socket;
mod suspects;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::{Request, Response};
use hyper::client::conn::{TrySendError, http1};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::body::{Body, BoxError};
use super::{BUFFER_SIZE, MAX_HEADERS};
use crate::backend::Backend;
use monitored::Monitored;
use multiplexed::Multiplexed;
pub(super) use multiplexed::{STREAM_WINDOW, Slot, h2_cause};
use suspects::{Suspects, Symptom};

/// An unused connection is closed after one to two of these.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(30);
const MAX_IDLE_PER_ENDPOINT: usize = 256;
/// An endpoint that has not answered a new connection by then is a suspect.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(300);

/// An endpoint's address, and the ID of the TLS settings or 0.
type Key = (SocketAddr, u64);
type Stream = Either<Monitored, Box<TlsStream<Monitored>>>;

#[derive(Default)]
pub(super) struct Pool {
    endpoints: Mutex<BTreeMap<Key, Endpoint>>,
    pub(super) suspects: Arc<Suspects>,
}

/// The endpoint of one attempt.
#[derive(Clone, Copy)]
pub(super) struct Target {
    pub(super) address: SocketAddr,
    /// Whether another endpoint can be tried, so that a suspect is not waited for.
    pub(super) has_fallback: bool,
}

/// A connection was given up in favor of another endpoint.
#[derive(Debug, thiserror::Error)]
#[error("the endpoint does not answer")]
pub(super) struct Silent;

struct Http1 {
    sender: http1::SendRequest<Body>,
    /// See [`Monitored::has_fallback`].
    has_fallback: Arc<AtomicBool>,
}

/// Each connection has a flag that says whether it was used since the last expiry.
#[derive(Default)]
struct Endpoint {
    /// The idle ones, the most recently used last.
    http1: Vec<(Http1, bool)>,
    /// The oldest first. Requests take the first with a free stream, so that spare ones expire.
    http2: Vec<(Multiplexed, bool)>,
    /// Held while an HTTP/2 connection is opened, so that a burst of requests shares it.
    connecting: Arc<tokio::sync::Mutex<()>>,
}

/// A connection that can take a request.
pub(super) enum Sender {
    Http1(Lease),
    Http2(multiplexed::Sender),
}

/// An HTTP/1 connection in use. Dropping it closes the connection.
pub(super) struct Lease {
    connection: Http1,
    pool: Arc<Pool>,
    key: Key,
}

impl Pool {
    pub(super) fn reuse(
        self: &Arc<Self>,
        address: SocketAddr,
        backend: &Backend,
    ) -> Option<Sender> {
        let key = key(address, backend);
        let mut endpoints = self.endpoints.lock();
        let endpoint = endpoints.get_mut(&key)?;
        if backend.is_http2 {
            return endpoint.http2.iter_mut().find_map(|(connection, is_used)| {
                let sender = connection.reserve()?;
                *is_used = true;
                Some(Sender::Http2(sender))
            });
        }
        // A connection that is not ready is closed, or is still sending a request that got an early response.
        let position = endpoint
            .http1
            .iter()
            .rposition(|it| it.0.sender.is_ready())?;
        Some(Sender::Http1(Lease {
            connection: endpoint.http1.remove(position).0,
            pool: self.clone(),
            key,
        }))
    }

    pub(super) async fn connect(
        self: &Arc<Self>,
        target: Target,
        backend: &Backend,
    ) -> Result<Sender, BoxError> {
        if backend.is_http2 {
            return self.connect_http2(target, backend).await;
        }
        let stream = self.dial_monitored(target).await?;
        let has_fallback = stream.has_fallback.clone();
        let (sender, connection) = http1::Builder::new()
            .max_buf_size(BUFFER_SIZE as usize)
            .max_headers(MAX_HEADERS)
            // Copying a small request costs less than a vectored write.
            .writev(false)
            .handshake(TokioIo::new(secure(stream, backend).await?))
            .await?;
        tokio::spawn(connection.with_upgrades());
        Ok(Sender::Http1(Lease {
            connection: Http1 {
                sender,
                has_fallback,
            },
            pool: self.clone(),
            key: key(target.address, backend),
        }))
    }

    async fn connect_http2(
        self: &Arc<Self>,
        target: Target,
        backend: &Backend,
    ) -> Result<Sender, BoxError> {
        let key = key(target.address, backend);
        let connecting = self
            .endpoints
            .lock()
            .entry(key)
            .or_default()
            .connecting
            .clone();
        let _turn = connecting.lock().await;
        if target.has_fallback && self.suspects.contains(target.address) {
            return Err(Silent.into());
        }
        if let Some(sender) = self.reuse(target.address, backend) {
            return Ok(sender);
        }
        let stream = self.dial_monitored(target).await?;
        let (connection, sender) = Multiplexed::open(secure(stream, backend).await?).await?;
        let mut endpoints = self.endpoints.lock();
        let connections = &mut endpoints.entry(key).or_default().http2;
        connections.retain(|it| it.0.is_busy() || it.0.is_usable());
        connections.push((connection, true));
        Ok(Sender::Http2(sender))
    }

    /// Opens a TCP connection that is not pooled.
    pub(super) async fn dial(&self, target: Target) -> Result<TcpStream, BoxError> {
        let mut connecting = pin!(socket::connect(target.address));
        let stream = if let Ok(connected) = timeout(ANSWER_TIMEOUT, &mut connecting).await {
            connected?
        } else {
            self.suspects.add(target.address, Symptom::SlowConnect);
            if target.has_fallback {
                return Err(Silent.into());
            }
            connecting.await?
        };
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    async fn dial_monitored(&self, target: Target) -> Result<Monitored, BoxError> {
        let socket = self.dial(target).await?;
        Ok(Monitored::new(
            socket,
            target.address,
            self.suspects.clone(),
        ))
    }

    /// Closes unused connections, for as long as it is polled.
    pub(super) async fn expire(&self) {
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            self.endpoints.lock().retain(|_, endpoint| {
                endpoint
                    .http1
                    .retain_mut(|it| std::mem::take(&mut it.1) && !it.0.sender.is_closed());
                endpoint.http2.retain_mut(|it| {
                    (std::mem::take(&mut it.1) && it.0.is_usable()) || it.0.is_busy()
                });
                !endpoint.http1.is_empty()
                    || !endpoint.http2.is_empty()
                    || Arc::strong_count(&endpoint.connecting) > 1
            });
        }
    }
}

impl Sender {
    /// The error holds the request if nothing of it was sent. With `has_fallback`, a suspect is not waited for.
    pub(super) async fn send(
        self,
        request: Request<Body>,
        has_fallback: bool,
    ) -> Result<Response<Body>, TrySendError<Request<Body>>> {
        match self {
            Self::Http1(mut lease) => {
                let connection = &mut lease.connection;
                connection
                    .has_fallback
                    .store(has_fallback, Ordering::Relaxed);
                let mut response = connection
                    .sender
                    .try_send_request(request)
                    .await?
                    .map(Body::new);
                connection.has_fallback.store(false, Ordering::Relaxed);
                response.body_mut().lease = Some(lease);
                Ok(response)
            }
            // Boxed, so that the future of every other request is small.
            Self::Http2(sender) => Box::pin(sender.send(request)).await,
        }
    }
}

impl Lease {
    pub(super) fn release(self) {
        if self.connection.sender.is_closed() {
            return;
        }
        let mut endpoints = self.pool.endpoints.lock();
        let idle = &mut endpoints.entry(self.key).or_default().http1;
        if idle.len() == MAX_IDLE_PER_ENDPOINT {
            idle.remove(0);
        }
        idle.push((self.connection, true));
    }
}

fn key(address: SocketAddr, backend: &Backend) -> Key {
    (address, backend.tls.as_ref().map_or(0, |it| it.id))
}

/// Adds TLS if the backend has it.
async fn secure(stream: Monitored, backend: &Backend) -> io::Result<Stream> {
    Ok(match &backend.tls {
        None => Either::Left(stream),
        Some(tls) => Either::Right(Box::new(Box::pin(tls.connect(stream)).await?)),
    })
}

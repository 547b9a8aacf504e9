//! One worker's connections to endpoints.

mod multiplexed;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http::{Request, Response};
use hyper::client::conn::{TrySendError, http1};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::body::{Body, BoxError};
use super::{BUFFER_SIZE, MAX_HEADERS};
use crate::backend::Backend;
use multiplexed::Multiplexed;
pub(super) use multiplexed::{STREAM_WINDOW, Slot, h2_cause};

/// An unused connection is closed after one to two of these.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(30);
const MAX_IDLE_PER_ENDPOINT: usize = 256;

/// An endpoint's address, and the ID of the TLS settings or 0.
type Key = (SocketAddr, u64);
type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

#[derive(Default)]
pub(super) struct Pool(Mutex<BTreeMap<Key, Endpoint>>);

/// Each connection has a flag that says whether it was used since the last expiry.
#[derive(Default)]
struct Endpoint {
    /// The idle ones, the most recently used last.
    http1: Vec<(http1::SendRequest<Body>, bool)>,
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
    sender: http1::SendRequest<Body>,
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
        let mut endpoints = self.0.lock();
        let endpoint = endpoints.get_mut(&key)?;
        if backend.is_http2 {
            return endpoint.http2.iter_mut().find_map(|(connection, is_used)| {
                let sender = connection.reserve()?;
                *is_used = true;
                Some(Sender::Http2(sender))
            });
        }
        // A connection that is not ready is closed, or is still sending a request that got an early response.
        let position = endpoint.http1.iter().rposition(|it| it.0.is_ready())?;
        let (sender, pool) = (endpoint.http1.remove(position).0, self.clone());
        Some(Sender::Http1(Lease { sender, pool, key }))
    }

    pub(super) async fn connect(
        self: &Arc<Self>,
        address: SocketAddr,
        backend: &Backend,
    ) -> Result<Sender, BoxError> {
        if backend.is_http2 {
            return self.connect_http2(address, backend).await;
        }
        let (sender, connection) = http1::Builder::new()
            .max_buf_size(BUFFER_SIZE as usize)
            .max_headers(MAX_HEADERS)
            // Copying a small request costs less than a vectored write.
            .writev(false)
            .handshake(TokioIo::new(dial(address, backend).await?))
            .await?;
        tokio::spawn(connection.with_upgrades());
        Ok(Sender::Http1(Lease {
            sender,
            pool: self.clone(),
            key: key(address, backend),
        }))
    }

    async fn connect_http2(
        self: &Arc<Self>,
        address: SocketAddr,
        backend: &Backend,
    ) -> Result<Sender, BoxError> {
        let key = key(address, backend);
        let connecting = self.0.lock().entry(key).or_default().connecting.clone();
        let _turn = connecting.lock().await;
        if let Some(sender) = self.reuse(address, backend) {
            return Ok(sender);
        }
        let (connection, sender) = Multiplexed::open(dial(address, backend).await?).await?;
        let mut endpoints = self.0.lock();
        let connections = &mut endpoints.entry(key).or_default().http2;
        connections.retain(|it| it.0.is_busy() || it.0.is_usable());
        connections.push((connection, true));
        Ok(Sender::Http2(sender))
    }

    /// Closes unused connections, for as long as it is polled.
    pub(super) async fn expire(&self) {
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            self.0.lock().retain(|_, endpoint| {
                endpoint
                    .http1
                    .retain_mut(|it| std::mem::take(&mut it.1) && !it.0.is_closed());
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
    /// The error holds the request if nothing of it was sent.
    pub(super) async fn send(
        self,
        request: Request<Body>,
    ) -> Result<Response<Body>, TrySendError<Request<Body>>> {
        match self {
            Self::Http1(mut lease) => {
                let mut response = lease.sender.try_send_request(request).await?.map(Body::new);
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
        if self.sender.is_closed() {
            return;
        }
        let mut endpoints = self.pool.0.lock();
        let idle = &mut endpoints.entry(self.key).or_default().http1;
        if idle.len() == MAX_IDLE_PER_ENDPOINT {
            idle.remove(0);
        }
        idle.push((self.sender, true));
    }
}

fn key(address: SocketAddr, backend: &Backend) -> Key {
    (address, backend.tls.as_ref().map_or(0, |it| it.id))
}

async fn dial(address: SocketAddr, backend: &Backend) -> std::io::Result<Stream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(match &backend.tls {
        None => Either::Left(stream),
        Some(tls) => Either::Right(Box::new(Box::pin(tls.connect(stream)).await?)),
    })
}

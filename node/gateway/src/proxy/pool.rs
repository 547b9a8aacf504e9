//! One worker's connections to endpoints.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http::{Request, Response};
use hyper::client::conn::{TrySendError, http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use tokio::net::TcpStream;

use super::BUFFER_SIZE;
use super::body::{Body, BoxError};
use super::direct::Direct;

/// An unused connection is closed after one to two of these.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(30);
const MAX_IDLE_PER_ENDPOINT: usize = 256;
/// The HTTP/2 window of a stream, which is what a slow client can make the proxy hold.
pub(super) const STREAM_WINDOW: u32 = 256 << 10;
/// So large that slow streams cannot starve the others of a shared connection.
const CONNECTION_WINDOW: u32 = 1 << 30;

#[derive(Default)]
pub(super) struct Pool(Mutex<BTreeMap<SocketAddr, Endpoint>>);

/// Each connection has a flag that says whether it was used since the last expiry.
#[derive(Default)]
struct Endpoint {
    /// The most recently used last.
    http1: Vec<(http1::SendRequest<Body>, bool)>,
    direct: Vec<(Box<Direct>, bool)>,
    http2: Option<(http2::SendRequest<Body>, bool)>,
}

/// A connection that can take a request.
pub(super) enum Sender {
    Http1(Lease),
    Http2(http2::SendRequest<Body>),
}

/// An HTTP/1 connection in use. Dropping it closes the connection.
pub(super) struct Lease {
    sender: http1::SendRequest<Body>,
    pool: Arc<Pool>,
    address: SocketAddr,
}

/// A connection for requests without a body, in use. Dropping it closes the connection.
pub(super) struct DirectLease {
    pub(super) connection: Box<Direct>,
    pool: Arc<Pool>,
    address: SocketAddr,
}

impl Pool {
    pub(super) fn reuse_direct(self: &Arc<Self>, address: SocketAddr) -> Option<DirectLease> {
        let mut endpoints = self.0.lock();
        let idle = &mut endpoints.get_mut(&address)?.direct;
        let (connection, _) = std::iter::from_fn(|| idle.pop()).find(|it| it.0.is_open())?;
        Some(DirectLease {
            connection,
            pool: self.clone(),
            address,
        })
    }

    pub(super) async fn connect_direct(
        self: &Arc<Self>,
        address: SocketAddr,
    ) -> Result<DirectLease, BoxError> {
        Ok(DirectLease {
            connection: Box::new(Direct::new(dial(address).await?)),
            pool: self.clone(),
            address,
        })
    }

    pub(super) fn reuse(self: &Arc<Self>, address: SocketAddr, is_http2: bool) -> Option<Sender> {
        let mut endpoints = self.0.lock();
        let endpoint = endpoints.get_mut(&address)?;
        if is_http2 {
            let (sender, is_used) = endpoint.http2.as_mut().filter(|it| !it.0.is_closed())?;
            *is_used = true;
            return Some(Sender::Http2(sender.clone()));
        }
        // One that is not ready is closed, or is still sending a request that was answered early.
        let position = endpoint.http1.iter().rposition(|it| it.0.is_ready())?;
        let (sender, pool) = (endpoint.http1.remove(position).0, self.clone());
        Some(Sender::Http1(Lease {
            sender,
            pool,
            address,
        }))
    }

    pub(super) async fn connect(
        self: &Arc<Self>,
        address: SocketAddr,
        is_http2: bool,
    ) -> Result<Sender, BoxError> {
        let stream = dial(address).await?;
        if !is_http2 {
            let mut builder = http1::Builder::new();
            let handshake = builder
                .max_buf_size(BUFFER_SIZE as usize)
                .handshake(TokioIo::new(stream));
            let (sender, connection) = handshake.await?;
            tokio::spawn(connection.with_upgrades());
            return Ok(Sender::Http1(Lease {
                sender,
                pool: self.clone(),
                address,
            }));
        }
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_header_list_size(BUFFER_SIZE)
            .max_send_buf_size(BUFFER_SIZE as usize);
        let (sender, connection) = builder.handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        self.0.lock().entry(address).or_default().http2 = Some((sender.clone(), true));
        Ok(Sender::Http2(sender))
    }

    /// Closes unused connections, for as long as it is polled. Open HTTP/2 streams go on.
    pub(super) async fn expire(&self) {
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            self.0.lock().retain(|_, endpoint| {
                endpoint
                    .http1
                    .retain_mut(|it| std::mem::take(&mut it.1) && !it.0.is_closed());
                endpoint.http2.take_if(|it| !std::mem::take(&mut it.1));
                endpoint
                    .direct
                    .retain_mut(|it| std::mem::take(&mut it.1) && it.0.is_open());
                !endpoint.http1.is_empty()
                    || !endpoint.direct.is_empty()
                    || endpoint.http2.is_some()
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
        let (response, lease) = match self {
            Self::Http1(mut lease) => (lease.sender.try_send_request(request).await?, Some(lease)),
            Self::Http2(mut sender) => (sender.try_send_request(request).await?, None),
        };
        let mut response = response.map(Body::new);
        response.body_mut().lease = lease;
        Ok(response)
    }
}

impl Lease {
    pub(super) fn release(self) {
        if self.sender.is_closed() {
            return;
        }
        let mut endpoints = self.pool.0.lock();
        keep(
            &mut endpoints.entry(self.address).or_default().http1,
            self.sender,
        );
    }
}

impl DirectLease {
    pub(super) async fn send(
        mut self,
        request: &Request<Body>,
    ) -> Result<Response<Body>, BoxError> {
        let mut response = self
            .connection
            .send(request)
            .await?
            .map(|()| Body::default());
        response.body_mut().direct = Some(self);
        Ok(response)
    }

    pub(super) fn release(self) {
        if self.connection.is_reusable() {
            let mut endpoints = self.pool.0.lock();
            keep(
                &mut endpoints.entry(self.address).or_default().direct,
                self.connection,
            );
        }
    }
}

fn keep<T>(idle: &mut Vec<(T, bool)>, connection: T) {
    if idle.len() == MAX_IDLE_PER_ENDPOINT {
        idle.remove(0);
    }
    idle.push((connection, true));
}

async fn dial(address: SocketAddr) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

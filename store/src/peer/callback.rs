//! Connections to a peer that cannot be dialled: it dials this member instead, and the two swap roles.
//!
//! ```text
//! A                                                       B, which cannot be dialled
//! notice with a token  ── on B's control connection ──▶
//!                      ◀── GET /pintle/callback, token ──  dials A, with TLS and handshake metadata as always
//! 101 Switching Protocols ─────────────────────────────▶
//! HTTP/2 client        ════════════════════════════════▶  HTTP/2 server of the peer protocol
//! ```
//!
//! Raft streams, forwarded requests and snapshots use such a connection like any other.

use std::collections::HashMap;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::routing::get;
use http::header::{CONNECTION, HOST, UPGRADE};
use http::{HeaderMap, HeaderName, HeaderValue, Request, StatusCode};
use hyper::client::conn::http1;
use hyper::server::conn::http2;
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::dial::{DialError, Protocol};
use super::handshake::Handshake;
use super::kind::Kind;
use super::peers::Shared;
use super::server;
use crate::config::Url;
use crate::idle_timeout::IdleTimeout;
use crate::inline_executor::InlineExecutor;

const PATH: &str = "/pintle/callback";
const PROTOCOL: HeaderValue = HeaderValue::from_static("pintle-peer");
const TOKEN: HeaderName = HeaderName::from_static("x-pintle-callback");
/// Requests that may wait for one notice stream.
const REQUESTS_MAX: usize = 8;

/// The peers from which a callback can be requested, and the pending requests.
#[derive(Default)]
pub(super) struct Callbacks {
    /// The notice streams of control connections, oldest first.
    streams: Mutex<Vec<(u64, mpsc::Sender<u64>)>>,
    /// By peer and token.
    waiting: Mutex<HashMap<(u64, u64), oneshot::Sender<OnUpgrade>>>,
}

impl Callbacks {
    /// Returns the tokens to be sent on a peer's notice stream.
    pub(super) fn subscribe(&self, peer: u64) -> mpsc::Receiver<u64> {
        let (sender, tokens) = mpsc::channel(REQUESTS_MAX);
        let mut streams = self.streams.lock();
        streams.retain(|(_, stream)| !stream.is_closed());
        streams.push((peer, sender));
        tokens
    }

    /// Requests a connection from a peer. `None` if it has no notice stream, or that ends first.
    pub(super) async fn request(&self, peer: u64) -> Option<TokioIo<Upgraded>> {
        let stream = {
            let streams = self.streams.lock();
            let is_open =
                |(id, stream): &&(u64, mpsc::Sender<u64>)| *id == peer && !stream.is_closed();
            streams.iter().rfind(is_open)?.1.clone()
        };
        let token = getrandom::u64().ok()?.max(1);
        let (sender, called) = oneshot::channel();
        {
            let mut waiting = self.waiting.lock();
            waiting.retain(|_, request| !request.is_closed());
            waiting.insert((peer, token), sender);
        }
        stream.try_send(token).ok()?;
        tokio::select! {
            upgrade = called => upgrade.ok()?.await.ok().map(TokioIo::new),
            () = stream.closed() => None,
        }
    }
}

/// The HTTP route at which peers call back.
pub(super) fn router(shared: Arc<Shared>) -> Router {
    Router::new().route(PATH, get(accept)).with_state(shared)
}

async fn accept(
    State(shared): State<Arc<Shared>>,
    mut request: Request<Body>,
) -> (StatusCode, HeaderMap) {
    let requested = || {
        let from = Handshake::read(request.headers()).ok()?.from;
        let token = request.headers().get(TOKEN)?.to_str().ok()?.parse().ok()?;
        shared.callbacks.waiting.lock().remove(&(from, token))
    };
    match requested().map(|waiting| waiting.send(hyper::upgrade::on(&mut request))) {
        Some(Ok(())) => (StatusCode::SWITCHING_PROTOCOLS, upgrade_headers()),
        _ => (StatusCode::NOT_FOUND, HeaderMap::new()),
    }
}

fn upgrade_headers() -> HeaderMap {
    let upgrade = HeaderValue::from_static("upgrade");
    HeaderMap::from_iter([(CONNECTION, upgrade), (UPGRADE, PROTOCOL)])
}

/// Why a callback connection failed.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Dial(#[from] DialError),
    #[error(transparent)]
    Http(#[from] hyper::Error),
}

/// Calls a peer back, and serves the connection until it ends.
pub(super) async fn serve(shared: Arc<Shared>, peer: u64, url: Url, token: u64) {
    // The peer logs that it has no connection, and retries.
    if let Err(error) = try_serve(&shared, peer, &url, token).await {
        tracing::debug!(%error, %url, "failed to serve callback connection");
    }
}

async fn try_serve(shared: &Shared, peer: u64, url: &Url, token: u64) -> Result<(), Error> {
    let settings = &shared.settings;
    let dialling = settings
        .dialer
        .open(url, Protocol::Http1, settings.dial_timeout);
    let socket = IdleTimeout::new(
        dialling.await?,
        settings.read_timeout,
        settings.write_timeout,
    );
    let (mut sender, connection) = http1::handshake(TokioIo::new(socket)).await?;
    let mut request = Request::new(Body::empty());
    *request.uri_mut() = http::Uri::from_static(PATH);
    let headers = request.headers_mut();
    headers.extend(upgrade_headers());
    headers.insert(TOKEN, token.into());
    headers.extend(HeaderValue::from_str(&url.authority).map(|host| (HOST, host)));
    Handshake::new(settings, shared.own_urls(), peer, Kind::Control).write(headers);
    let upgrading = async move { hyper::upgrade::on(sender.send_request(request).await?).await };
    let (socket, ()) = tokio::try_join!(upgrading, connection.with_upgrades())?;

    let Some(peers) = shared.peers.upgrade() else {
        return Ok(());
    };
    let service = TowerToHyperService::new(peers.routes().prepare().into_axum_router());
    drop(peers);
    let executor = InlineExecutor::default();
    let mut builder = http2::Builder::new(executor.clone());
    server::configure(&mut builder, settings.read_timeout);
    let connection = builder.serve_connection(socket, service);
    executor.run(async move { drop(connection.await) }).await;
    Ok(())
}

//! Server for the client and peer ports: gRPC and HTTP multiplexed on each listener.
//!
//! ```text
//! accept ─ handshake ─ sniff ─┬─ HTTP/1 ────────────────────────────────► http (axum)
//!                             └─ HTTP/2 ─ authority, coalesce, h2 ┬─ grpc? ─ messages ─► routes (tonic) ─ measured
//!                                                                 └─ else ────────────► http (axum)
//! ```
//!
//! A connection's first bytes select the protocol, and a request's content type selects the service. `authority`
//! accepts old clients with an invalid `:authority`, `messages` counts and limits incoming messages, `measured` counts
//! outgoing ones, `coalesce` and `cork` batch writes, `read_ahead` buffers the requests of streams, and `reject` fails calls
//! with invalid headers. Peer traffic is neither counted as client calls nor limited here.
//!
//! Invariants: connections are limited to the open file limit minus `FILES_RESERVED`, so that the WAL can always be
//! opened; the unread bytes of one connection are bounded by `CONNECTION_WINDOW_BYTES` and its read-ahead; shutdown
//! completes within its timeout.

mod coalesce;
mod connection;
mod cork;
mod executor;
mod godebug;
mod handshake;
mod http1;
mod listen;
pub(crate) mod local;
mod measured;
mod messages;
mod placement;
mod read_ahead;
mod reject;
mod sniff;
mod socket;

pub(crate) use listen::Address;
pub(crate) use listen::bind_metrics;
pub use listen::{Bound, Error, bind, bind_at, bind_metrics_at, bind_peers};

use crate::config::{Config, Keepalive};
use crate::metrics::Metrics;
use crate::spans::Spans;
use crate::threads::Threads;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

/// File descriptors reserved for the WAL, the backend and peers, as in etcd.
const FILES_RESERVED: u64 = 150;
/// The receive window of a stream: one maximal message, so that a 1.5 MiB put needs no round trips.
const STREAM_WINDOW_BYTES: u32 = 2 * 1024 * 1024 + 64 * 1024;
/// HTTP/2 flow-control window of a connection, over all its streams; bounds the memory that it can pin.
const CONNECTION_WINDOW_BYTES: u32 = 8 * 1024 * 1024;
/// The budget for all partially received large messages, unless a single one may be larger.
const ARRIVING_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The grace period for in-flight requests at shutdown. Long-lived streams end at once.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(4);
/// The backoff after a failed accept, such as when file descriptors run out.
const ACCEPT_RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How often a listener warns that the limit on open files is reached.
const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// Connection settings.
#[derive(Debug, Clone)]
pub struct Options {
    /// The largest message a gRPC client may send.
    pub max_receive_bytes: usize,
    /// The maximum number of streams on one connection.
    pub max_concurrent_streams: u32,
    /// Pings to find dead clients; `None` if none are sent.
    pub keepalive_interval: Option<Duration>,
    /// Timeout for a client's reply to a keepalive ping.
    pub keepalive_timeout: Duration,
    /// Grace period for open streams after shutdown is requested.
    pub stop_within: Duration,
    /// The read and write timeouts of a peer's connection.
    peer_timeouts: (Duration, Duration),
    /// Whether a client certificate's SANs must match the remote address.
    checks_address: bool,
    /// Whether a client certificate authenticates a user.
    authenticates_users: bool,
    /// Calls that take longer are logged.
    warn_after: Duration,
    /// Whether the gRPC services need each call's client, for the audit log.
    names_clients: bool,
}

impl Options {
    /// The options of a configuration.
    #[must_use]
    pub fn new(config: &Config) -> Self {
        Self {
            max_receive_bytes: config.max_receive_bytes(),
            max_concurrent_streams: config.max_concurrent_streams,
            keepalive_interval: config.keepalive.interval,
            keepalive_timeout: config.keepalive.timeout,
            stop_within: SHUTDOWN_TIMEOUT,
            peer_timeouts: (config.raft_read_timeout, config.raft_write_timeout),
            checks_address: false,
            authenticates_users: config.client_security.tls.client_cert_auth,
            warn_after: config.warning_unary_request_duration,
            names_clients: config.audit_log.is_some(),
        }
    }

    /// The options of a proxy, which has no member's configuration.
    #[must_use]
    pub fn of_proxy(max_receive_bytes: usize, streams_max: u32, keepalive: &Keepalive) -> Self {
        Self {
            max_receive_bytes,
            max_concurrent_streams: streams_max,
            keepalive_interval: keepalive.interval,
            keepalive_timeout: keepalive.timeout,
            stop_within: SHUTDOWN_TIMEOUT,
            peer_timeouts: (keepalive.timeout, keepalive.timeout),
            checks_address: false,
            authenticates_users: false,
            warn_after: Duration::MAX,
            names_clients: false,
        }
    }

    /// The options for the peer listeners.
    #[must_use]
    pub fn peers(config: &Config) -> Self {
        Self {
            max_receive_bytes: usize::MAX,
            checks_address: !config.peer_security.tls.skip_client_san,
            authenticates_users: false,
            warn_after: Duration::MAX,
            ..Self::new(config)
        }
    }
}

/// The limit on connections, which the limit on open files sets. Clones share it.
#[derive(Clone)]
pub(crate) struct ConnectionLimit(Arc<Semaphore>);

impl ConnectionLimit {
    pub(crate) fn of_process() -> Self {
        let files = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
        let most = files
            .unwrap_or(u64::MAX)
            .saturating_sub(FILES_RESERVED)
            .max(1);
        let most = usize::try_from(most)
            .unwrap_or(usize::MAX)
            .min(Semaphore::MAX_PERMITS);
        Self(Arc::new(Semaphore::new(most)))
    }
}

/// The services that handle requests.
#[derive(Clone)]
pub struct Services {
    /// The gRPC services.
    pub routes: tonic::service::Routes,
    /// A shorter way to the KV service among them.
    pub kv: Option<crate::rpc::Direct>,
    /// The HTTP paths of the client port.
    pub http: axum::Router,
    /// The HTTP paths of the metrics port.
    pub metrics_http: axum::Router,
    /// Counts calls and bytes.
    pub metrics: Arc<Metrics>,
    /// Exports spans, if tracing is enabled.
    pub spans: Option<Arc<Spans>>,
    /// The dedicated runtime that connections move to: for writers under load, or for a peer's log entries.
    pub apart: Threads,
}

/// Serves all listeners until `stop` turns true, then ends streams and connections.
///
/// On shutdown every connection stops accepting new requests; those still open after [`Options::stop_within`] are
/// closed.
pub async fn run(
    bound: Vec<Bound>,
    services: Services,
    options: Options,
    stop: watch::Receiver<bool>,
) {
    run_within(
        ConnectionLimit::of_process(),
        bound,
        services,
        options,
        stop,
    )
    .await;
}

/// As [`run`], with a connection limit that other listeners share.
pub(crate) async fn run_within(
    ConnectionLimit(permits): ConnectionLimit,
    bound: Vec<Bound>,
    services: Services,
    options: Options,
    stop: watch::Receiver<bool>,
) {
    let frontend = Arc::new(connection::Frontend::new(services, options, stop.clone()));
    let mut listeners = JoinSet::new();
    for listener in bound {
        let (frontend, permits, stop) = (Arc::clone(&frontend), Arc::clone(&permits), stop.clone());
        listeners.spawn(accept(listener, frontend, permits, stop));
    }
    while listeners.join_next().await.is_some() {}
}

/// Accepts connections until the stop, then waits for them.
async fn accept(
    listener: Bound,
    frontend: Arc<connection::Frontend>,
    permits: Arc<Semaphore>,
    mut stop: watch::Receiver<bool>,
) {
    let traffic = listener.traffic();
    let guard = Arc::new(handshake::Guard::new(
        listener.security(),
        traffic,
        frontend.checks_address(),
    ));
    let mut connections = JoinSet::new();
    let mut warned: Option<std::time::Instant> = None;
    loop {
        if permits.available_permits() == 0 && warned.is_none_or(|at| at.elapsed() >= WARN_INTERVAL)
        {
            warned = Some(std::time::Instant::now());
            tracing::warn!(
                address = listener.address(),
                "connections have reached the limit on open files; new ones wait until others close"
            );
        }
        let next = async {
            // The semaphore is never closed, so this cannot fail.
            let permit = Arc::clone(&permits).acquire_owned().await;
            (permit, listener.accept().await)
        };
        let (permit, accepted) = tokio::select! {
            next = next => next,
            () = stopped(&mut stop) => break,
            Some(_) = connections.join_next() => continue,
        };
        match accepted {
            Ok(socket) => {
                let (frontend, mut stop) = (Arc::clone(&frontend), stop.clone());
                let guard = Arc::clone(&guard);
                connections.spawn(async move {
                    let passed = tokio::select! {
                        passed = guard.pass(socket) => passed,
                        () = stopped(&mut stop) => None,
                    };
                    if let Some(socket) = passed {
                        connection::serve(socket, frontend, traffic, stop).await;
                    }
                    drop(permit);
                });
            }
            Err(error) => {
                tracing::warn!(%error, address = listener.address(), "failed to accept a connection");
                tokio::time::sleep(ACCEPT_RETRY_INTERVAL).await;
            }
        }
    }
    // New connections are refused from here on.
    drop(listener);
    let all = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(frontend.stop_within(), all)
        .await
        .is_err()
    {
        connections.abort_all();
        while connections.join_next().await.is_some() {}
    }
}

/// Waits for shutdown, which a dropped sender also requests.
async fn stopped(stop: &mut watch::Receiver<bool>) {
    let _ = stop.wait_for(|stop| *stop).await;
}

#[cfg(test)]
mod tests;

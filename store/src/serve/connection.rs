//! Serves one accepted connection: TLS handshake, protocol detection, and dispatch of its requests to gRPC or HTTP.

use super::coalesce::Coalesce;
use super::cork::Cork;
use super::executor::RequestExecutor;
use super::godebug;
use super::http1::{Drained, Escaping, UNREAD_BYTES_MAX};
use super::listen::Traffic;
use super::measured::{Measured, Meter, outcome};
use super::messages::{Messages, charged};
use super::read_ahead::{Buffered, ReadAhead};
use super::reject;
use super::sniff::{Protocol, SNIFF_TIMEOUT, protocol};
use super::socket::Socket;
use super::{
    ARRIVING_BYTES_MAX, CONNECTION_WINDOW_BYTES, Options, STREAM_WINDOW_BYTES, Services, placement,
    stopped,
};
use crate::gateway::websocket::{self, Handover};
use crate::idle_timeout::IdleTimeout;
use crate::inline_executor::InlineExecutor;
use crate::metrics::Grpc;
use crate::peer;
use crate::receive_budget::{Arriving, ReceiveBudget};
use crate::rpc::{CommonName, MemoryPermit};
use crate::slow::{Origin, Slow};
use axum::body::Body;
use futures::FutureExt as _;
use h2_authority::Lenient;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
use std::future::ready;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::either::Either;
use tower::Service as _;

/// The beginning of the KV service's paths.
const KV: &str = "/etcdserverpb.KV/";
/// The header with the client's API version.
const CLIENT_API_VERSION: HeaderName = HeaderName::from_static("client-api-version");
/// The header that holds the text of an error.
const GRPC_MESSAGE: HeaderName = HeaderName::from_static("grpc-message");
/// The compression of a message, and those that the other side understands.
const GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
const GRPC_ACCEPT_ENCODING: HeaderName = HeaderName::from_static("grpc-accept-encoding");
/// Streams that a client may reset before the server has accepted them. Go clients legitimately cancel thousands of
/// calls at once when a context ends.
const RESET_STREAMS_MAX: usize = 4096;
/// The largest header list of a request; Go's HTTP server has the same limit. JWTs and tracing baggage can be long.
const HEADER_BYTES_MAX: u32 = 1024 * 1024;
/// Their number in HTTP/1, for which hyper reserves room in each request. Go has no such limit.
const HEADERS_MAX: usize = 1000;
/// The send buffer of a stream.
const SEND_BUFFER_BYTES: usize = 1024 * 1024;

/// Long-lived streams, which only the client ends.
const LONG_LIVED: [&str; 4] = [
    "/etcdserverpb.Watch/Watch",
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/v3electionpb.Election/Observe",
    "/grpc.health.v1.Health/Watch",
];

/// Calls whose clients send a stream of requests, over gRPC and the JSON gateway.
const STREAMING_REQUESTS: [&str; 4] = [
    "/etcdserverpb.Watch/Watch",
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/v3/watch",
    "/v3/lease/keepalive",
];

type RequestBody = http_body_util::Either<Incoming, Buffered>;

/// State shared by all connections.
pub(super) struct Frontend {
    grpc: axum::Router,
    services: Services,
    options: Options,
    stop: watch::Receiver<bool>,
    /// Whether each request's headers are logged.
    logs_headers: bool,
    /// Requests without a response yet; a stream counts until its response starts.
    in_flight: Arc<AtomicUsize>,
    arriving: ReceiveBudget,
}

impl Frontend {
    pub(super) fn new(services: Services, options: Options, stop: watch::Receiver<bool>) -> Self {
        let grpc = services.routes.clone().prepare().into_axum_router();
        Self {
            grpc,
            arriving: ReceiveBudget::new(ARRIVING_BYTES_MAX.max(options.max_receive_bytes)),
            services,
            options,
            stop,
            logs_headers: godebug::is_enabled(),
            in_flight: Arc::default(),
        }
    }

    pub(super) fn stop_within(&self) -> Duration {
        self.options.stop_within
    }

    pub(super) fn checks_address(&self) -> bool {
        self.options.checks_address
    }

    /// Returns the client certificate's Common Name, if certificates authenticate users.
    fn common_name(&self, socket: &Socket) -> Option<CommonName> {
        match socket {
            Either::Right(stream) if self.options.authenticates_users => {
                tls::Server::common_name(stream).map(|name| CommonName(name.into()))
            }
            _ => None,
        }
    }

    /// Handles one request. Not an `async fn`, which would hold a copy of it: futures are moved several times, and their size
    /// is a good part of a small call's cost.
    fn handle(
        self: &Arc<Self>,
        mut request: Request<RequestBody>,
        traffic: Traffic,
        common_name: Option<CommonName>,
        remote: Option<SocketAddr>,
    ) -> impl Future<Output = Response<Measured>> + use<> {
        // Members of etcd do not speak HTTP/2 to each other.
        if self.logs_headers && traffic != Traffic::Peer {
            godebug::log_headers(&request);
        }
        if let Some(name) = common_name {
            request.extensions_mut().insert(name);
        }
        let origin = Origin {
            remote,
            warn_after: self.options.warn_after,
        };
        if !matches!(traffic, Traffic::Both | Traffic::Grpc) || !reject::is_grpc(&request) {
            let frontend = self.clone();
            let other = async move { frontend.handle_other(request, traffic, origin).await };
            return other.boxed().right_future();
        }
        let kind = reject::echoed(request.headers());
        match reject::rejected(&request) {
            Some(response) => ready(plain(of_kind(response, kind))).boxed().right_future(),
            None => self.handle_grpc(request, origin, kind).left_future(),
        }
    }

    async fn handle_other(
        &self,
        mut request: Request<RequestBody>,
        traffic: Traffic,
        origin: Origin,
    ) -> Response<Measured> {
        match traffic {
            Traffic::Grpc => plain(reject::no_grpc(request.headers())),
            Traffic::Both if reject::looks_like_grpc(&request) => {
                plain(reject::no_grpc(request.headers()))
            }
            Traffic::Both | Traffic::Http => {
                request.extensions_mut().insert(origin);
                self.handle_http(request).await
            }
            Traffic::Metrics => {
                plain(call(&self.services.metrics_http, request.map(Body::new)).await)
            }
            Traffic::Peer if reject::is_grpc(&request) => {
                // Peer streams are long-lived.
                let response = call(&self.grpc, request.map(Body::new)).await;
                plain(response).map(|body| body.until(Some(self.stop.clone())))
            }
            Traffic::Peer => plain(call(&self.services.http, request.map(Body::new)).await),
        }
    }

    async fn handle_http(&self, request: Request<RequestBody>) -> Response<Measured> {
        let is_v2 = request.uri().path().starts_with("/v2/");
        let is_http1 = request.version() < http::Version::HTTP_2;
        let length = hyper::body::Body::size_hint(request.body()).lower();
        let mut request = request.map(|body| match is_http1 {
            true => Body::new(Drained(Body::new(body))),
            false => Body::new(body),
        });
        let arriving = Arriving::new(&self.arriving);
        request.extensions_mut().insert(arriving.clone());
        let request = request.map(|body| charged(body, arriving));
        let mut response = call(&self.services.http, request).await;
        if is_http1 && length > UNREAD_BYTES_MAX as u64 && !response.status().is_success() {
            let close = HeaderValue::from_static("close");
            response
                .headers_mut()
                .insert(http::header::CONNECTION, close);
        }
        let held = response.extensions_mut().remove::<MemoryPermit>();
        // A watch may be long-lived.
        let stop = Some(self.stop.clone());
        plain(response).map(|body| body.until(stop).breaking_off(is_v2).holding(held))
    }

    fn handle_grpc(
        &self,
        mut request: Request<RequestBody>,
        origin: Origin,
        kind: Option<HeaderValue>,
    ) -> impl Future<Output = Response<Measured>> + use<> {
        compress_alike(request.headers_mut());
        if self.options.names_clients {
            request.extensions_mut().insert(origin);
        }
        let metrics = &self.services.metrics;
        let uri = request.uri();
        let started = metrics.grpc.start(uri.path()).map(Arc::new);
        let sent = metrics.network.grpc_sent_bytes.clone();
        let version = request.headers().get(CLIENT_API_VERSION);
        let is_unary = started.as_ref().is_some_and(|call| call.is_unary());
        if started.is_some() {
            let version = version.map_or(&[][..], HeaderValue::as_bytes);
            metrics.requests.count(version, !is_unary);
        }
        let slow = is_unary.then(|| Slow::new(uri.clone(), origin));
        let head = slow.as_ref().map(|slow| slow.head.clone());
        let span = self.services.spans.as_ref().filter(|_| started.is_some());
        let span = span.map(|spans| spans.begin(uri.path(), request.headers()));
        let mut meter = started
            .clone()
            .map(|call| Meter::new(call, sent, slow, span));
        let received = metrics.network.grpc_received_bytes.clone();
        let max = self.options.max_receive_bytes;
        let share = self.arriving.share();
        let unknown = started.is_none().then(|| unknown_method(uri.path()));
        let stop = LONG_LIVED.contains(&uri.path()).then(|| self.stop.clone());
        let kv = self.services.kv.as_ref();
        let kv = kv.filter(|_| uri.path().starts_with(KV));
        let request =
            request.map(|body| Messages::new(body, max, share, received, started).keeping(head));
        let called = match kv {
            Some(kv) => kv(request.map(tonic::body::Body::new)),
            None => {
                let called = self.grpc.clone().call(request.map(Body::new));
                called.map(|Ok(response)| response).boxed()
            }
        };
        called.map(move |mut response| {
            let code = outcome(response.headers());
            if let Some((meter, code)) = meter.as_mut().zip(code) {
                meter.record(code);
            }
            if let Some(text) = unknown.flatten()
                && code.is_some_and(|code| code.number() == tonic::Code::Unimplemented as i32)
            {
                response.headers_mut().entry(GRPC_MESSAGE).or_insert(text);
            }
            let held = response.extensions_mut().remove::<MemoryPermit>();
            of_kind(response, kind).map(|body| Measured::new(body, meter).until(stop).holding(held))
        })
    }
}

/// Counts one request for as long as it lives.
struct InFlight(Arc<AtomicUsize>);

impl InFlight {
    fn new(count: &Arc<AtomicUsize>) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count.clone())
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Puts the content type in, if it is not the plain one.
fn of_kind(mut response: Response<Body>, kind: Option<HeaderValue>) -> Response<Body> {
    if let Some(kind) = kind {
        response.headers_mut().insert(CONTENT_TYPE, kind);
    }
    response
}

/// Makes the response use the request's compression, as grpc-go does; tonic would use any that the client accepts.
fn compress_alike(headers: &mut HeaderMap) {
    match headers.get(GRPC_ENCODING).cloned() {
        Some(encoding) => headers.insert(GRPC_ACCEPT_ENCODING, encoding),
        None => headers.remove(GRPC_ACCEPT_ENCODING),
    };
}

/// Returns grpc-go's message for an unknown service or method.
fn unknown_method(path: &str) -> Option<HeaderValue> {
    let (service, method) = path.trim_start_matches('/').split_once('/')?;
    let text = if Grpc::is_service(service) {
        format!("unknown method {method} for service {service}")
    } else {
        format!("unknown service {service}")
    };
    HeaderValue::from_str(&text).ok()
}

fn plain(response: Response<Body>) -> Response<Measured> {
    response.map(|body| Measured::new(body, None))
}

async fn call(router: &axum::Router, request: Request<Body>) -> Response<Body> {
    match router.clone().call(request).await {
        Ok(response) => response,
        Err(never) => match never {},
    }
}

/// Serves one connection until it ends, or gracefully after the stop.
pub(super) async fn serve(
    mut socket: Socket,
    frontend: Arc<Frontend>,
    traffic: Traffic,
    mut stop: watch::Receiver<bool>,
) {
    let sniffed = tokio::select! {
        sniffed = protocol(&mut socket) => sniffed,
        () = stopped(&mut stop) => return,
    };
    let Ok((protocol, start)) = sniffed else {
        return;
    };
    let in_flight = frontend.in_flight.clone();
    let options = frontend.options.clone();
    let common_name = frontend.common_name(&socket);
    let plain = match &socket {
        Either::Left(plain) => plain,
        Either::Right(stream) => stream.get_ref().0,
    };
    let (remote, placement) = (plain.remote(), plain.placement().clone());
    let (shared, shared_placement) = (frontend.clone(), placement.clone());
    let handover = matches!(protocol, Protocol::Http1).then(Handover::default);
    let offered = handover.clone();
    let read_ahead = ReadAhead::default();
    let is_client_http2 = matches!(protocol, Protocol::Http2) && traffic != Traffic::Peer;
    let streams = is_client_http2.then(|| read_ahead.clone());
    let requests = RequestExecutor::default();
    let announced = requests.clone();
    let service = service_fn(move |request: Request<Incoming>| {
        announced.announce(request.uri().path());
        let is_stream = STREAMING_REQUESTS.contains(&request.uri().path());
        let mut request = request.map(|body| match &streams {
            Some(read_ahead) if is_stream => RequestBody::Right(read_ahead.body(body)),
            _ => RequestBody::Left(body),
        });
        if let Some(handover) = &offered
            && websocket::is_upgrade(request.headers())
        {
            request.extensions_mut().insert(handover.clone());
        }
        let in_flight = shared.in_flight.load(Ordering::Relaxed);
        match traffic {
            Traffic::Peer if peer::brings_entries(&request) => shared_placement.request_move(),
            Traffic::Peer => {}
            _ => shared_placement.began(request.uri().path(), in_flight),
        }
        let under_way = InFlight::new(&shared.in_flight);
        let response = shared.handle(request, traffic, common_name.clone(), remote);
        response.map(move |response| {
            drop(under_way);
            Ok::<_, Infallible>(response)
        })
    });
    match protocol {
        // As in Go, a gRPC-only port closes HTTP/1 connections.
        Protocol::Http1 if traffic == Traffic::Grpc => {}
        Protocol::Http1 => {
            let io = TokioIo::new(Escaping::new(Lenient::untouched(socket, start)));
            let mut builder = http1::Builder::new();
            builder
                .timer(TokioTimer::new())
                .header_read_timeout(SNIFF_TIMEOUT)
                .max_buf_size(HEADER_BYTES_MAX as usize)
                .max_headers(HEADERS_MAX);
            builder.title_case_headers(true);
            let connection = builder.serve_connection(io, service).with_upgrades();
            drive(connection, |open| open.graceful_shutdown(), stop.clone()).await;
            if let Some(session) = handover.as_ref().and_then(Handover::take) {
                tokio::select! {
                    () = session => {}
                    () = stopped(&mut stop) => {}
                }
            }
        }
        Protocol::Http2 if traffic == Traffic::Peer => {
            let (read_timeout, write_timeout) = options.peer_timeouts;
            let socket = IdleTimeout::new(socket, read_timeout, write_timeout);
            let socket = Lenient::untouched(socket, start);
            let io = TokioIo::new(Coalesce::new(socket, in_flight));
            // Little is sent here, since each direction has its own connection.
            let executor = InlineExecutor::default();
            let mut builder = http2::Builder::new(executor.clone());
            peer::server::configure(&mut builder, read_timeout);
            let connection = builder.serve_connection(io, service);
            let attended = drive(connection, |open| open.graceful_shutdown(), stop);
            placement::run(executor.run(attended), placement, &frontend.services.apart).await;
        }
        Protocol::Http2 => {
            let socket = Coalesce::new(Lenient::new(socket, start), in_flight);
            let socket = Cork::new(socket, requests.watches.clone());
            let io = TokioIo::new(read_ahead.socket(socket));
            let connection = http2(&options, requests.clone()).serve_connection(io, service);
            let attended = drive(connection, |open| open.graceful_shutdown(), stop);
            let connection = requests.executor.run(read_ahead.run(attended));
            placement::run(connection, placement, &frontend.services.apart).await;
        }
    }
}

/// Runs a connection, shutting it down gracefully on stop.
async fn drive<C: Future<Output = hyper::Result<()>>>(
    connection: C,
    shut_down: impl FnOnce(Pin<&mut C>),
    mut stop: watch::Receiver<bool>,
) {
    let mut connection = pin!(connection);
    let result = tokio::select! {
        result = connection.as_mut() => result,
        () = stopped(&mut stop) => {
            shut_down(connection.as_mut());
            connection.await
        }
    };
    if let Err(error) = result {
        tracing::debug!(%error, "client connection closed with an error");
    }
}

fn http2<E: Clone>(options: &Options, executor: E) -> http2::Builder<E> {
    let mut builder = http2::Builder::new(executor);
    builder
        .timer(TokioTimer::new())
        .adaptive_window(false)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_header_list_size(HEADER_BYTES_MAX)
        .max_concurrent_streams(options.max_concurrent_streams)
        .max_pending_accept_reset_streams(RESET_STREAMS_MAX)
        // h2 counts these over the connection's lifetime, and frames for a call that has ended are among them.
        .max_local_error_reset_streams(None)
        .max_send_buf_size(SEND_BUFFER_BYTES)
        .keep_alive_interval(options.keepalive_interval)
        .keep_alive_timeout(options.keepalive_timeout);
    builder
}

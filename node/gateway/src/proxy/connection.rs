//! One client connection: TLS, HTTP/1 or HTTP/2, and the tunnel after an upgrade.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::header::CONNECTION;
use http::{HeaderValue, Request, StatusCode, Version};
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use super::activity::{Activity, Watched};
use super::annotated::Verified;
use super::body::BoxError;
use super::counters::Counters;
use super::handshake::{Chain, Handshaker, Hello, Offer};
use super::linger;
use super::meter::Meter;
use super::origin::Origin;
use super::pool::{Pool, STREAM_WINDOW};
use super::{BUFFER_SIZE, MAX_HEADERS, Shared, SharedTable, forward, passthrough, proxy_protocol};
use crate::addressing::EntryName;
use crate::settings::contains;
use crate::table::{EntryPoint, Table};

const MAX_STREAMS: u32 = 100;
const NOT_SERVED: &str = "nothing is served at this address and port";

/// The state that the connections of one port share.
pub(super) struct Site {
    pub(super) port: u16,
    pub(super) table: SharedTable,
    pub(super) shared: Arc<Shared>,
    tls: Handshaker,
    http: auto::Builder<TokioExecutor>,
}

/// The state that the requests of one connection share.
pub(super) struct Connection {
    pub(super) site: Arc<Site>,
    pub(super) pool: Arc<Pool>,
    pub(super) counters: Arc<Counters>,
    pub(super) peer: Origin,
    /// The address that the client has connected to, and the entry point that had it then.
    local: IpAddr,
    entry: EntryName,
    /// That entry point has lost the address, so the client must reconnect.
    is_stale: AtomicBool,
    pub(super) server_name: Option<String>,
    /// Unverified. `None` if the handshake has requested none.
    pub(super) client_chain: Option<Chain>,
    pub(super) verified: Mutex<Option<Box<Verified>>>,
    pub(super) activity: Arc<Activity>,
    pub(super) tunnel: Mutex<Option<Tunnel>>,
    needs_goaway: AtomicBool,
}

/// The two sides of a connection, once both have switched protocols.
pub(super) struct Tunnel {
    pub(super) client: OnUpgrade,
    pub(super) backend: OnUpgrade,
    /// That of the response, whose request lasts as long as the tunnel.
    pub(super) meter: Option<Box<Meter>>,
}

impl Site {
    pub(super) fn new(port: u16, table: SharedTable, shared: Arc<Shared>) -> Self {
        let mut http = auto::Builder::new(TokioExecutor::new());
        http.http1()
            .max_buf_size(BUFFER_SIZE as usize)
            .max_headers(MAX_HEADERS)
            // Copying a small response costs less than a vectored write.
            .writev(false)
            .header_read_timeout(None);
        http.http2()
            .max_concurrent_streams(MAX_STREAMS)
            // A browser that leaves a page cancels all its requests at once.
            .max_pending_accept_reset_streams(MAX_STREAMS as usize)
            .initial_stream_window_size(STREAM_WINDOW)
            .max_header_list_size(BUFFER_SIZE)
            .max_send_buf_size(BUFFER_SIZE as usize);
        Self {
            port,
            tls: Handshaker::new(),
            table,
            shared,
            http,
        }
    }
}

impl Connection {
    /// Its entry point in `table`. It never follows its address to another one.
    pub(super) fn entry_point<'a>(&self, table: &'a Table) -> Option<&'a EntryPoint> {
        if table.addressing.entry_at(self.local) != Some(&self.entry) {
            self.is_stale.store(true, Ordering::Relaxed);
            return None;
        }
        table.entry_points.get(&self.entry)
    }

    fn should_close(&self) -> bool {
        self.is_stale.load(Ordering::Relaxed)
            || self.site.shared.is_draining.load(Ordering::Relaxed)
    }
}

pub(super) async fn serve(
    site: Arc<Site>,
    (pool, counters): (Arc<Pool>, Arc<Counters>),
    stream: std::net::TcpStream,
    client: IpAddr,
) -> Result<(), BoxError> {
    stream.set_nodelay(true)?;
    let local = stream.local_addr()?.ip();
    let activity = Arc::<Activity>::default();
    let mut stream = Watched(TcpStream::from_std(stream)?, activity.clone());
    let table = Arc::clone(&site.table.read());
    let entry = table.addressing.entry_at(local).ok_or(NOT_SERVED)?.clone();
    let is_tls = table.port(&entry, site.port).is_some_and(|it| it.is_tls);
    let has_proxy_header = contains(&table.settings.proxy_protocol, client);
    drop(table);
    let mut connection = Connection {
        site,
        pool,
        counters,
        peer: Origin::new(client, is_tls),
        local,
        entry,
        is_stale: AtomicBool::new(false),
        server_name: None,
        client_chain: None,
        verified: Mutex::default(),
        activity: activity.clone(),
        tunnel: Mutex::default(),
        needs_goaway: AtomicBool::new(false),
    };
    let serving = async move {
        if has_proxy_header
            && let Some(source) = Box::pin(proxy_protocol::read(&mut stream.0)).await?
        {
            connection.peer = Origin::new(source, is_tls);
        }
        if !is_tls {
            return Box::pin(serve_http(Arc::new(connection), stream)).await;
        }
        match Box::pin(begin_tls(&mut connection, stream)).await? {
            Some(stream) => Box::pin(serve_http(Arc::new(connection), stream)).await,
            None => Ok(()),
        }
    };
    // A task of its own, so that the timeout's timer is not polled with every request.
    let serving = tokio::spawn(async move {
        let serving = std::pin::pin!(serving);
        faults::catch_async(faults::Unit::Connection, client, serving).await?
    });
    let abort = serving.abort_handle();
    tokio::select! {
        served = serving => served?,
        () = activity.expired() => {
            abort.abort();
            Ok(())
        }
    }
}

/// Returns the decrypted stream, or `None` after a connection has been passed through to its end.
async fn begin_tls(
    connection: &mut Connection,
    mut stream: Watched<TcpStream>,
) -> Result<Option<TlsStream<Watched<TcpStream>>>, BoxError> {
    let hello = Hello::read(&mut stream).await?;
    let name = hello.server_name.as_deref().unwrap_or_default();
    let table = Arc::clone(&connection.site.table.read());
    let entry_point = connection.entry_point(&table).ok_or(NOT_SERVED)?;
    let port = entry_point
        .ports
        .get(&connection.site.port)
        .ok_or(NOT_SERVED)?;
    let passed = port.passthrough_for(name).cloned();
    let offer = Offer::new(port, name);
    drop(table);

    if let Some(action) = passed {
        passthrough::relay(connection, &action, hello.bytes, stream).await?;
        return Ok(None);
    }
    connection.server_name.clone_from(&hello.server_name);
    let (stream, chain) = connection.site.tls.accept(stream, hello, offer).await?;
    connection.client_chain = chain;
    Ok(Some(stream))
}

async fn serve_http<S>(connection: Arc<Connection>, stream: S) -> Result<(), BoxError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (stream, closer) = linger::lend(stream);
    let served = serve_requests(connection, stream).await;
    closer.close().await;
    served
}

async fn serve_requests<S>(connection: Arc<Connection>, stream: S) -> Result<(), BoxError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let shared = connection.clone();
    // Closing an idle connection could lose a request that is on its way, so a drain waits for that request.
    let service = service_fn(move |request: Request<_>| {
        let connection = shared.clone();
        async move {
            let is_http2 = request.version() == Version::HTTP_2;
            let mut response = forward::handle(&connection, request).await;
            if connection.should_close() {
                if is_http2 {
                    connection.needs_goaway.store(true, Ordering::Relaxed);
                } else if response.status() != StatusCode::SWITCHING_PROTOCOLS {
                    let close = HeaderValue::from_static("close");
                    response.headers_mut().insert(CONNECTION, close);
                }
            }
            Ok::<_, Infallible>(response)
        }
    });
    {
        let http = &connection.site.http;
        let mut serving =
            std::pin::pin!(http.serve_connection_with_upgrades(TokioIo::new(stream), service));
        // The response that sets the flag wakes this task.
        std::future::poll_fn(|context| {
            if connection.needs_goaway.load(Ordering::Relaxed) {
                connection.needs_goaway.store(false, Ordering::Relaxed);
                serving.as_mut().graceful_shutdown();
            }
            serving.as_mut().poll(context)
        })
        .await?;
    }
    let Some(Tunnel {
        client,
        backend,
        meter,
    }) = connection.tunnel.lock().take()
    else {
        return Ok(());
    };
    if let Some(timeout) = meter.as_ref().and_then(|it| it.read_timeout) {
        connection.activity.limit_stall(timeout);
    }
    let _in_flight = connection.activity.begin();
    let (mut client, mut backend) = (TokioIo::new(client.await?), TokioIo::new(backend.await?));
    tokio::io::copy_bidirectional(&mut client, &mut backend).await?;
    Ok(())
}

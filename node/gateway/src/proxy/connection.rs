//! One client connection: TLS, HTTP/1 or HTTP/2, and the tunnel after an upgrade.

use std::convert::Infallible;
use std::io;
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
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use super::activity::{Activity, Watched};
use super::body::BoxError;
use super::pool::{Pool, STREAM_WINDOW};
use super::{BUFFER_SIZE, MAX_HEADERS, SharedTable, forward};
use crate::certificate;

const MAX_STREAMS: u32 = 100;

/// What the connections of one port share.
pub(super) struct Site {
    pub(super) port: u16,
    pub(super) table: SharedTable,
    /// Another process has taken over the port.
    is_draining: Arc<AtomicBool>,
    tls: TlsAcceptor,
    http: auto::Builder<TokioExecutor>,
}

/// What the requests of one connection share.
pub(super) struct Connection {
    pub(super) site: Arc<Site>,
    pub(super) pool: Arc<Pool>,
    pub(super) is_tls: bool,
    pub(super) server_name: Option<String>,
    pub(super) client: HeaderValue,
    pub(super) activity: Arc<Activity>,
    /// The client's and the backend's side, once both have switched protocols.
    pub(super) tunnel: Mutex<Option<(OnUpgrade, OnUpgrade)>>,
    needs_goaway: AtomicBool,
}

impl Site {
    pub(super) fn new(
        port: u16,
        table: SharedTable,
        is_draining: Arc<AtomicBool>,
    ) -> io::Result<Self> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let versions =
            ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let resolver = Arc::new(Resolver(port, table.clone()));
        let mut tls = versions
            .map_err(io::Error::other)?
            .with_no_client_auth()
            .with_cert_resolver(resolver);
        tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let mut http = auto::Builder::new(TokioExecutor::new());
        http.http1()
            .max_buf_size(BUFFER_SIZE as usize)
            .max_headers(MAX_HEADERS)
            // Copying a small response costs less than a vectored write.
            .writev(false)
            .header_read_timeout(None);
        http.http2()
            .max_concurrent_streams(MAX_STREAMS)
            .initial_stream_window_size(STREAM_WINDOW)
            .max_header_list_size(BUFFER_SIZE)
            .max_send_buf_size(BUFFER_SIZE as usize);
        Ok(Self {
            port,
            table,
            is_draining,
            tls: Arc::new(tls).into(),
            http,
        })
    }
}

/// Chooses a certificate from the current table, so that a changed Secret applies to the next handshake.
struct Resolver(u16, SharedTable);

impl std::fmt::Debug for Resolver {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_tuple("Resolver").field(&self.0).finish()
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let table = self.1.read();
        let certificates = &table.ports.get(&self.0)?.certificates;
        certificate::choose(
            certificates.best(hello.server_name().unwrap_or_default())?,
            &hello,
        )
    }
}

pub(super) async fn serve(
    site: Arc<Site>,
    pool: Arc<Pool>,
    stream: std::net::TcpStream,
    client: IpAddr,
) -> Result<(), BoxError> {
    stream.set_nodelay(true)?;
    let activity = Arc::<Activity>::default();
    let stream = Watched(TcpStream::from_std(stream)?, activity.clone());
    let is_tls = site
        .table
        .read()
        .ports
        .get(&site.port)
        .is_some_and(|it| it.is_tls);
    let mut connection = Connection {
        site,
        pool,
        is_tls,
        server_name: None,
        client: client.to_string().try_into()?,
        activity: activity.clone(),
        tunnel: Mutex::default(),
        needs_goaway: AtomicBool::new(false),
    };
    let serving = async move {
        if !is_tls {
            return Box::pin(serve_http(Arc::new(connection), stream)).await;
        }
        let stream = Box::pin(connection.site.tls.accept(stream)).await?;
        connection.server_name = stream.get_ref().1.server_name().map(str::to_owned);
        Box::pin(serve_http(Arc::new(connection), stream)).await
    };
    // A task of its own, so that the timeout's timer is not polled with every request.
    let serving = tokio::spawn(async move {
        let serving = std::pin::pin!(serving);
        containment::catch_async(containment::Unit::Connection, client, serving).await?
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

async fn serve_http<S>(connection: Arc<Connection>, stream: S) -> Result<(), BoxError>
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
            if connection.site.is_draining.load(Ordering::Relaxed) {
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
    let Some((client, backend)) = connection.tunnel.lock().take() else {
        return Ok(());
    };
    let _in_flight = connection.activity.begin();
    let (mut client, mut backend) = (TokioIo::new(client.await?), TokioIo::new(backend.await?));
    tokio::io::copy_bidirectional(&mut client, &mut backend).await?;
    Ok(())
}

//! Clients of a remote API server that survive silent connections.
//!
//! kube's client waits for a response without a limit and reuses idle connections. When a NAT or the server's
//! machine drops connections without a FIN, a request hangs, and so does each retry that takes another pooled
//! connection. The client here limits the time of a request and discards the pool after one got no response.

mod bundle;
mod http2;
pub(crate) mod retry;
#[cfg(test)]
mod tests;
pub(crate) mod watch;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use http::header::USER_AGENT;
use http::{HeaderValue, Request, Response, StatusCode};
use kube::client::Body;
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::{Client, Config};
use parking_lot::Mutex;
use telemetry::rest_client;
use tokio::time::Instant;
use tower::{BoxError, Service, ServiceExt as _};
use tracing::instrument::WithSubscriber as _;

use crate::error::timed_out;
pub use bundle::bundle_watches;
pub use watch::DetectsDeadPeer;

/// The longest time of a request, or until the headers of a watch: the server's own limit of 60 s and a margin.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(65);
/// A request that is given up after waiting this long, here or by its caller, discards the pool.
const SUSPECT_AFTER: Duration = Duration::from_secs(3);
const IMPERSONATE_USER: &str = "impersonate-user";
const KUBE_PROXY_USER: &str = "system:kube-proxy";

/// Makes a client for the server of `config`. It buffers all responses except watches, so it does not suit logs
/// or other streams.
///
/// # Errors
///
/// If the certificates or credentials of `config` are unusable.
pub fn connect(config: Config) -> Result<Client, kube::Error> {
    connect_with(config, Client::try_from)
}

/// As [`connect`], over one HTTP/2 connection if the credentials are a client certificate. Such a client cannot upgrade
/// a connection, and does not resend a request after an error response.
///
/// # Errors
///
/// As [`connect`].
pub fn connect_multiplexed(config: Config) -> Result<Client, kube::Error> {
    connect_with(config, http2::client)
}

/// A client of a server in this process.
pub fn in_process<S, B>(server: S) -> Client
where
    S: Service<Request<Body>, Response = Response<B>> + Send + 'static,
    S::Future: Send + 'static,
    S::Error: Into<BoxError>,
    B: http_body::Body<Data = bytes::Bytes> + Send + 'static,
    B::Error: Into<BoxError>,
{
    Client::new(server.map_response(DetectsDeadPeer::mark), "default")
}

/// A client that acts as kube-proxy over the connection of `kubelet`, by impersonation. A request that is forbidden is
/// resent through `fallback`, which has kube-proxy's own credentials.
#[must_use]
pub fn as_kube_proxy(kubelet: Client, fallback: Option<Client>) -> Client {
    let service = tower::service_fn(move |request: Request<Body>| {
        let (kubelet, fallback) = (kubelet.clone(), fallback.clone());
        async move {
            let (parts, body) = request.into_parts();
            let body = body.collect_bytes().await?;
            let mut request = Request::from_parts(parts.clone(), body.clone().into());
            let headers = request.headers_mut();
            headers.insert(IMPERSONATE_USER, HeaderValue::from_static(KUBE_PROXY_USER));
            headers.insert(USER_AGENT, user_agent("kube-proxy"));
            let response = kubelet.send(request).await?;
            match fallback.filter(|_| response.status() == StatusCode::FORBIDDEN) {
                Some(own) => own.send(Request::from_parts(parts, body.into())).await,
                None => Ok(response),
            }
        }
    });
    Client::new(service, "default")
}

fn connect_with(
    config: Config,
    open: fn(Config) -> Result<Client, kube::Error>,
) -> Result<Client, kube::Error> {
    let namespace = config.default_namespace.clone();
    let host = config.cluster_url.authority().map(ToString::to_string);
    let is_kube_proxy = config
        .headers
        .contains(&(USER_AGENT, user_agent("kube-proxy")));
    let open = move || open(config.clone());
    reconnecting(open, namespace, host.unwrap_or_default(), is_kube_proxy)
}

/// Reads a kubeconfig.
///
/// # Errors
///
/// If the file is too large, unreadable or invalid.
pub fn read_kubeconfig(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    osutil::fs::check_size(path).map_err(|it| KubeconfigError::ReadConfig(it, path.to_owned()))?;
    Kubeconfig::read_from(path)
}

/// The configuration of a kubeconfig's current context. It ignores `HTTPS_PROXY`, which is meant for registries and
/// webhooks: connections to the API server are direct.
///
/// # Errors
///
/// If the file is incomplete, or the files that it names cannot be read.
pub async fn config(mut file: Kubeconfig) -> Result<Config, KubeconfigError> {
    // kube reads the environment unless the cluster has a proxy.
    const DIRECT: &str = "http://direct.invalid/";
    for cluster in file
        .clusters
        .iter_mut()
        .filter_map(|it| it.cluster.as_mut())
    {
        if cluster.proxy_url.as_deref().is_none_or(str::is_empty) {
            cluster.proxy_url = Some(DIRECT.to_owned());
        }
    }
    let options = KubeConfigOptions::default();
    let mut config = Config::from_custom_kubeconfig(file, &options).await?;
    config.proxy_url.take_if(|url| *url == DIRECT);
    Ok(config)
}

/// The `User-Agent` of a component such as `kubelet`. The API server takes its name for the field manager of writes.
#[must_use]
pub fn user_agent(component: &str) -> HeaderValue {
    let text = format!("{component}/pintle-{}", env!("CARGO_PKG_VERSION"));
    HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static("pintle"))
}

/// Makes the clients of `config` send the [`user_agent`] of a component.
pub fn set_user_agent(config: &mut Config, component: &str) {
    config.headers.retain(|(name, _)| name != USER_AGENT);
    config.headers.push((USER_AGENT, user_agent(component)));
}

fn reconnecting(
    open: impl Fn() -> Result<Client, kube::Error> + Send + Sync + 'static,
    namespace: String,
    host: String,
    is_kube_proxy: bool,
) -> Result<Client, kube::Error> {
    let pool = Arc::new(Pool {
        current: Mutex::new(Some(Arc::new(open()?))),
        open: Box::new(open),
        host,
        is_kube_proxy,
    });
    let service = tower::service_fn(move |request| send(pool.clone(), request));
    Ok(Client::new(service, namespace))
}

/// The inner client, which owns the idle connections.
struct Pool {
    open: Box<dyn Fn() -> Result<Client, kube::Error> + Send + Sync>,
    current: Mutex<Option<Arc<Client>>>,
    /// The server's host and port, for metrics.
    host: String,
    /// On a joined node, kube-proxy shares its process and has metrics of its own.
    is_kube_proxy: bool,
}

impl Pool {
    fn client(&self) -> Result<Arc<Client>, kube::Error> {
        let mut current = self.current.lock();
        match &*current {
            Some(client) => Ok(client.clone()),
            None => Ok(current.insert(Arc::new((self.open)()?)).clone()),
        }
    }
}

/// A request in flight. Dropping it late and without a response discards the pool that it used.
struct InFlight {
    pool: Arc<Pool>,
    client: Arc<Client>,
    started: Instant,
    has_response: bool,
}

impl Drop for InFlight {
    fn drop(&mut self) {
        if !self.has_response && self.started.elapsed() >= SUSPECT_AFTER {
            let mut current = self.pool.current.lock();
            current.take_if(|client| Arc::ptr_eq(client, &self.client));
        }
    }
}

async fn send(pool: Arc<Pool>, request: Request<Body>) -> Result<Response<Body>, kube::Error> {
    let mut in_flight = InFlight {
        client: pool.client()?,
        pool,
        started: Instant::now(),
        has_response: false,
    };
    let method = request.method().clone();
    let is_kube_proxy = request
        .headers()
        .get(IMPERSONATE_USER)
        .is_some_and(|it| it == KUBE_PROXY_USER);
    let exchange = exchange(&in_flight.client, request);
    let exchange = tokio::time::timeout(REQUEST_TIMEOUT, exchange);
    // kube logs every failed request at ERROR, without its path. Callers log them with context and a rate limit.
    let response = if tracing::enabled!(tracing::Level::DEBUG) {
        exchange.await
    } else {
        exchange.with_subscriber(tracing::Dispatch::none()).await
    };
    let response = response.unwrap_or_else(|_| Err(timed_out(REQUEST_TIMEOUT)));
    let status = response.as_ref().map(Response::status).ok();
    let (pool, took) = (&in_flight.pool, in_flight.started.elapsed());
    rest_client::PROCESS.record(&pool.host, &method, status, took);
    if pool.is_kube_proxy || is_kube_proxy {
        rest_client::PROXY.record(&pool.host, &method, status, took);
    }
    let response = response?;
    in_flight.has_response = true;
    Ok(response)
}

async fn exchange(client: &Client, request: Request<Body>) -> Result<Response<Body>, kube::Error> {
    let query = request.uri().query().unwrap_or_default();
    let is_watch = query
        .split('&')
        .any(|pair| matches!(pair, "watch=true" | "watch=1"));
    let response = client.send(request).await?;
    if is_watch {
        return Ok(response);
    }
    let (parts, body) = response.into_parts();
    Ok(Response::from_parts(
        parts,
        body.collect_bytes().await?.into(),
    ))
}

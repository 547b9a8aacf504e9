//! The kubelet API server: container logs, exec, attach, port-forward, stats and metrics.
//!
//! ```text
//! front (TLS) ─▶ auth: authn, authz ─▶ route ─┬─▶ pods, health, config, files      local state
//!                                             ├─▶ logs                              the runtime's log files
//!                                             ├─▶ exec, forward ═▶ streaming URL    the runtime (CRI)
//!                                             └─▶ stats: /proc and the runtime ─▶ JSON, metrics
//! ```
//!
//! - Paths, status codes and messages match Kubernetes (`pkg/kubelet/server`), so that API servers, metrics-server and
//!   Prometheus work unchanged.
//! - Every request is authenticated and authorized. Both are delegated to the API server, and the results are cached.
//! - Streams are proxied as they are, except for protocols that container runtimes do not support: `v5` over WebSocket
//!   is translated to SPDY, and SPDY tunneled over WebSocket is unwrapped.

mod accept;
mod auth;
mod container;
mod exec;
mod extension;
mod files;
mod forward;
mod idle;
mod info;
mod logs;
mod reply;
mod route;
mod run;
mod seen;
mod stats;
mod stream;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use http::Request;
use hyper::body::Incoming;
use proto::cri::image_service_client::ImageServiceClient;
use proto::cri::runtime_service_client::RuntimeServiceClient;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;

use crate::base::capacity::Capacity;
use crate::base::config::{Config, Handlers};
use crate::base::hooks::Hooks;
use crate::base::metrics::HEALTH;
use crate::base::pods::Pods;
use crate::loops::credentials::serving::Issued;
pub(crate) use accept::health;
use reply::{Reply, Response};
use route::Route;

/// The settings of the kubelet's HTTPS server.
pub struct Settings {
    /// The name of this node.
    pub node: String,
    /// The listening socket; usually port 10250.
    pub listener: TcpListener,
    /// The listener for unauthenticated `/healthz` over plain HTTP; usually `127.0.0.1:10248`.
    pub health: Option<TcpListener>,
    /// Its certificate and key.
    pub tls: tls::Settings,
    /// The PEM CA bundle for client certificates. If empty, certificate authentication is off.
    pub client_authorities: String,
    /// Whether requests without credentials are treated as user `system:anonymous`.
    pub anonymous: bool,
    /// The pod log directory, for containers whose runtime reports no log path; usually `/var/log/pods`.
    pub pod_logs: PathBuf,
    /// The directory served at `/logs/`; usually `/var/log`.
    pub system_logs: PathBuf,
    /// A directory on the node's file system (`nodefs`); usually `/var/lib/kubelet`.
    pub root: PathBuf,
    /// The `KubeletConfiguration` served at `/configz`.
    pub config: serde_json::Value,
}

/// What the server has only as a part of a kubelet.
#[derive(Default)]
pub struct Options {
    /// Streams that are idle for this long are closed.
    pub(crate) stream_idle_timeout: Option<Duration>,
    pub(crate) handlers: Handlers,
    /// The config that locates the pods' cgroups, if they have any.
    pub(crate) cgroups: Option<Config>,
    pub(crate) capacity: Capacity,
    /// They may serve further paths.
    pub(crate) hooks: Option<Arc<dyn Hooks>>,
    /// While it is valid, this certificate replaces that of [`Settings::tls`].
    pub(crate) issued: Option<watch::Receiver<Issued>>,
}

/// The state shared by request handlers.
struct Server {
    node: String,
    pods: Arc<dyn Pods>,
    runtime: RuntimeServiceClient<Channel>,
    images: ImageServiceClient<Channel>,
    auth: auth::Auth,
    pod_logs: PathBuf,
    system_logs: PathBuf,
    root: PathBuf,
    config: serde_json::Value,
    stats: stats::StatsState,
    seen: Arc<seen::Seen>,
    stream_idle_timeout: Option<Duration>,
    handlers: Handlers,
    cgroups: Option<Config>,
    capacity: Capacity,
    hooks: Option<Arc<dyn Hooks>>,
}

/// Serves until `stop`. `runtime` is the CRI channel, and `client` calls the API server as this node.
///
/// # Errors
/// If the certificate, its key or the client CA cannot be read.
pub async fn serve(
    settings: Settings,
    options: Options,
    pods: Arc<dyn Pods>,
    runtime: Channel,
    client: kube::Client,
    stop: CancellationToken,
) -> io::Result<()> {
    let authorities = &settings.client_authorities;
    let auth = auth::Auth::new(client, &settings.node, authorities, settings.anonymous)?;
    let tls = tls::Server::with_unverified_client_cert(&settings.tls).map_err(io::Error::other)?;
    let server = Arc::new(Server {
        node: settings.node,
        pods,
        runtime: RuntimeServiceClient::new(runtime.clone()),
        images: ImageServiceClient::new(runtime),
        auth,
        pod_logs: settings.pod_logs,
        system_logs: settings.system_logs,
        root: settings.root,
        config: settings.config,
        stats: stats::StatsState::default(),
        seen: Arc::default(),
        stream_idle_timeout: options.stream_idle_timeout,
        handlers: options.handlers,
        cgroups: options.cgroups,
        capacity: options.capacity,
        hooks: options.hooks,
    });
    if let Some(listener) = settings.health {
        tokio::spawn(health(listener, stop.clone()));
    }
    let issued = options.issued.unwrap_or_else(|| watch::channel(None).1);
    let tls = move || match &*issued.borrow() {
        Some((issued, expiry)) if jiff::Timestamp::now() < *expiry => issued.clone(),
        _ => tls.clone(),
    };
    accept::serve(settings.listener, tls, server, stop).await;
    Ok(())
}

impl Server {
    /// Handles a request from a client that presented `certificates`.
    async fn handle(
        self: &Arc<Self>,
        request: Request<Incoming>,
        certificates: &[rustls::pki_types::CertificateDer<'static>],
    ) -> Response {
        let (mut parts, _) = request.into_parts();
        if let Err(rejection) = self.auth.check(&parts, certificates).await {
            return rejection.into();
        }
        if let Some(hooks) = &self.hooks
            && let Err(reason) = hooks.check_request(&parts.headers).await
        {
            return Reply::internal(reason).into();
        }
        let path = parts.uri.path().to_owned();
        if let Some(hooks) = self.hooks.as_ref().filter(|it| it.serves(&path)) {
            return extension::upgrade(self, hooks, &mut parts).unwrap_or_else(Into::into);
        }
        let route = Route::of(&parts.method, &path);
        if matches!(
            route,
            Ok(Route::Pods
                | Route::Logs(_)
                | Route::Exec(_)
                | Route::Attach(_)
                | Route::Run(_)
                | Route::Forward(_))
        ) {
            // Right after a start, a running pod would be reported as missing, which clients take for final.
            let _ = tokio::time::timeout(SYNC_TIMEOUT, self.pods.synced().cancelled()).await;
        }
        let result = match route.and_then(|it| it.if_enabled(self.handlers)) {
            Err(rejection) => Err(rejection),
            Ok(Route::Healthz) => Ok(reply::text(ping())),
            Ok(Route::Pods) => Ok(info::pods(self)),
            Ok(Route::RunningPods) => info::running(self).await,
            Ok(Route::Config) => Ok(info::config(self)),
            Ok(Route::Files(path)) => files::handle(&self.system_logs, path).await,
            Ok(Route::Logs(target)) => logs::handle(self, &target, parts.uri.query()).await,
            Ok(Route::Exec(target)) => exec::exec(self, &target, &mut parts).await,
            Ok(Route::Attach(target)) => exec::attach(self, &target, &mut parts).await,
            Ok(Route::Run(target)) => run::handle(self, &target, parts.uri.query()).await,
            Ok(Route::Forward(target)) => forward::handle(self, &target, &mut parts).await,
            Ok(Route::Checkpoint) => Err(Reply::internal(
                "checkpointing of containers is not supported",
            )),
            Ok(Route::Summary) => stats::summary(self, parts.uri.query()).await,
            Ok(Route::Metrics) => stats::own(self, parts.uri.query()).await,
            Ok(Route::Resource) => Ok(stats::resource(self).await),
            Ok(Route::Cadvisor) => stats::cadvisor(self).await,
            Ok(Route::Slis) => Ok(reply::metrics(HEALTH.render())),
            Ok(Route::Probes) => Ok(stats::probes(self)),
        };
        result.unwrap_or_else(Into::into)
    }
}

/// How long a request about pods waits for their first list. Static pods are served without it.
const SYNC_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// The only health check, which passes whenever the kubelet responds.
fn ping() -> &'static str {
    HEALTH.record("healthz", "ping", true);
    "ok"
}

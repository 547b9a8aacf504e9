//! The etcd gRPC proxy (`etcd grpc-proxy start`): serves many clients in front of a cluster.
//!
//! ```text
//! clients ── gRPC ──▶ kv ─ cache, namespace ──┐
//!                     watch ─ shared watches ─┤
//!                     lease ─ shared renewals ┼─▶ upstream ─ the next member in turn ──▶
//!                     cluster ─ the proxies ──┤
//!                     forward ─ all else ─────┘
//! ```
//!
//! Flags, responses and metrics are those of etcd's proxy, with three differences: a failed write
//! invalidates its keys in the cache, streams that require a leader end when there is none, and a
//! client that is too slow to read its watch can resume it.

mod cache;
mod caller;
mod cluster;
mod flags;
mod forward;
mod http;
mod kv;
mod leader;
mod lease;
mod namespace;
mod register;
mod renewals;
mod upstream;
mod watch;

use std::sync::Arc;
use std::time::Duration;

use dial::Pings;
use proto::etcdserverpb as pb;
use store::config::{Keepalive, Url};
use store::metrics::Metrics;
use store::serve::{self, Options, Services};
use store::threads::Threads;
use tokio::signal::unix::{SignalKind, signal};
use tonic::codec::CompressionEncoding;
use tonic::service::Routes;

pub(crate) use self::flags::Flags;
use self::kv::Kv;
use self::leader::Leader;
use self::namespace::Namespace;
use self::register::Proxies;
use self::upstream::{DialOptions, Upstream, scheme_uses_tls};
use crate::discovered;
use crate::error::StartError;

/// A ping interval that effectively disables keepalive.
const NEVER: Duration = Duration::from_secs(365 * 24 * 3600);

/// Serves until a signal ends it.
///
/// # Errors
/// The flags conflict, a certificate is unusable, or an address cannot be bound.
pub(crate) async fn start(flags: Flags) -> Result<(), StartError> {
    flags.check()?;
    let listen_tls = listen_tls(&flags)?;
    let listener = match &listen_tls {
        Some(settings) => {
            let server = tls::Server::new(settings)?;
            serve::bind_at(&flags.listen_addr, Some(server))
        }
        None => serve::bind_at(&flags.listen_addr, None),
    };
    let mut listeners = vec![listener?];
    tracing::info!(
        address = flags.listen_addr,
        "listening for gRPC proxy client requests"
    );
    listeners.extend(metrics_listener(&flags, listen_tls.as_ref())?);
    let metrics = Arc::new(Metrics::new(false)?);
    let upstream = members(&flags).await?;
    let proxies = register(&flags, &upstream);
    let self_client = self_client(&flags, listen_tls.as_ref())?;
    let state = http::HttpState {
        upstream: Arc::clone(&upstream),
        self_client,
        metrics: Arc::clone(&metrics),
    };
    let paths = http::router(state);
    let services = Services {
        kv: None,
        routes: routes(&flags, &upstream, proxies, &metrics),
        http: paths.clone(),
        metrics_http: paths,
        metrics,
        spans: None,
        apart: Threads::for_writers(),
    };
    let keepalive = Keepalive {
        min_time: flags.grpc_keepalive_min_time,
        interval: Some(flags.grpc_keepalive_interval).filter(|time| !time.is_zero()),
        timeout: flags.grpc_keepalive_timeout,
    };
    let options = Options::of_proxy(
        flags.request_bytes_max(),
        flags.max_concurrent_streams,
        &keepalive,
    );
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let mut terminate = signal(SignalKind::terminate()).map_err(StartError::Signal)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(StartError::Signal)?;
    tracing::info!(address = flags.listen_addr, "started gRPC proxy");
    // Fails harmlessly without systemd.
    let _ = osutil::systemd::notify_ready();
    let mut serving = std::pin::pin!(serve::run(listeners, services, options, stopped));
    tokio::select! {
        () = serving.as_mut() => return Ok(()),
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    tracing::info!(
        address = flags.listen_addr,
        "stop listening gRPC proxy client requests"
    );
    // The listeners hold a receiver, so this reaches them.
    let _ = stop.send(true);
    serving.await;
    Ok(())
}

/// Returns the listener's TLS settings, with the given or a self-signed certificate.
fn listen_tls(flags: &Flags) -> Result<Option<tls::Settings>, StartError> {
    if let Some(settings) = flags.listen_tls()? {
        return Ok(Some(settings));
    }
    if !flags.auto_tls {
        return Ok(None);
    }
    let dir = flags.data_dir.join("fixtures").join("proxy");
    let host = flags.listen_addr.rsplit_once(':');
    let host = host.map_or(flags.listen_addr.as_str(), |(host, _)| host);
    let host = host.trim_matches(['[', ']']).to_owned();
    let made = tls::self_signed::in_directory(&dir, &[host], flags.self_signed_cert_validity)?;
    flags.with_rules(made).map(Some)
}

/// Binds the listener of `--metrics-addr`, if it is set.
fn metrics_listener(
    flags: &Flags,
    settings: Option<&tls::Settings>,
) -> Result<Option<serve::Bound>, StartError> {
    if flags.metrics_addr.is_empty() {
        return Ok(None);
    }
    let url = Url::parse(&flags.metrics_addr)?;
    let server = match settings {
        Some(settings) if url.is_tls() => Some(tls::Server::new(settings)),
        None if url.is_tls() => {
            return Err(StartError::Invalid(format!(
                "cannot listen on TLS for {}: KeyFile and CertFile are not presented",
                url.address()
            )));
        }
        _ => None,
    };
    let server = server.transpose()?;
    let bound = serve::bind_metrics_at(&url.address(), server);
    tracing::info!(
        address = flags.metrics_addr,
        "gRPC proxy listening for metrics"
    );
    Ok(Some(bound?))
}

/// The client of the members.
async fn members(flags: &Flags) -> Result<Arc<Upstream>, StartError> {
    let found = discovered::members(&flags.members, &flags.cacert).await?;
    let endpoints: Vec<String> = match found.is_empty() {
        true => flags.members.endpoints.clone(),
        false => found.iter().map(dial::srv::Server::url).collect(),
    };
    let settings = flags.member_tls();
    if let Some(settings) = &settings
        && !settings.cert.as_os_str().is_empty()
    {
        // The Common Name would authenticate all of the proxy's clients as that user.
        let name = tls::common_name_in(&settings.cert)?;
        if let Some(name) = name.filter(|name| !name.is_empty()) {
            let cert = settings.cert.display();
            return Err(StartError::Invalid(format!(
                "cert has non empty Common Name ({name}): {cert}"
            )));
        }
    }
    let is_secure = |endpoint: &String| scheme_uses_tls(endpoint) == Some(true);
    let defaults_to_tls = settings.is_some() || endpoints.first().is_some_and(is_secure);
    let settings = settings.or_else(|| endpoints.iter().any(is_secure).then(Default::default));
    let trust = match flags.insecure_skip_tls_verify {
        true => tls::Trust::Anybody,
        false => tls::Trust::Checked,
    };
    if flags.insecure_skip_tls_verify {
        tracing::warn!(
            "--insecure-skip-tls-verify was given, this grpc proxy process skips authentication of etcd server TLS certificates. This option should be enabled only for testing purposes."
        );
    }
    let tls = settings.map(|settings| tls::Client::new(&settings, trust));
    let tls = tls.transpose()?;
    let options = DialOptions {
        tls,
        defaults_to_tls,
        pings: pings(flags),
    };
    let upstream = Arc::new(Upstream::new(
        &endpoints,
        options,
        flags.message_bytes_max(),
    ));
    if !flags.endpoints_auto_sync_interval.is_zero() {
        let period = flags.endpoints_auto_sync_interval;
        tokio::spawn(upstream::sync(Arc::clone(&upstream), period));
    }
    Ok(upstream)
}

fn pings(flags: &Flags) -> Pings {
    Pings {
        interval: match flags.dial_keepalive_time {
            Duration::ZERO => NEVER,
            time => time,
        },
        timeout: flags.dial_keepalive_timeout,
    }
}

/// With `--resolver-prefix`, registers this proxy and watches for the others.
fn register(flags: &Flags, upstream: &Arc<Upstream>) -> Arc<Proxies> {
    let proxies = Arc::new(Proxies::default());
    if flags.resolver_prefix.is_empty() {
        return proxies;
    }
    let (prefix, address) = (&flags.resolver_prefix, &flags.advertise_client_url);
    tokio::spawn(register::register(
        Arc::clone(upstream),
        prefix.clone(),
        address.clone(),
        flags.resolver_ttl,
    ));
    let followed = register::follow(Arc::clone(upstream), prefix.clone(), Arc::clone(&proxies));
    tokio::spawn(followed);
    proxies
}

/// A client of the proxy itself, at the address that it advertises.
fn self_client(
    flags: &Flags,
    settings: Option<&tls::Settings>,
) -> Result<Option<Arc<Upstream>>, StartError> {
    if flags.advertise_client_url.is_empty() {
        return Ok(None);
    }
    let tls = settings.map(|settings| tls::Client::new(settings, tls::Trust::Checked));
    let options = DialOptions {
        tls: tls.transpose()?,
        defaults_to_tls: true,
        pings: pings(flags),
    };
    let endpoints = [flags.advertise_client_url.clone()];
    let upstream = Upstream::new(&endpoints, options, flags.message_bytes_max());
    Ok(Some(Arc::new(upstream)))
}

/// The gRPC services.
fn routes(
    flags: &Flags,
    upstream: &Arc<Upstream>,
    proxies: Arc<Proxies>,
    metrics: &Arc<Metrics>,
) -> Routes {
    let kv = Arc::new(Kv::new(
        Arc::clone(upstream),
        Namespace::new(&flags.namespace),
        flags.experimental_serializable_ordering,
        Arc::clone(metrics),
    ));
    let leader = Arc::new(Leader::new(Arc::clone(upstream)));
    let watch = watch::Service::new(Arc::clone(&kv), Arc::clone(&leader), Arc::clone(metrics));
    let lease = lease::Service::new(Arc::clone(&kv), leader);
    let cluster = cluster::Service {
        upstream: Arc::clone(upstream),
        advertised: flags.advertise_client_url.clone(),
        proxies,
    };
    let mut routes = Routes::from(forward::routes(Arc::clone(upstream)));
    macro_rules! add {
        ($server:path, $service:expr) => {{
            use $server as Server;
            let server = Server::new($service)
                .accept_compressed(CompressionEncoding::Gzip)
                .send_compressed(CompressionEncoding::Gzip)
                .max_decoding_message_size(flags.request_bytes_max())
                .max_encoding_message_size(usize::MAX);
            routes = routes.add_service(server);
        }};
    }
    add!(pb::kv_server::KvServer, kv::Service(kv));
    add!(pb::watch_server::WatchServer, watch);
    add!(pb::lease_server::LeaseServer, lease);
    add!(pb::cluster_server::ClusterServer, cluster);
    routes
}

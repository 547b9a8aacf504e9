//! HTTP endpoints of the client port: version, health and metrics. Those of the peer port are in [`peer_router`].
//!
//! | path | response |
//! |---|---|
//! | `/version` | the three versions as JSON |
//! | `/health` | `{"health":"true","reason":""}`, 200 or 503 |
//! | `/livez`, `/readyz`, and each of their checks below them | `ok`, or 503 with the list |
//! | `/metrics` | Prometheus' text |
//! | `/debug/vars` | a little about the process as JSON |
//! | `/v3/…` | see [`crate::gateway`] |
//! | `/v2/…` | see [`v2`] |
//!
//! Every other path returns `404 page not found`. Bodies, status codes and headers are those of etcd 3.7. The version
//! and health handlers access the member only through [`Probe`].

mod access;
mod health;
mod peer;
mod percent;
mod probe;
mod ready;
mod response;
pub mod v2;

pub use access::Access;
pub(crate) use peer::peer_router;
pub use probe::{Alarm, Probe, Unhealthy};

use crate::metrics::{self, Metrics};
use crate::version;
use axum::Router;
use axum::extract::State;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use axum::routing::any;
use response::{not_allowed, page_not_found, plain, typed};
use std::sync::Arc;

/// State shared by all handlers.
#[derive(Clone)]
struct Shared {
    probe: Arc<dyn Probe>,
    metrics: Arc<Metrics>,
}

/// Builds the client port's router, with the gRPC gateway and v2 API if they are enabled, and the host and CORS checks.
pub fn client_router(
    probe: Arc<dyn Probe>,
    metrics: Arc<Metrics>,
    gateway: Option<Router>,
    second: Option<Router>,
    access: Access,
) -> Router {
    let shared = Shared { probe, metrics };
    let router = health_routes()
        .route("/version", any(versions))
        .route("/debug/vars", any(variables))
        .fallback(fallback)
        .with_state(shared);
    let router = match gateway {
        Some(gateway) => gateway.fallback_service(router),
        None => router,
    };
    let router = match second {
        Some(second) => second.fallback_service(router),
        None => router,
    };
    access::guard(router, access)
}

/// The routes of `--listen-metrics-urls`: metrics and health, without access control.
pub fn metrics_router(probe: Arc<dyn Probe>, metrics: Arc<Metrics>) -> Router {
    health_routes()
        .fallback(fallback)
        .with_state(Shared { probe, metrics })
}

fn health_routes() -> Router<Shared> {
    let router = Router::new()
        .route("/metrics", any(metrics_text))
        .route("/health", any(health::health));
    ready::routes(router)
}

async fn fallback() -> Response {
    page_not_found()
}

/// Serves `/version`, also before the cluster version is decided.
async fn versions(State(shared): State<Shared>, method: Method) -> Response {
    if method != Method::GET {
        return not_allowed();
    }
    version_text(shared.probe.as_ref())
}

/// Builds the `/version` response: server, cluster and storage version.
fn version_text(probe: &dyn Probe) -> Response {
    let cluster = probe
        .cluster_version()
        .unwrap_or_else(|| "not_decided".into());
    let storage = probe.storage_version().unwrap_or_else(|| "unknown".into());
    let text = format!(
        r#"{{"etcdserver":"{}","etcdcluster":"{cluster}","storage":"{storage}"}}"#,
        version::SERVER
    );
    typed(StatusCode::OK, "application/json", text)
}

/// Serves `/metrics`, for any HTTP method.
async fn metrics_text(State(shared): State<Shared>) -> Response {
    shared.probe.refresh(&shared.metrics);
    match shared.metrics.render() {
        Ok(text) => typed(StatusCode::OK, metrics::CONTENT_TYPE, text),
        Err(error) => {
            tracing::error!(%error, "failed to encode metrics");
            plain(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string())
        }
    }
}

/// `/debug/vars`, in the layout of Go's expvar.
async fn variables(State(shared): State<Shared>, method: Method) -> Response {
    if method != Method::GET {
        return not_allowed();
    }
    let arguments = std::env::args_os().map(|argument| argument.to_string_lossy().into_owned());
    let arguments = without_password(arguments);
    let files = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    let pairs = [
        ("cmdline", serde_json::json!(arguments)),
        (
            "file_descriptor_limit",
            serde_json::json!(files.unwrap_or(u64::MAX)),
        ),
        ("raft.status", shared.probe.raft_status()),
    ];
    let lines: Vec<String> = pairs
        .iter()
        .map(|(name, value)| format!("\"{name}\": {value}"))
        .collect();
    let text = format!("{{\n{}\n}}\n", lines.join(",\n"));
    typed(StatusCode::OK, "application/json; charset=utf-8", text)
}

/// Hides the value of `--discovery-password`, since `/debug/vars` needs no login.
fn without_password(arguments: impl Iterator<Item = String>) -> Vec<String> {
    let is_flag = |word: &str| word.trim_start_matches('-') == "discovery-password";
    let mut shown: Vec<String> = Vec::new();
    for argument in arguments {
        shown.push(match argument.split_once('=') {
            _ if shown.last().is_some_and(|last| is_flag(last)) => "***".to_owned(),
            Some((flag, _)) if is_flag(flag) => format!("{flag}=***"),
            _ => argument,
        });
    }
    shown
}

#[cfg(test)]
mod tests;

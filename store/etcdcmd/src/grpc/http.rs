//! The gRPC proxy's HTTP endpoints for metrics and health checks.
//!
//! | path | response |
//! |---|---|
//! | `/metrics` | those of a member |
//! | `/health` | whether the members serve a read |
//! | `/proxy/metrics` | the proxy's own |
//! | `/proxy/health` | whether the proxy itself does, checked at its advertised address |

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use http::header::{ALLOW, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use http::{Method, StatusCode};
use proto::etcdserverpb as pb;
use rand::seq::IndexedRandom as _;
use store::metrics::{CONTENT_TYPE as METRICS_TEXT, Metrics};
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tonic::Code;

use super::caller::Caller;
use super::upstream::{Repeat, Upstream};

/// Timeout of the read in a health check.
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for creating a watch.
const WATCH_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for fetching a member's metrics.
const METRICS_TIMEOUT: Duration = Duration::from_secs(10);
/// The key that is read.
const KEY: &[u8] = b"a";

/// The state shared by the HTTP handlers.
#[derive(Clone)]
pub(super) struct HttpState {
    pub(super) upstream: Arc<Upstream>,
    /// A client of the proxy itself; none if it advertises no address.
    pub(super) self_client: Option<Arc<Upstream>>,
    pub(super) metrics: Arc<Metrics>,
}

/// Routes the metrics and health endpoints.
pub(super) fn router(state: HttpState) -> Router {
    Router::new()
        .route("/metrics", any(members_metrics))
        .route("/health", any(health))
        .route("/proxy/metrics", any(own_metrics))
        .route("/proxy/health", any(own_health))
        .fallback(async || plain(StatusCode::NOT_FOUND, "404 page not found"))
        .with_state(state)
}

fn plain(code: StatusCode, text: &str) -> Response {
    let headers = [
        (CONTENT_TYPE, "text/plain; charset=utf-8"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (code, headers, format!("{text}\n")).into_response()
}

async fn own_metrics(State(state): State<HttpState>) -> Response {
    match state.metrics.render() {
        Ok(text) => ([(CONTENT_TYPE, METRICS_TEXT)], text).into_response(),
        Err(error) => plain(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
    }
}

/// Why a health check fails.
#[derive(Debug, thiserror::Error)]
enum Unhealthy {
    #[error("no connection to proxy")]
    NoConnection,
    #[error("GET ERROR:{0}")]
    Read(String),
    #[error("GET ERROR:context deadline exceeded")]
    ReadTimeout,
    #[error("{0}")]
    Watch(String),
    #[error("WATCH TIMEOUT")]
    WatchTimeout,
}

async fn health(State(state): State<HttpState>, method: Method) -> Response {
    health_response(method, read(&state.upstream)).await
}

async fn own_health(State(state): State<HttpState>, method: Method) -> Response {
    let check = async {
        let Some(self_client) = &state.self_client else {
            return Err(Unhealthy::NoConnection);
        };
        read(self_client).await?;
        let watched = timeout(WATCH_TIMEOUT, watch(self_client)).await;
        watched.unwrap_or(Err(Unhealthy::WatchTimeout))
    };
    health_response(method, check).await
}

async fn health_response(
    method: Method,
    check: impl Future<Output = Result<(), Unhealthy>>,
) -> Response {
    if method != Method::GET {
        let rejected = plain(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
        return ([(ALLOW, "GET")], rejected).into_response();
    }
    match check.await {
        Ok(()) => {
            let headers = [(CONTENT_TYPE, "text/plain; charset=utf-8")];
            (headers, r#"{"health":"true","reason":""}"#).into_response()
        }
        Err(reason) => {
            let reason = reason.to_string();
            let text = serde_json::json!({ "health": "false", "reason": reason }).to_string();
            tracing::warn!(output = text, "status-code" = 503_u64, "/health error");
            plain(StatusCode::SERVICE_UNAVAILABLE, &text)
        }
    }
}

/// Reads a key; a permission error also counts as healthy.
async fn read(upstream: &Upstream) -> Result<(), Unhealthy> {
    let request = pb::RangeRequest {
        key: KEY.into(),
        ..Default::default()
    };
    let path = "/etcdserverpb.KV/Range";
    let anonymous = Caller::default();
    let call = upstream.unary::<_, pb::RangeResponse>(&anonymous, path, request, Repeat::Safe);
    match timeout(READ_TIMEOUT, call).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(why)) if why.code() == Code::PermissionDenied => Ok(()),
        Ok(Err(why)) => Err(Unhealthy::Read(why.message().to_owned())),
        Err(_) => Err(Unhealthy::ReadTimeout),
    }
}

/// Creates a watch.
async fn watch(upstream: &Upstream) -> Result<(), Unhealthy> {
    let create = pb::WatchCreateRequest {
        key: KEY.into(),
        ..Default::default()
    };
    let opened = upstream.watch(&Caller::default(), create).await;
    let mut watching = opened.map_err(|why| Unhealthy::Watch(why.message().to_owned()))?;
    // Any response shows that the stream works.
    watching.responses.next().await;
    Ok(())
}

async fn members_metrics(State(state): State<HttpState>) -> Response {
    let endpoints = state.upstream.endpoints();
    let Some(endpoint) = endpoints.choose(&mut rand::rng()) else {
        return plain(StatusCode::INTERNAL_SERVER_ERROR, "Internal server error");
    };
    let (target, tls) = state.upstream.options.resolve(endpoint);
    let fetched = dial::http::get(&target, tls.as_ref(), "/metrics");
    match timeout(METRICS_TIMEOUT, fetched).await {
        Ok(Ok(body)) => {
            let headers = [(CONTENT_TYPE, "text/plain; version=0.0.4")];
            (headers, Body::from(body)).into_response()
        }
        outcome => {
            let why = match outcome {
                Ok(Err(why)) => why.to_string(),
                _ => "i/o timeout".to_owned(),
            };
            tracing::warn!(endpoint, error = why, "failed to fetch a member's metrics");
            plain(StatusCode::INTERNAL_SERVER_ERROR, "Internal server error")
        }
    }
}

//! gRPC gateway: the v3 API as JSON over HTTP under `/v3/`, compatible with etcd's.
//!
//! ```text
//! POST /v3/kv/range ─ routes ─ json ─▶ the gRPC service ─▶ json ─ response
//! ```
//!
//! Unary calls return one object, streams one `{"result":…}` per line. Streamed requests are concatenated objects.
//! Field names are those of the .proto files, or their camel-case forms in requests; 64-bit integers are strings, bytes
//! are base64, and fields with default values are omitted. Go's encoder inserts random whitespace; this one inserts
//! none.
//!
//! Gateway calls are not counted in the gRPC metrics. JSON syntax errors have different texts than Go's.
//!
//! Call metadata comes from the headers `Grpc-Metadata-…`, `Authorization` and `Grpc-Timeout`.
//!
//! Every path also accepts a WebSocket: see [`websocket`].

mod call;
mod error;
mod json;
mod requests;
mod routes;
pub(crate) mod websocket;

use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{CONTENT_TYPE, LOCATION};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use prost_reflect::MethodDescriptor;
use tonic::service::Routes;
use tonic::{Code, Status};

/// State shared by all handlers.
struct Gateway {
    grpc: Router,
    /// Built on the first request, so that members that never get one start faster.
    calls: OnceLock<routes::Calls>,
    /// The maximum size of a request's JSON object.
    bytes_max: usize,
}

/// Routes `/v3/` to the client port's services, which accept messages of up to `message_max` bytes.
pub(crate) fn router(services: Routes, message_max: usize) -> Router {
    let gateway = Arc::new(Gateway {
        grpc: services.prepare().into_axum_router(),
        calls: OnceLock::new(),
        // Base64 takes a third more, names and spaces the rest.
        bytes_max: message_max.saturating_mul(2),
    });
    Router::new()
        .route("/v3/", any(handle))
        .route("/v3/{*path}", any(handle))
        .route("/v3beta/", any(handle))
        .route("/v3beta/{*path}", any(handle))
        .with_state(gateway)
        .route("/v3", any(moved))
}

async fn handle(State(gateway): State<Arc<Gateway>>, mut request: Request<Body>) -> Response {
    match request.extensions_mut().remove::<websocket::Handover>() {
        Some(handover) => websocket::upgrade(gateway, request, &handover),
        None => gateway.respond(request).await,
    }
}

impl Gateway {
    fn find(&self, path: &str) -> Option<&MethodDescriptor> {
        self.calls.get_or_init(routes::Calls::new).find(path)
    }

    async fn respond(&self, request: Request<Body>) -> Response {
        let Some(call) = self.find(request.uri().path()) else {
            return error::response(&Status::new(Code::NotFound, "Not Found"));
        };
        if request.method() != Method::POST {
            return error::response(&Status::new(Code::Unimplemented, "Method Not Allowed"));
        }
        let outcome = call::execute(self.grpc.clone(), call, request, self.bytes_max).await;
        outcome.unwrap_or_else(|status| error::response(&status))
    }
}

/// Redirects to the path with a trailing slash, as Go's server does.
async fn moved(method: Method) -> Response {
    let location = [(LOCATION, "/v3/")];
    if method != Method::GET {
        return (StatusCode::TEMPORARY_REDIRECT, location).into_response();
    }
    let html = [(CONTENT_TYPE, "text/html; charset=utf-8")];
    let text = "<a href=\"/v3/\">Temporary Redirect</a>.\n\n";
    (StatusCode::TEMPORARY_REDIRECT, location, html, text).into_response()
}

#[cfg(test)]
mod tests;

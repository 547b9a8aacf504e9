//! HTTP handlers of the etcd v2 API under `/v2/`, enabled by `--enable-v2` and compatible with etcd 3.4.
//!
//! | path | response |
//! |---|---|
//! | `/v2/keys/…` | the keys: [`keys`], [`watch`] |
//! | `/v2/members…`, `/v2/machines` | cluster members: [`members`] |
//! | `/v2/stats/{self,leader,store}` | statistics: [`stats`] |
//! | `/v2/auth/…` | v2 users and roles, separate from those of v3: [`auth`] |
//!
//! Writes go through the Raft log ([`crate::command::Command::V2`]). Reads are served from local state unless the
//! request sets `quorum`.

mod auth;
mod form;
mod json;
mod keys;
mod members;
mod stats;
mod watch;

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{ALLOW, CONTENT_TYPE, HeaderMap, HeaderValue, LOCATION};
use axum::http::{Method, StatusCode};
use axum::response::Response;
use axum::routing::any;
use serde::Serialize;
use tonic::Status;

use super::percent;
use super::response::{page_not_found, plain, typed};
use crate::apply::{self, Reply};
use crate::audit::Line;
use crate::clock;
use crate::command::Command;
use crate::raft::ProposeError;
use crate::rpc::{CommonName, Member, MemoryPermit};
use crate::slow::Origin;
use crate::v2::{self, Event, path};

/// The content type of all responses but plain text.
const JSON: &str = "application/json";
/// The maximum request body size, as in Go's server.
const BODY_BYTES_MAX: usize = 10 * 1024 * 1024;
/// Why v3's authentication refuses a request, and the remedy.
const NEEDS_V3_ROOT: &str = "Insufficient credentials: with v3 authentication on, the v2 API needs a v3 user with the \
    root role, until that user runs `ETCDCTL_API=2 etcdctl --username USER:PASSWORD` with `user add root`, and then \
    with `auth enable`";

/// State shared by all handlers.
struct V2Api {
    member: Arc<Member>,
    /// When it began to serve.
    began: Instant,
}

/// The paths below `/v2/`.
pub(crate) fn router(member: Arc<Member>) -> Router {
    let began = Instant::now();
    let api = Arc::new(V2Api { member, began });
    Router::new()
        .route("/v2/{*path}", any(handle))
        // What clients make of an endpoint that ends in a slash. It is redirected.
        .route("//v2/{*path}", any(handle))
        .with_state(api)
}

async fn handle(State(api): State<Arc<V2Api>>, request: Request) -> Response {
    let Some(log) = api
        .member
        .audit
        .clone()
        .filter(|_| !only_reads(request.method()))
    else {
        return dispatch(api, request).await;
    };
    let client = request
        .extensions()
        .get::<Origin>()
        .and_then(|it| it.remote);
    let mut line = Line::new(log, client, request.method().as_str());
    // Not the query, which may hold values.
    let path = request.uri().path();
    line.add(
        "path",
        percent::decode_path(path).as_deref().unwrap_or(path),
    );
    if let Some(CommonName(name)) = request.extensions().get() {
        line.add("certificate", &**name);
    }
    if let Some(user) = auth::verified_user(&api, request.headers()).await {
        line.add("user", user);
    }
    let response = dispatch(api, request).await;
    if let Some(effect) = response.extensions().get::<keys::Effect>() {
        if let Some(key) = &effect.created {
            line.add("created", key);
        }
        if effect.is_recursive {
            line.add("recursive", true);
        }
    }
    let index = response.headers().get("x-etcd-index");
    if let Some(index) = index.and_then(|it| it.to_str().ok()?.parse::<u64>().ok()) {
        line.add("index", index);
    }
    line.result = match response.status() {
        status if status.is_success() => "OK",
        status => status.canonical_reason().unwrap_or_default(),
    };
    response
}

async fn dispatch(api: Arc<V2Api>, request: Request) -> Response {
    let Ok(path) = percent::decode_path(request.uri().path()) else {
        return plain(StatusCode::BAD_REQUEST, "400 Bad Request");
    };
    let is_below = path.len() > 1 && path.ends_with('/');
    let clean = path::clean(&path) + if is_below { "/" } else { "" };
    if clean != path {
        return moved(&clean, request.uri().query());
    }
    let is_key = |rest: &&str| rest.is_empty() || rest.starts_with('/');
    let key = path.strip_prefix("/v2/keys").filter(is_key);
    let (parts, content) = request.into_parts();
    if !auth::may_enter(&api, &parts).await {
        return match key {
            Some(_) => keys::unauthorized(NEEDS_V3_ROOT),
            None => ApiError::new(StatusCode::UNAUTHORIZED, NEEDS_V3_ROOT).into_response(),
        };
    }
    let request = Request::from_parts(parts, content);
    if let Some(key) = key {
        return keys::handle(&api, key, request).await;
    }
    if let Some(rest) = path.strip_prefix("/v2/auth/") {
        return auth::handle(&api, rest, request).await;
    }
    if let Some(rest) = path.strip_prefix("/v2/members/") {
        return members::handle(&api, rest, request).await;
    }
    match path.as_str() {
        "/v2/machines" => members::machines(&api, &request),
        "/v2/members" => members::handle(&api, "", request).await,
        "/v2/stats/store" => stats::store_stats(&api, &request),
        "/v2/stats/self" => stats::member_stats(&api, &request),
        "/v2/stats/leader" => stats::leader_stats(&api, &request),
        _ => page_not_found(),
    }
}

/// Redirects to the canonical path, as Go's server does.
fn moved(to: &str, query: Option<&str>) -> Response {
    let mut location = percent::encode_path(to);
    if let Some(query) = query {
        location.push('?');
        location.push_str(query);
    }
    let mut response = typed(StatusCode::MOVED_PERMANENTLY, "text/html; charset=utf-8", {
        let shown = location.replace('&', "&amp;");
        format!("<a href=\"{shown}\">Moved Permanently</a>.\n\n")
    });
    if let Ok(location) = HeaderValue::try_from(location) {
        response.headers_mut().insert(LOCATION, location);
    }
    response
}

/// Rejects all methods but these.
fn allowed(request: &Request, methods: &'static str) -> Result<(), Box<Response>> {
    if methods.split(',').any(|known| request.method() == known) {
        return Ok(());
    }
    let mut response = plain(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed");
    let methods = HeaderValue::from_static(methods);
    response.headers_mut().insert(ALLOW, methods);
    Err(Box::new(response))
}

/// A JSON response with a trailing newline.
fn object(code: StatusCode, value: &impl Serialize) -> Response {
    typed(code, JSON, json::text(value) + "\n")
}

/// An error response outside the keys API.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
struct ApiError {
    status: StatusCode,
    text: String,
}

impl ApiError {
    fn new(status: StatusCode, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { status, text }
    }

    /// An internal error, whose details are only logged.
    fn internal(error: &dyn std::fmt::Display) -> Self {
        tracing::warn!(%error, "failed to handle v2 API request");
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "Internal Server Error")
    }

    fn no_access() -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "Insufficient credentials")
    }

    fn into_response(self) -> Response {
        #[derive(Serialize)]
        struct ErrorJson<'a> {
            message: &'a str,
        }
        let body = ErrorJson {
            message: &self.text,
        };
        typed(self.status, JSON, json::text(&body))
    }
}

/// An error of a v2 store operation.
#[derive(Debug, thiserror::Error)]
enum Failure {
    /// The v2 store rejected the request.
    #[error(transparent)]
    Rejected(#[from] v2::Error),
    /// The request failed in Raft.
    #[error("{0}")]
    Cluster(String),
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        Failure::Cluster(status.message().to_owned())
    }
}

impl V2Api {
    /// Reads a key, linearizably if `quorum`. The permit is for a large listing, until it is sent.
    async fn get(
        &self,
        path: &str,
        recursive: bool,
        quorum: bool,
    ) -> Result<(Event, Option<MemoryPermit>), Failure> {
        if quorum {
            self.member.linearizable().await?;
        }
        let bytes = self.member.state.read().v2.listed_bytes(path, recursive);
        let held = self.member.room.take(bytes).await?;
        let now = clock::unix_nanos();
        Ok((self.member.state.read().v2.get(path, recursive, now)?, held))
    }

    /// Proposes a write and waits for its event.
    async fn write(&self, request: v2::Request) -> Result<Event, Failure> {
        let may_add = request.method() != v2::Method::Delete && !request.refresh;
        let is_key = request.path.starts_with(v2::KEYS);
        if may_add
            && is_key
            && self.member.state.read().v2.bytes() as u64 > self.member.room.bytes() / 2
        {
            let why = "the v2 keys take an eighth of the member's memory: delete some";
            return Err(v2::Error::of_request(v2::Code::InvalidForm, why).into());
        }
        let outcome = self.member.proposer.propose(&Command::V2(request)).await;
        if let Err(ProposeError::TooLarge) = outcome {
            let why = "the request is larger than --max-request-bytes";
            return Err(v2::Error::of_request(v2::Code::InvalidForm, why).into());
        }
        match outcome.map_err(Status::from)? {
            Ok(Reply::V2(event)) => Ok(*event),
            Ok(other) => panic!("apply returned {other:?} for a v2 API write"),
            Err(apply::Error::V2(error)) => Err(error.into()),
            Err(error) => Err(Status::from(error).into()),
        }
    }

    /// Sets the headers with the store's index and the Raft index and term.
    fn add_index_headers(&self, headers: &mut HeaderMap, index: u64) {
        let link = self.member.raft.link();
        headers.insert("x-etcd-index", index.into());
        headers.insert("x-raft-index", link.committed_index().into());
        headers.insert("x-raft-term", link.term().into());
    }

    /// Sets the cluster ID header.
    fn add_cluster_id(&self, mut response: Response) -> Response {
        let id = format!("{:x}", self.member.identity.cluster_id);
        if let Ok(id) = HeaderValue::try_from(id) {
            response.headers_mut().insert("x-etcd-cluster-id", id);
        }
        response
    }
}

/// The whole body, if it is not too long.
async fn body(body: Body) -> Result<Vec<u8>, axum::Error> {
    let read = axum::body::to_bytes(body, BODY_BYTES_MAX).await;
    read.map(Into::into)
}

/// Whether a method only reads.
fn only_reads(method: &Method) -> bool {
    method == Method::GET || method == Method::HEAD
}

/// Returns the content type, without parameters.
fn content_type(headers: &HeaderMap) -> String {
    let given = headers.get(CONTENT_TYPE).and_then(|v| v.to_str().ok());
    let given = given.unwrap_or_default();
    let kind = given.split_once(';').map_or(given, |(kind, _)| kind);
    kind.trim().to_lowercase()
}

#[cfg(test)]
mod tests;

//! Handler of `/v2/keys/…`: parses a request and dispatches it as a read, write or watch.

use std::time::Duration;

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::Response;

use super::auth::{Access, may};
use super::form::Form;
use super::json::EventText;
use super::{Failure, V2Api, allowed, body, content_type, object, watch};
use crate::clock;
use crate::v2::{self, Action, Code, Error, Event, KEYS, path};

/// The maximum number of segments in a key. etcd has no limit, but its clients could not decode deeper nesting.
const SEGMENTS_MAX: usize = 512;
/// Each directory above a key stores its own path, so a key may take 256 times its length.
const KEY_BYTES_MAX: usize = 16 << 10;

/// The operation requested on a key.
pub(super) enum Operation {
    Get { quorum: bool },
    Watch { since: u64, stream: bool },
    Write(v2::Request),
}

/// A parsed `/v2/keys` request.
pub(super) struct KeyRequest {
    /// The key's internal path in the tree.
    pub(super) path: String,
    pub(super) recursive: bool,
    pub(super) operation: Operation,
    no_value: bool,
}

/// Strips the internal prefix from a key's path.
pub(super) fn client_path(path: &str) -> &str {
    path.strip_prefix(KEYS).unwrap_or(path)
}

/// What a request has done that its path does not tell, for the audit log.
#[derive(Clone)]
pub(super) struct Effect {
    pub(super) created: Option<String>,
    pub(super) is_recursive: bool,
}

/// Handles a request for a key, which is the path after `/v2/keys`.
pub(super) async fn handle(api: &V2Api, key: &str, request: Request) -> Response {
    if let Err(response) = allowed(&request, "HEAD,GET,PUT,POST,DELETE") {
        return *response;
    }
    let (parts, content) = request.into_parts();
    let handle = match body(content).await {
        Ok(content) => execute(api, key, &parts, &content).await,
        Err(why) => Err(Error::of_request(Code::InvalidForm, why.to_string()).into()),
    };
    let response = handle.unwrap_or_else(rejected);
    api.add_cluster_id(response)
}

/// The response to a request whose credentials do not suffice.
pub(super) fn unauthorized(cause: &str) -> Response {
    rejected(Error::of_request(Code::Unauthorized, cause).into())
}

async fn execute(
    api: &V2Api,
    key: &str,
    parts: &Parts,
    content: &[u8],
) -> Result<Response, Failure> {
    let kind = content_type(&parts.headers);
    let form = Form::read(&parts.method, &parts.uri, &kind, content)
        .map_err(|why| Error::of_request(Code::InvalidForm, why.to_string()))?;
    let parsed = read(key, &parts.method, &form)?;
    let wanted = Access::Key {
        key,
        recursive: parsed.recursive,
    };
    if !may(api, parts, wanted).await {
        return Ok(unauthorized("Insufficient credentials"));
    }
    let (event, held) = match parsed.operation {
        Operation::Write(request) => (api.write(request).await?, None),
        Operation::Get { quorum } => api.get(&parsed.path, parsed.recursive, quorum).await?,
        Operation::Watch { since, stream } => {
            let state = api.member.state.read();
            let watching = state
                .v2
                .watch(&parsed.path, parsed.recursive, stream, since)?;
            drop(state);
            return Ok(watch::handle(api, watching));
        }
    };
    let Some(held) = held else {
        let mut response = event_response(api, &event, parsed.no_value);
        if api.member.audit.is_some() {
            response.extensions_mut().insert(Effect {
                created: (parts.method == Method::POST)
                    .then(|| client_path(&event.node.key).to_owned()),
                is_recursive: parsed.recursive,
            });
        }
        return Ok(response);
    };
    // A few large listings would occupy all workers, and leases would expire meanwhile.
    let index = event.at;
    let encode = move || {
        let mut response = object(StatusCode::OK, &EventText::of(&event, false));
        response.extensions_mut().insert(held);
        response
    };
    let encoded = tokio::task::spawn_blocking(encode).await;
    let mut response = encoded.map_err(|error| Failure::Cluster(error.to_string()))?;
    api.add_index_headers(response.headers_mut(), index);
    Ok(response)
}

/// Builds the response for an event.
fn event_response(api: &V2Api, event: &Event, no_value: bool) -> Response {
    let code = match event.is_created() {
        true => StatusCode::CREATED,
        false => StatusCode::OK,
    };
    let action = event.action();
    let is_silent = no_value
        && matches!(
            action,
            Action::Set | Action::CompareAndSwap | Action::Create | Action::Update
        );
    let mut response = object(code, &EventText::of(event, is_silent));
    api.add_index_headers(response.headers_mut(), event.at);
    response
}

fn rejected(failure: Failure) -> Response {
    let mut error = match failure {
        Failure::Rejected(error) => error,
        Failure::Cluster(why) => {
            tracing::warn!(error = why, "failed to execute v2 API request");
            Error::of_request(Code::RaftInternal, why)
        }
    };
    error.cause = client_path(&error.cause).to_owned();
    let code = StatusCode::from_u16(error.code.status());
    let mut response = object(code.unwrap_or(StatusCode::BAD_REQUEST), &error);
    let headers = response.headers_mut();
    headers.insert("x-etcd-index", error.index.into());
    response
}

/// Parses the request's parameters.
pub(super) fn read(key: &str, method: &Method, form: &Form) -> Result<KeyRequest, Error> {
    let path = path::clean(&format!("{KEYS}{key}"));
    if path.matches('/').count() > SEGMENTS_MAX {
        let why = format!("key has more than {SEGMENTS_MAX} path segments");
        return Err(Error::of_request(Code::InvalidForm, why));
    }
    if key.len() > KEY_BYTES_MAX && [Method::PUT, Method::POST].contains(method) {
        let why = format!("key has more than {KEY_BYTES_MAX} bytes");
        return Err(Error::of_request(Code::InvalidForm, why));
    }
    let index = |name: &str| {
        let why = format!("invalid value for \"{name}\"");
        let read = form.number(name);
        read.map_err(|()| Error::of_request(Code::IndexNotANumber, why))
    };
    let invalid =
        |name: &str| Error::of_request(Code::InvalidField, format!("invalid value for {name}"));
    let flag = |name: &str| {
        let read = form.flag(name);
        read.map_err(|()| invalid(&format!("\"{name}\"")))
    };
    let (prev_index, since) = (index("prevIndex")?, index("waitIndex")?);
    let recursive = flag("recursive")?;
    // Listings are always sorted here.
    flag("sorted")?;
    let (wait, dir) = (flag("wait")?, flag("dir")?);
    let (quorum, stream) = (flag("quorum")?, flag("stream")?);
    if wait && method != Method::GET {
        let why = "\"wait\" can only be used with GET requests";
        return Err(Error::of_request(Code::InvalidField, why));
    }
    let prev_value = form.get("prevValue");
    if prev_value == Some("") {
        let why = "\"prevValue\" cannot be empty";
        return Err(Error::of_request(Code::PrevValueRequired, why));
    }
    let no_value = flag("noValueOnSuccess")?;
    let ttl = match form.get("ttl") {
        None | Some("") => None,
        Some(_) => {
            let why = "invalid value for \"ttl\"";
            let ttl = form.number("ttl");
            Some(ttl.map_err(|()| Error::of_request(Code::TtlNotANumber, why))?)
        }
    };
    let maybe = |name: &str| match form.get(name) {
        None => Ok(None),
        Some(_) => form.flag(name).map(Some).map_err(|()| invalid(name)),
    };
    let prev_exist = maybe("prevExist")?;
    let refresh = maybe("refresh")? == Some(true);
    let value = form.get("value").unwrap_or_default();
    if refresh && !value.is_empty() {
        let why = "A value was provided on a refresh";
        return Err(Error::of_request(Code::RefreshValue, why));
    }
    if refresh && ttl.is_none() {
        return Err(Error::of_request(
            Code::RefreshTtlRequired,
            "No TTL value set",
        ));
    }
    let write = |method| {
        let time = clock::unix_nanos();
        Operation::Write(v2::Request {
            value: value.to_owned(),
            dir,
            prev_value: prev_value.unwrap_or_default().to_owned(),
            prev_index,
            prev_exist,
            expires: ttl.map_or(0, |ttl| expiration(time, ttl)),
            recursive,
            refresh,
            ..v2::Request::new(method, path.clone(), time)
        })
    };
    let operation = match method.as_str() {
        "PUT" => write(v2::Method::Put),
        "POST" => write(v2::Method::Post),
        "DELETE" => write(v2::Method::Delete),
        "GET" if wait && !quorum => Operation::Watch { since, stream },
        "GET" => Operation::Get { quorum },
        _ => Operation::Get { quorum: false },
    };
    Ok(KeyRequest {
        path,
        recursive,
        operation,
        no_value,
    })
}

/// Returns the expiration time for a TTL in seconds. As in Go, an overflow wraps into the past.
fn expiration(time: i64, seconds: u64) -> i64 {
    let api = Duration::from_secs(1).as_nanos() as i64;
    time.wrapping_add((seconds as i64).wrapping_mul(api))
}

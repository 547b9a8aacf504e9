//! Reverse proxying for the `log` and `proxy` subresources: forwards the request and streams the response back.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST, HeaderValue, LOCATION};
use http::request::Parts;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Empty};
use hyper::body::Incoming;

use super::dial::Kubelets;
use super::location::Location;
use super::pass::{self, PassError, Way, stream_response};
use super::{headers, links, redirect, stream, transport_error};
use crate::authn::strip_identity;
use crate::chain::info::Info;
use crate::chain::{body, host};
use crate::fault::{Result, Status};
use crate::serve::{Body, Peer};

/// The maximum bytes read of an error response.
const ERROR_BODY_MAX: usize = 10 * 1024;

/// Streams a container's log from its kubelet.
///
/// # Errors
/// The kubelet is unreachable or rejects the request.
pub(super) async fn log(
    kubelets: &Arc<Kubelets>,
    location: &Location,
    info: &Info,
) -> Result<Response<Body>> {
    let url = format!(
        "{}://{}{}",
        location.scheme(),
        location.authority(),
        location.target()
    );
    let request_error = |error: String| transport_error(format!("Get {url:?}: {error}"));
    let io = kubelets
        .dial(location)
        .await
        .map_err(|error| request_error(error.to_string()))?;
    let mut request = Request::get(location.target())
        .header(HOST, location.authority())
        .body(Empty::<Bytes>::new())
        .map_err(Status::internal)?;
    if let Some(instance) = &kubelets.instance {
        instance.name_in(request.headers_mut());
    }
    let response = dial::http::send(io, request).await;
    let response = response.map_err(|error| request_error(error.to_string()))?;
    let code = response.status().as_u16();
    if !(200..=206).contains(&code) {
        let message = error_message(response.into_body()).await;
        return Err(match code {
            500 => Status::internal(message),
            400 => Status::bad_request(message),
            code => Status::generic(code, "", "", "pods/log", &info.name, &message, 0),
        });
    }
    let mut reply = crate::chain::reply::bytes(200, "text/plain", Bytes::new());
    let (parts, body) = stream_response(response).into_parts();
    reply.extensions_mut().extend(parts.extensions);
    *reply.body_mut() = body;
    Ok(reply)
}

/// Proxies a request to a pod, Service or node.
///
/// # Errors
/// The backend is unreachable.
pub(super) async fn proxy<B>(
    kubelets: &Arc<Kubelets>,
    mut location: Location,
    info: &Info,
    mut parts: Parts,
    body: B,
) -> Result<Response<Body>>
where
    B: http_body::Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    let path = parts.uri.path().to_owned();
    let (prefix, rest) = split(&path, !info.namespace.is_empty());
    location.path = rest.to_owned();
    location.query = parts.uri.query().unwrap_or_default().to_owned();
    if headers::is_upgrade(&parts.headers) {
        return stream::tunnel(kubelets, &location, parts).await;
    }
    if rest.is_empty() && matches!(parts.method, Method::GET | Method::HEAD) {
        // Without the trailing slash, relative links in the page would resolve outside the proxy path.
        let query = parts.uri.query().map(|query| format!("?{query}"));
        return permanent_redirect(&format!("{path}/{}", query.unwrap_or_default()));
    }
    let backend = Way {
        io: kubelets.dial(&location).await.map_err(not_reached)?,
        authority: location.authority(),
        target: location.target(),
    };
    strip_identity(&mut parts.headers);
    let own_host = host(&parts);
    let response = onward(backend, (prefix, rest), parts, body).await;
    let source = location.authority();
    let rewrite = |url: &str| redirect::rewrite(url, prefix, &source, &own_host);
    Ok(links::rewrite_response(response.map_err(not_reached)?, rewrite).await)
}

/// Proxies a request to a backend that is exposed under this server's path `prefix`; `rest` is the path below it.
///
/// # Errors
/// The backend did not respond.
pub(crate) async fn onward<B>(
    backend: Way,
    (prefix, rest): (&str, &str),
    mut parts: Parts,
    body: B,
) -> std::result::Result<Response<Body>, PassError>
where
    B: http_body::Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    let (own_host, source) = (host(&parts), backend.authority.clone());
    headers::strip_hop(&mut parts.headers);
    add_forwarded_headers(&mut parts, prefix, rest, &own_host);
    let response = pass::send(backend, parts, body).await?;
    let (mut parts, body) = stream_response(response).into_parts();
    if let Some(location) = parts.headers.get(LOCATION)
        && let Ok(location) = location.to_str()
    {
        let rewritten = redirect::rewrite(location, prefix, &source, &own_host);
        if let Ok(rewritten) = HeaderValue::from_str(&rewritten) {
            parts.headers.insert(LOCATION, rewritten);
        }
    }
    Ok(Response::from_parts(parts, body))
}

/// Splits a path into the proxy prefix and the backend's path. An object may be named `proxy` too, so segments are
/// counted: `api`, version, (`namespaces`, namespace,) resource, name, `proxy`.
pub(super) fn split(path: &str, is_namespaced: bool) -> (&str, &str) {
    let mut left = if is_namespaced { 7 } else { 5 };
    let mut end = 0;
    for step in path.split_inclusive('/') {
        let name = step.trim_end_matches('/');
        end += step.len();
        if !name.is_empty() {
            left -= 1;
        }
        if left == 0 {
            end -= step.len() - name.len();
            break;
        }
    }
    path.split_at(end)
}

/// Adds the `X-Forwarded-*` headers that describe the original request.
fn add_forwarded_headers(parts: &mut Parts, prefix: &str, rest: &str, own_host: &str) {
    let peer = parts.extensions.get::<Peer>().and_then(|peer| peer.address);
    let before = parts.headers.get("x-forwarded-for");
    let before = before
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    let from = match (before, peer.map(|it: SocketAddr| it.ip().to_string())) {
        ("", Some(ip)) => ip,
        (before, Some(ip)) => format!("{before}, {ip}"),
        (before, None) => before.to_owned(),
    };
    let values = [
        ("x-forwarded-for", from),
        ("x-forwarded-uri", format!("{prefix}{rest}")),
        ("x-forwarded-host", own_host.to_owned()),
        ("x-forwarded-proto", "https".to_owned()),
    ];
    for (name, value) in values {
        if !value.is_empty()
            && let Ok(value) = HeaderValue::from_str(&value)
        {
            parts.headers.insert(name, value);
        }
    }
}

fn not_reached(error: impl std::fmt::Display) -> Status {
    Status::unavailable(format!("error trying to reach service: {error}"))
}

fn permanent_redirect(to: &str) -> Result<Response<Body>> {
    let mut response = Response::new(body::full(Bytes::new()));
    *response.status_mut() = http::StatusCode::MOVED_PERMANENTLY;
    let to = HeaderValue::from_str(to).map_err(Status::internal)?;
    let headers = response.headers_mut();
    headers.insert(LOCATION, to);
    headers.insert(
        CONTENT_TYPE,
        HeaderValue::from_static("text/html; charset=utf-8"),
    );
    Ok(response)
}

/// Reads the message of an error response.
async fn error_message(body: Incoming) -> String {
    let mut body = body;
    let mut text = Vec::new();
    while let Some(Ok(frame)) = body.frame().await {
        if let Some(data) = frame.data_ref() {
            text.extend_from_slice(data);
        }
        if text.len() >= ERROR_BODY_MAX {
            break;
        }
    }
    text.truncate(ERROR_BODY_MAX);
    String::from_utf8_lossy(&text).into_owned()
}

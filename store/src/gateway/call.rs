//! Executes one gateway call: passes the HTTP request body to the gRPC service and encodes the response.

use std::convert::Infallible;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, TE};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use futures::{Stream, StreamExt as _, stream};
use http_body_util::BodyExt as _;
use prost_reflect::MethodDescriptor;
use tokio::time::Instant;
use tonic::{Code, Status};
use tower::Service as _;

use super::requests::Requests;
use super::{error, json};
use crate::rpc::MemoryPermit;
use crate::slow::{Origin, Slow};

/// The size of a gRPC message prefix: compression flag and length.
const HEAD_BYTES: usize = 5;
/// The size of the pieces in which a large response is sent.
const CHUNK_BYTES: usize = 64 << 10;
/// Headers that are metadata of the call.
const METADATA: &str = "grpc-metadata-";

/// Executes a call.
///
/// # Errors
/// The call failed before the response began.
pub(super) async fn execute(
    mut grpc: Router,
    call: &MethodDescriptor,
    request: Request<Body>,
    bytes_max: usize,
) -> Result<Response<Body>, Status> {
    let (mut parts, body) = request.into_parts();
    let deadline = timeout(&parts.headers)?.and_then(|after| Instant::now().checked_add(after));
    let requests = Requests::new(body, bytes_max, parts.extensions.remove());
    let mut sent = Bytes::new();
    let body = if call.is_client_streaming() {
        messages(call.clone(), requests)
    } else {
        let message = match by(deadline, requests.only()).await? {
            Some(value) => json::decode(call.input(), &value)?,
            None => Bytes::new(),
        };
        sent = framed(&message);
        Body::from(sent.clone())
    };
    let mut inner = Request::post(format!(
        "/{}/{}",
        call.parent_service().full_name(),
        call.name()
    ));
    if let Some(headers) = inner.headers_mut() {
        metadata(&parts.headers, headers);
    }
    if let Some(origin) = parts.extensions.get::<Origin>() {
        inner = inner.extension(*origin);
    }
    let inner = inner
        .body(body)
        .map_err(|why| Status::internal(why.to_string()))?;
    let origin = parts
        .extensions
        .get::<Origin>()
        .filter(|_| !call.is_server_streaming());
    let slow = origin.map(|origin| Slow::new(inner.uri().clone(), *origin));
    let slow = slow.inspect(move |slow| slow.head.received(&sent));
    let reply = async {
        let replied = grpc.call(inner).await;
        let replied = replied.unwrap_or_else(|never: Infallible| match never {});
        match call.is_server_streaming() {
            true => stream_of(call, replied, deadline).await,
            false => single(call, replied, slow).await,
        }
    };
    by(deadline, reply).await
}

/// Applies the caller's deadline to a future.
async fn by<T>(
    deadline: Option<Instant>,
    outcome: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let Some(deadline) = deadline else {
        return outcome.await;
    };
    let outcome = tokio::time::timeout_at(deadline, outcome).await;
    outcome.unwrap_or_else(|_| Err(Status::deadline_exceeded("context deadline exceeded")))
}

/// Converts streamed JSON requests to gRPC frames. Invalid JSON ends the stream.
fn messages(call: MethodDescriptor, requests: Requests) -> Body {
    let frames = stream::unfold(Some(requests), move |requests| {
        let call = call.clone();
        async move {
            let mut requests = requests?;
            let value = requests.next().await.ok()??;
            let message = json::decode(call.input(), &value).ok()?;
            Some((Ok::<_, Infallible>(framed(&message)), Some(requests)))
        }
    });
    Body::from_stream(frames.fuse())
}

fn framed(message: &[u8]) -> Bytes {
    let mut frame = BytesMut::with_capacity(HEAD_BYTES + message.len());
    frame.put_u8(0);
    // The request size limit is far below `u32::MAX`.
    frame.put_u32(u32::try_from(message.len()).unwrap_or(u32::MAX));
    frame.put_slice(message);
    frame.freeze()
}

/// Converts HTTP headers to gRPC metadata.
fn metadata(from: &HeaderMap, to: &mut HeaderMap) {
    for (name, value) in from {
        // Callers may not set gRPC's reserved headers.
        if let Some(name) = name.as_str().strip_prefix(METADATA)
            && !name.starts_with("grpc-")
            && let Ok(name) = HeaderName::try_from(name)
        {
            to.append(name, value.clone());
        }
    }
    if let Some(value) = from.get(AUTHORIZATION) {
        to.insert(AUTHORIZATION, value.clone());
    }
    // Marks the call as the gateway's, so that the connection's certificate does not authenticate it.
    let accept = from.get("accept").cloned();
    let accept = accept.unwrap_or(HeaderValue::from_static("*/*"));
    to.insert("grpcgateway-accept", accept);
    to.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    to.insert(TE, HeaderValue::from_static("trailers"));
}

/// `Grpc-Timeout`: a number and a unit.
fn timeout(headers: &HeaderMap) -> Result<Option<Duration>, Status> {
    let Some(value) = headers.get("grpc-timeout") else {
        return Ok(None);
    };
    let text = String::from_utf8_lossy(value.as_bytes());
    let invalid = || Status::invalid_argument(format!("invalid grpc-timeout: {text}"));
    let (number, unit) = text
        .split_at_checked(text.len().saturating_sub(1))
        .ok_or_else(invalid)?;
    let number: u64 = number.parse().map_err(|_| invalid())?;
    let duration = match unit {
        "n" => Duration::from_nanos(number),
        "u" => Duration::from_micros(number),
        "m" => Duration::from_millis(number),
        "S" => Duration::from_secs(number),
        "M" => Duration::from_secs(number.saturating_mul(60)),
        "H" => Duration::from_secs(number.saturating_mul(3600)),
        _ => return Err(invalid()),
    };
    Ok(Some(duration))
}

/// Builds the response of a unary call.
async fn single(
    call: &MethodDescriptor,
    mut replied: Response<Body>,
    mut slow: Option<Slow>,
) -> Result<Response<Body>, Status> {
    failed(replied.headers())?;
    let held = replied.extensions_mut().remove::<MemoryPermit>();
    let collected = replied.into_body().collect().await;
    let collected = collected.map_err(|why| Status::unknown(why.to_string()))?;
    if let Some(trailers) = collected.trailers() {
        failed(trailers)?;
    }
    let mut message = collected.to_bytes();
    if let Some(slow) = &mut slow {
        slow.sent = message.len();
    }
    message.advance(HEAD_BYTES.min(message.len()));
    let Some(held) = held else {
        return Ok(ok(json::encode(call.output(), message)?.into()));
    };
    // The text is several times as large, so it is made as the client reads it.
    let chunks = stream::unfold(json::pieces(call.output(), message), async |mut pieces| {
        // A fast client would hold up the other requests of this thread.
        tokio::task::yield_now().await;
        let mut chunk = String::new();
        for piece in pieces.by_ref() {
            match piece {
                Ok(piece) => chunk.push_str(&piece),
                Err(status) => return Some((Err(status), pieces)),
            }
            if chunk.len() >= CHUNK_BYTES {
                break;
            }
        }
        (!chunk.is_empty()).then_some((Ok(chunk), pieces))
    });
    let mut response = ok(Body::from_stream(chunks));
    response.extensions_mut().insert(held);
    Ok(response)
}

fn ok(body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(
        "grpc-metadata-content-type",
        HeaderValue::from_static("application/grpc"),
    );
    response
}

/// Returns the gRPC error in headers or trailers, if any.
fn failed(headers: &HeaderMap) -> Result<(), Status> {
    match Status::from_header_map(headers) {
        Some(status) if status.code() != Code::Ok => Err(status),
        _ => Ok(()),
    }
}

/// Builds a streaming response, one message per line. The first determines the HTTP status.
async fn stream_of(
    call: &MethodDescriptor,
    replied: Response<Body>,
    deadline: Option<Instant>,
) -> Result<Response<Body>, Status> {
    if let Err(status) = failed(replied.headers()) {
        return Ok(broken(&status));
    }
    let mut lines = Box::pin(lines(call.clone(), replied.into_body(), deadline).fuse());
    let first = match lines.next().await {
        Some(Err(status)) => return Ok(broken(&status)),
        // Go's gateway has no header for a stream without messages.
        None => return Ok(Response::new(Body::empty())),
        Some(Ok(line)) => stream::iter([Ok::<_, Infallible>(line)]),
    };
    let rest = lines.map(|line| Ok(line.unwrap_or_else(|status| error_line(&status))));
    Ok(ok(Body::from_stream(first.chain(rest))))
}

fn broken(status: &Status) -> Response<Body> {
    let mut response = Response::new(Body::from(error_line(status)));
    *response.status_mut() = error::http_code(status.code());
    let json = HeaderValue::from_static("application/json");
    response.headers_mut().insert(CONTENT_TYPE, json);
    response
}

fn error_line(status: &Status) -> Bytes {
    format!("{{\"error\":{}}}", error::object(status)).into()
}

/// Converts response messages to lines; an error is the last line.
fn lines(
    call: MethodDescriptor,
    body: Body,
    deadline: Option<Instant>,
) -> impl Stream<Item = Result<Bytes, Status>> {
    let state = Some((body, BytesMut::new()));
    stream::unfold(state, move |state| {
        let call = call.clone();
        async move {
            let (mut body, mut held) = state?;
            loop {
                if let Some(message) = take(&mut held) {
                    let line = json::encode(call.output(), message);
                    let line = line.map(|text| format!("{{\"result\":{text}}}\n").into());
                    return Some((line, Some((body, held))));
                }
                let frame = match by(deadline, async { Ok(body.frame().await) }).await {
                    Ok(Some(Ok(frame))) => frame,
                    Ok(Some(Err(why))) => {
                        return Some((Err(Status::unknown(why.to_string())), None));
                    }
                    Ok(None) => return None,
                    Err(status) => return Some((Err(status), None)),
                };
                match frame.into_data() {
                    Ok(data) => held.extend_from_slice(&data),
                    Err(frame) => {
                        let trailers = frame.into_trailers().unwrap_or_default();
                        return failed(&trailers).err().map(|status| (Err(status), None));
                    }
                }
            }
        }
    })
}

/// Consumes the next complete message.
fn take(held: &mut BytesMut) -> Option<Bytes> {
    let length = held.get(1..HEAD_BYTES)?;
    let length = u32::from_be_bytes(length.try_into().ok()?);
    let end = HEAD_BYTES + usize::try_from(length).ok()?;
    if held.len() < end {
        return None;
    }
    let mut message = held.split_to(end).freeze();
    message.advance(HEAD_BYTES);
    Some(message)
}

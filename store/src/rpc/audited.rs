//! Writes the calls of a gRPC service to the [audit log](crate::audit).

use std::convert::Infallible;
use std::io::Read as _;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{Bytes, BytesMut};
use flate2::read::GzDecoder;
use futures::future::Either;
use http::request::Parts;
use http::{Extensions, HeaderMap, Request, Response};
use http_body_util::{BodyExt as _, Full, Limited};
use prost::Message as _;
use proto::etcdserverpb as pb;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::server::NamedService;
use tower::{BoxError, Service};

use super::credentials::Credentials;
use super::{CommonName, Member};
use crate::audit::request::{Decoded, PlainPut};
use crate::audit::{Line, Log};
use crate::metrics::Code;
use crate::slow::Origin;

/// The compression flag and the length in front of a gRPC message.
const PREFIX_BYTES: usize = 5;
/// The start of a response that holds its header.
const HEAD_BYTES: usize = 64;
/// The most frequent write. Its handler calls [`begin_put`], which saves buffering and decoding it twice.
const PUT: &str = "/etcdserverpb.KV/Put";

#[derive(Clone)]
pub(super) struct Audited<S>(pub(super) S, pub(super) Arc<Member>);

impl<S: NamedService> NamedService for Audited<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for Audited<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S: Clone + Send + 'static,
    S::Future: Send,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<S::Future, BoxFuture<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let path = request.uri().path();
        let is_audited = |log: &Arc<Log>| path != PUT && log.methods.find(path).is_some();
        if !self.1.audit.as_ref().is_some_and(is_audited) {
            return Either::Left(self.0.call(request));
        }
        let Self(mut service, member) = self.clone();
        let (head, body) = request.into_parts();
        let mut body = Limited::new(body, PREFIX_BYTES + member.limits.message_bytes_max());
        Either::Right(Box::pin(async move {
            let received = receive(&mut body).await;
            let mut audited = begin(&member, &head, received.as_ref().ok());
            if let Some((line, _)) = &mut audited {
                add_user(
                    line,
                    &member,
                    &member.presented(&head.headers, &head.extensions),
                )
                .await;
            }
            let called = match received {
                Ok(frame) => service.call(Request::from_parts(head, Body::new(Full::new(frame)))),
                Err(error) => return Ok(end(audited, Status::from_error(error).into_http())),
            };
            let response = called.await?;
            Ok(end(audited, response))
        }))
    }
}

/// What a method's response adds to its line.
#[derive(Clone, Copy, PartialEq)]
enum Answer {
    Header,
    Txn,
    Grant,
    Stream,
}

/// The whole body, which mostly is one frame.
async fn receive(body: &mut Limited<Body>) -> Result<Bytes, BoxError> {
    let mut whole = Bytes::new();
    while let Some(frame) = body.frame().await {
        let data = frame?.into_data().unwrap_or_default();
        if whole.is_empty() {
            whole = data;
        } else if !data.is_empty() {
            let mut joined = BytesMut::from(whole);
            joined.extend_from_slice(&data);
            whole = joined.freeze();
        }
    }
    Ok(whole)
}

/// Begins the line of a call, unless it only reads.
fn begin(member: &Member, head: &Parts, frame: Option<&Bytes>) -> Option<(Line, Answer)> {
    let log = member.audit.as_ref()?;
    let method = log.methods.find(head.uri.path())?;
    let content = frame.map(|frame| message(frame, member.limits.message_bytes_max()));
    let request = content.and_then(|content| Decoded::of(method, content));
    if request.as_ref().is_some_and(Decoded::only_reads) {
        return None;
    }
    let mut line = new_line(log, &head.extensions, method.name());
    if let Some(request) = request {
        line.add("request", request);
    }
    let answer = match method.name() {
        "Txn" => Answer::Txn,
        "LeaseGrant" => Answer::Grant,
        _ if method.is_server_streaming() => Answer::Stream,
        _ => Answer::Header,
    };
    Some((line, answer))
}

/// Begins the line of a put.
pub(super) fn begin_put(log: &Arc<Log>, request: &tonic::Request<pb::PutRequest>) -> Line {
    let (mut line, put) = (
        new_line(log, request.extensions(), "Put"),
        request.get_ref(),
    );
    match PlainPut::of(put) {
        Some(plain) => line.add("request", plain),
        None => {
            let message = pb::PutRequest {
                value: Bytes::new(),
                ..put.clone()
            }
            .encode_to_vec();
            line.add(
                "request",
                log.methods
                    .find(PUT)
                    .and_then(|it| Decoded::of(it, message.into())),
            );
        }
    }
    line
}

/// Completes the line of a put.
pub(super) fn end_put(mut line: Line, outcome: &Result<pb::PutResponse, Status>) {
    line.result = Code::of(outcome).name();
    match outcome {
        Ok(response) => line.add("revision", response.header.map(|it| it.revision)),
        Err(status) => line.add("error", status.message()),
    }
}

/// It must come before the call, which may end the token's life.
pub(super) async fn add_user(line: &mut Line, member: &Member, by: &Credentials) {
    let user = member.caller(by).await.unwrap_or_default().user;
    if !user.is_empty() {
        line.add("user", user);
    }
}

fn new_line(log: &Arc<Log>, extensions: &Extensions, method: &str) -> Line {
    let client = extensions.get::<Origin>().and_then(|it| it.remote);
    let mut line = Line::new(log.clone(), client, method);
    if let Some(CommonName(name)) = extensions.get() {
        line.add("certificate", &**name);
    }
    line
}

/// Completes the line while the response is sent.
fn end(audited: Option<(Line, Answer)>, response: Response<Body>) -> Response<Body> {
    let Some((mut line, answer)) = audited else {
        return response;
    };
    if add_status(&mut line, response.headers()) {
        return response;
    }
    // Only a stream can fail after this.
    let mut is_unread = answer != Answer::Stream;
    if is_unread {
        line.result = "OK";
    }
    response.map(|body| {
        Body::new(body.map_frame(move |frame| {
            if let Some(data) = frame.data_ref().filter(|_| std::mem::take(&mut is_unread)) {
                add_outcome(&mut line, &message(data, HEAD_BYTES), answer);
            } else if let Some(trailers) = frame.trailers_ref().filter(|_| answer == Answer::Stream)
            {
                add_status(&mut line, trailers);
            }
            frame
        }))
    })
}

/// As much of the first message as a frame has, up to `limit` bytes.
fn message(frame: &Bytes, limit: usize) -> Bytes {
    let Some(([flag, length @ ..], rest)) = frame.split_first_chunk::<PREFIX_BYTES>() else {
        return Bytes::new();
    };
    let rest = &rest[..rest.len().min(u32::from_be_bytes(*length) as usize)];
    if *flag == 0 {
        return frame.slice_ref(&rest[..rest.len().min(limit)]);
    }
    let mut plain = Vec::new();
    // A message that is cut off ends with an error, after the bytes that could be decoded.
    let _ = GzDecoder::new(rest)
        .take(limit as u64)
        .read_to_end(&mut plain);
    plain.into()
}

/// Returns false if the headers have no status.
fn add_status(line: &mut Line, headers: &HeaderMap) -> bool {
    let Some(code) = headers.get(Status::GRPC_STATUS) else {
        return false;
    };
    line.result = Code::parse(code.as_bytes()).name();
    if headers.contains_key(Status::GRPC_MESSAGE)
        && let Some(status) = Status::from_header_map(headers)
    {
        line.add("error", status.message());
    }
    true
}

/// Every response begins with its header. The second field, if it is not zero, is a transaction's `succeeded` or a grant's ID.
fn add_outcome(line: &mut Line, response: &[u8], answer: Answer) {
    let Some(mut rest) = response.strip_prefix(&[0x0a]) else {
        return;
    };
    let Ok(header) = pb::ResponseHeader::decode_length_delimited(&mut rest) else {
        return;
    };
    // Changes of the membership report none.
    if header.revision > 0 {
        line.add("revision", header.revision);
    }
    let second = rest.strip_prefix(&[0x10]);
    let second = second.and_then(|mut rest| prost::encoding::decode_varint(&mut rest).ok());
    match (answer, second) {
        (Answer::Txn, succeeded) => line.add("succeeded", succeeded.is_some()),
        (Answer::Grant, Some(id)) => line.add("lease", format_args!("{id:x}")),
        _ => {}
    }
}

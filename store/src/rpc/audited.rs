//! Writes the calls of a gRPC service to the [audit log](crate::audit).

use std::convert::Infallible;
use std::io::Read as _;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use flate2::read::GzDecoder;
use futures::future::Either;
use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt as _, Full, Limited};
use prost::Message as _;
use prost_reflect::{DynamicMessage, MethodDescriptor};
use proto::etcdserverpb as pb;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::server::NamedService;
use tower::Service;

use super::{CommonName, Member};
use crate::audit::request::{Shown, only_reads};
use crate::audit::{Line, Log};
use crate::metrics::Code;
use crate::slow::Origin;

/// The compression flag and the length in front of a gRPC message.
const PREFIX_BYTES: usize = 5;
/// The start of a response that holds its header.
const HEAD_BYTES: usize = 64;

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
        let audit = self.1.audit.as_ref();
        let found = audit.and_then(|log| Some((log, log.methods.find(request.uri().path())?)));
        let Some((log, method)) = found else {
            return Either::Left(self.0.call(request));
        };
        let (log, method, service) = (log.clone(), method.clone(), self.clone());
        Either::Right(Box::pin(service.audit(log, method, request)))
    }
}

impl<S> Audited<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
{
    async fn audit(
        self,
        log: Arc<Log>,
        method: MethodDescriptor,
        request: Request<Body>,
    ) -> Result<Response<Body>, Infallible> {
        let Self(mut service, member) = self;
        let (head, body) = request.into_parts();
        let limit = member.limits.message_bytes_max();
        let received = Limited::new(body, PREFIX_BYTES + limit).collect().await;
        let received = received.map(|body| body.to_bytes());
        let content = received.as_ref().ok().map(|frame| message(frame, limit));
        let decoded = content.and_then(|it| DynamicMessage::decode(method.input(), it).ok());
        let mut line = None;
        if !decoded.as_ref().is_some_and(only_reads) {
            let client = head.extensions.get::<Origin>().and_then(|it| it.remote);
            let line = line.insert(Line::new(log, client, method.name()));
            if let Some(CommonName(name)) = head.extensions.get() {
                line.add("certificate", &**name);
            }
            if let Some(decoded) = decoded {
                line.add("request", Shown(&decoded));
            }
            // Before the call, which may end the token's life.
            let by = member.presented(&head.headers, &head.extensions);
            if let Some(caller) = member
                .caller(&by)
                .await
                .ok()
                .filter(|it| !it.user.is_empty())
            {
                line.add("user", caller.user);
            }
        }
        let response = match received {
            Ok(frame) => {
                let body = Body::new(Full::new(frame));
                service.call(Request::from_parts(head, body)).await?
            }
            Err(error) => Status::from_error(error).into_http(),
        };
        let Some(mut line) = line else {
            return Ok(response);
        };
        if add_status(&mut line, response.headers()) {
            return Ok(response);
        }
        // Only a snapshot can fail after this.
        if !method.is_server_streaming() {
            line.result = "OK";
        }
        let mut unread = (!method.is_server_streaming()).then_some(method);
        Ok(response.map(|body| {
            Body::new(body.map_frame(move |frame| {
                if let Some((data, method)) = frame.data_ref().zip(unread.take()) {
                    add_outcome(&mut line, &message(data, HEAD_BYTES), method.name());
                } else if let Some(trailers) = frame.trailers_ref() {
                    add_status(&mut line, trailers);
                }
                frame
            }))
        }))
    }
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
fn add_outcome(line: &mut Line, response: &[u8], method: &str) {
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
    match (method, second) {
        ("Txn", succeeded) => line.add("succeeded", succeeded.is_some()),
        ("LeaseGrant", Some(id)) => line.add("lease", format_args!("{id:x}")),
        _ => {}
    }
}

//! Single gRPC calls on one connection, without retries.

use std::sync::Arc;

use dial::Connection;
use futures::FutureExt as _;
use http::uri::PathAndQuery;
use http_body_util::{BodyExt as _, Full};
use prost::Message;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{ConnectError, Request, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::util::MapRequest;

use super::{Client, Method};

/// Requests that may wait on a bidirectional stream.
const REQUESTS_MAX: usize = 8;

/// A connection, with the metadata and limits of one call.
pub(super) struct Transport {
    grpc: Grpc<MapRequest<Channel, Prepare>>,
    token: Option<AsciiMetadataValue>,
    send_max: usize,
    /// Passed to the server as the call's timeout.
    pub(super) deadline: Option<Instant>,
    /// Whether a member without a leader shall reject the call, or end the stream.
    pub(super) requires_leader: bool,
}

impl Transport {
    pub(super) fn new(client: &Client, connection: &Connection) -> Self {
        let grpc = Grpc::new(MapRequest::new(
            connection.channel.clone(),
            in_one_frame as Prepare,
        ));
        Self {
            grpc: grpc.max_decoding_message_size(client.globals.receive_max),
            token: client.token.clone(),
            send_max: client.globals.send_max,
            deadline: None,
            requires_leader: false,
        }
    }

    pub(super) async fn unary<Q, R>(mut self, method: &Method<Q, R>, body: Q) -> Result<R, Status>
    where
        Q: Message + 'static,
        R: Message + Default + 'static,
    {
        self.check_size(&body)?;
        let (mut request, path) = self.prepare(method.path, body).await?;
        request.extensions_mut().insert(IsUnary);
        let reply = self.grpc.unary(request, path, ProstCodec::default());
        Ok(reply.await?.into_inner())
    }

    pub(super) async fn server_stream<Q, R>(
        mut self,
        method: &Method<Q, R>,
        body: Q,
    ) -> Result<Streaming<R>, Status>
    where
        Q: Message + 'static,
        R: Message + Default + 'static,
    {
        self.check_size(&body)?;
        let (request, path) = self.prepare(method.path, body).await?;
        let codec = ProstCodec::default();
        let replies = self.grpc.server_streaming(request, path, codec);
        Ok(replies.await?.into_inner())
    }

    /// Opens a stream in both directions. `first` goes out with it, because etcd sends no headers before its first
    /// response.
    pub(super) async fn bidi<Q, R>(
        mut self,
        method: &Method<Q, R>,
        first: Q,
    ) -> Result<Bidi<Q, R>, Status>
    where
        Q: Message + 'static,
        R: Message + Default + 'static,
    {
        self.requires_leader = true;
        let (requests, later) = mpsc::channel(REQUESTS_MAX);
        let body = tokio_stream::once(first).chain(ReceiverStream::new(later));
        let (request, path) = self.prepare(method.path, body).await?;
        let responses = self.grpc.streaming(request, path, ProstCodec::default());
        Ok(Bidi {
            requests,
            responses: responses.await?.into_inner(),
        })
    }

    async fn prepare<T>(
        &mut self,
        path: &'static str,
        body: T,
    ) -> Result<(Request<T>, PathAndQuery), Status> {
        if let Err(why) = self.grpc.ready().await {
            let mut unsent = Status::unavailable("connection lost");
            unsent.set_source(Arc::new(ConnectError(why.into())));
            return Err(unsent);
        }
        let mut request = Request::new(body);
        let metadata = request.metadata_mut();
        let version = AsciiMetadataValue::from_static(crate::API_VERSION);
        metadata.insert("client-api-version", version);
        if let Some(token) = &self.token {
            metadata.insert("token", token.clone());
        }
        if self.requires_leader {
            metadata.insert("hasleader", AsciiMetadataValue::from_static("true"));
        }
        if let Some(deadline) = self.deadline {
            request.set_timeout(deadline.saturating_duration_since(Instant::now()));
        }
        Ok((request, PathAndQuery::from_static(path)))
    }

    fn check_size(&self, request: &impl Message) -> Result<(), Status> {
        let (size, max) = (request.encoded_len(), self.send_max);
        if size > max {
            return Err(Status::resource_exhausted(format!(
                "trying to send message larger than max ({size} vs. {max})"
            )));
        }
        Ok(())
    }
}

type Prepare = fn(http::Request<Body>) -> http::Request<Body>;

#[derive(Clone)]
struct IsUnary;

/// Ends a unary request with its message, not in a frame of its own. The frames of concurrent requests would interleave
/// otherwise, and the server would begin them out of order.
fn in_one_frame(request: http::Request<Body>) -> http::Request<Body> {
    if request.extensions().get::<IsUnary>().is_none() {
        return request;
    }
    request.map(|body| {
        let whole = body.collect().now_or_never().and_then(Result::ok);
        let whole = whole.expect("one message is encoded at once, into memory");
        Body::new(Full::new(whole.to_bytes()))
    })
}

/// An open bidirectional stream, which ends when its member has no leader.
pub(super) struct Bidi<Q, R> {
    requests: mpsc::Sender<Q>,
    responses: Streaming<R>,
}

impl<Q, R> Bidi<Q, R> {
    /// Queues a request. It is dropped if the stream is broken or stalled, which [`Bidi::receive`] shows.
    pub(super) fn send(&self, request: Q) {
        let _ = self.requests.try_send(request);
    }

    /// The next response. Cancel safe.
    pub(super) async fn receive(&mut self) -> Result<R, Status> {
        let closed = || Status::unavailable("the server closed the stream");
        self.responses.message().await?.ok_or_else(closed)
    }
}

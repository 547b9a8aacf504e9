//! Incremental encoding of large Range responses while they are sent.
//!
//! tonic encodes a whole message before sending its first byte. For a range over the entire store that doubles the
//! memory and delays the client. So the handler returns an empty message with a [`Long`] attached, and
//! [`LongResponses`] substitutes it:
//!
//! ```text
//! | prefix, header | pairs | pairs | ... | more, count | trailers
//! ```
//!
//! Concatenated parts of a protobuf message decode as one message ("Last One Wins"; repeated fields are appended).

use std::convert::Infallible;
use std::iter;
use std::task::{Context, Poll};

use bytes::{BufMut as _, Bytes};
use futures::future::{MapOk, TryFutureExt as _};
use futures::stream;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::Message as _;
use proto::etcdserverpb::RangeResponse;
use tonic::body::Body;
use tonic::server::NamedService;
use tower::Service;

/// The approximate number of bytes encoded at once.
const PIECE_BYTES: usize = 256 * 1024;

/// A large Range response, attached as an extension of the HTTP response.
#[derive(Clone, Debug)]
pub(super) struct Long {
    response: RangeResponse,
    /// Bytes of the message.
    len: u32,
}

impl Long {
    /// Returns the response unchanged if it exceeds gRPC's message size, for tonic to reject.
    pub(super) fn new(response: RangeResponse) -> Result<Self, RangeResponse> {
        match u32::try_from(response.encoded_len()) {
            Ok(len) => Ok(Self { response, len }),
            Err(_) => Err(response),
        }
    }

    /// Returns a body with this one uncompressed message.
    fn into_body(self) -> Body {
        let RangeResponse {
            header,
            kvs,
            more,
            count,
        } = self.response;
        let first = RangeResponse {
            header,
            ..RangeResponse::default()
        };
        let mut start = vec![0];
        start.put_u32(self.len);
        start.extend(first.encode_to_vec());
        let last = RangeResponse {
            more,
            count,
            ..RangeResponse::default()
        };
        let mut kvs = kvs.into_iter();
        let pieces = iter::from_fn(move || {
            let mut piece = RangeResponse::default();
            let mut bytes = 0;
            while bytes < PIECE_BYTES
                && let Some(kv) = kvs.next()
            {
                bytes += kv.key.len() + kv.value.len();
                piece.kvs.push(kv);
            }
            (!piece.kvs.is_empty()).then(|| piece.encode_to_vec())
        });
        let data = iter::once(start)
            .chain(pieces)
            .chain(iter::once_with(move || last.encode_to_vec()))
            .map(|piece| Frame::data(Bytes::from(piece)));
        let mut trailers = HeaderMap::new();
        trailers.insert("grpc-status", HeaderValue::from_static("0"));
        let frames = data.chain(iter::once(Frame::trailers(trailers)));
        Body::new(StreamBody::new(stream::iter(
            frames.map(Ok::<_, Infallible>),
        )))
    }
}

/// Wraps a tonic service whose responses may be [`Long`].
#[derive(Clone, Debug)]
pub(super) struct LongResponses<S>(pub(super) S);

impl<S: NamedService> NamedService for LongResponses<S> {
    const NAME: &'static str = S::NAME;
}

impl<S, B> Service<Request<B>> for LongResponses<S>
where
    S: Service<Request<B>, Response = Response<Body>>,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = MapOk<S::Future, fn(Response<Body>) -> Response<Body>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        self.0.call(request).map_ok(unpacked)
    }
}

fn unpacked(mut response: Response<Body>) -> Response<Body> {
    match response.extensions_mut().remove::<Long>() {
        Some(long) => response.map(|_| long.into_body()),
        None => response,
    }
}

#[cfg(test)]
mod tests;

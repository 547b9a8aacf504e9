//! Incremental encoding of large KV responses while they are sent.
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
use prost::Message;
use prost::encoding::{self, WireType};
use proto::etcdserverpb::response_op::Response as Op;
use proto::etcdserverpb::{DeleteRangeResponse, RangeResponse, TxnResponse};
use proto::mvccpb::KeyValue;
use tonic::body::Body;
use tonic::server::NamedService;
use tower::Service;

use super::memory_budget::MemoryPermit;

/// The approximate number of bytes encoded at once.
const PIECE_BYTES: usize = 256 * 1024;

/// The numbers of the fields that are encoded here.
const RANGE_KVS: u32 = 2;
const DELETE_PREV_KVS: u32 = 3;
const TXN_RESPONSES: u32 = 3;
const OP_RANGE: u32 = 1;
const OP_DELETE: u32 = 3;
const OP_TXN: u32 = 4;

/// Builds a response that keeps its share of the memory budget, if it has one, until it is sent.
pub(super) fn respond<T: Split>(
    message: T,
    held: Option<MemoryPermit>,
    is_compressed: bool,
) -> tonic::Response<T> {
    let Some(held) = held else {
        return tonic::Response::new(message);
    };
    // tonic needs the whole message to compress it.
    let long = if is_compressed {
        Err(message)
    } else {
        Long::new(message)
    };
    let mut response = tonic::Response::new(T::default());
    match long {
        Ok(long) => drop(response.extensions_mut().insert(long)),
        Err(message) => *response.get_mut() = message,
    }
    response.extensions_mut().insert(held);
    response
}

/// A part of a message.
#[derive(Clone, Debug)]
pub(super) enum Part {
    Encoded(Vec<u8>),
    /// A repeated field of this number, not yet encoded.
    Pairs(u32, std::vec::IntoIter<KeyValue>),
}

impl Iterator for Part {
    type Item = Vec<u8>;

    /// Encodes the next piece.
    fn next(&mut self) -> Option<Vec<u8>> {
        let piece = match self {
            Self::Encoded(bytes) => std::mem::take(bytes),
            Self::Pairs(number, kvs) => {
                let mut bytes = 0;
                let mut count = 0;
                while bytes < PIECE_BYTES
                    && let Some(kv) = kvs.as_slice().get(count)
                {
                    bytes += encoding::message::encoded_len(*number, kv);
                    count += 1;
                }
                let mut piece = Vec::with_capacity(bytes);
                for kv in kvs.take(count) {
                    encoding::message::encode(*number, &kv, &mut piece);
                }
                piece
            }
        };
        (!piece.is_empty()).then_some(piece)
    }
}

/// A message that can hold many pairs.
pub(super) trait Split: Message + Default {
    /// Appends the parts whose encodings together are the message's.
    fn split(self, parts: &mut Vec<Part>);
}

impl Split for RangeResponse {
    fn split(mut self, parts: &mut Vec<Part>) {
        let first = Self {
            header: self.header.take(),
            ..Self::default()
        };
        parts.push(Part::Encoded(first.encode_to_vec()));
        parts.push(Part::Pairs(
            RANGE_KVS,
            std::mem::take(&mut self.kvs).into_iter(),
        ));
        parts.push(Part::Encoded(self.encode_to_vec()));
    }
}

impl Split for DeleteRangeResponse {
    fn split(mut self, parts: &mut Vec<Part>) {
        let kvs = std::mem::take(&mut self.prev_kvs);
        parts.push(Part::Encoded(self.encode_to_vec()));
        parts.push(Part::Pairs(DELETE_PREV_KVS, kvs.into_iter()));
    }
}

impl Split for TxnResponse {
    fn split(mut self, parts: &mut Vec<Part>) {
        let ops = std::mem::take(&mut self.responses);
        parts.push(Part::Encoded(self.encode_to_vec()));
        for op in ops {
            parts.push(field_start(TXN_RESPONSES, &op));
            match op.response {
                Some(Op::ResponseRange(range)) => split_field(OP_RANGE, range, parts),
                Some(Op::ResponseDeleteRange(delete)) => split_field(OP_DELETE, delete, parts),
                Some(Op::ResponseTxn(txn)) => split_field(OP_TXN, txn, parts),
                Some(Op::ResponsePut(_)) | None => parts.push(Part::Encoded(op.encode_to_vec())),
            }
        }
    }
}

fn split_field(number: u32, message: impl Split, parts: &mut Vec<Part>) {
    parts.push(field_start(number, &message));
    message.split(parts);
}

/// The tag and length of a field that holds this message.
fn field_start(number: u32, message: &impl Message) -> Part {
    let mut start = Vec::new();
    encoding::encode_key(number, WireType::LengthDelimited, &mut start);
    encoding::encode_varint(message.encoded_len() as u64, &mut start);
    Part::Encoded(start)
}

/// A large response with its gRPC prefix, attached as an extension of the HTTP response.
#[derive(Clone, Debug)]
struct Long(Vec<Part>);

impl Long {
    /// Returns the response unchanged if it exceeds gRPC's message size, for tonic to reject.
    fn new<T: Split>(response: T) -> Result<Self, T> {
        let Ok(len) = u32::try_from(response.encoded_len()) else {
            return Err(response);
        };
        let mut prefix = vec![0];
        prefix.put_u32(len);
        let mut parts = vec![Part::Encoded(prefix)];
        response.split(&mut parts);
        Ok(Self(parts))
    }

    /// Returns a body with this one uncompressed message.
    fn into_body(self) -> Body {
        let mut pieces = self.0.into_iter().flatten().peekable();
        // Clients close a connection that brings thousands of tiny frames.
        let data = iter::from_fn(move || {
            let mut frame = pieces.next()?;
            while let Some(next) = pieces.next_if(|next| frame.len() + next.len() < PIECE_BYTES) {
                frame.extend(next);
            }
            Some(Frame::data(Bytes::from(frame)))
        });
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

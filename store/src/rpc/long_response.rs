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
//!
//! The prefix of a compressed message has its compressed length. So that one is compressed before it is sent, piece by
//! piece, while the pairs are freed.

use std::io::{self, Write as _};
use std::iter;
use std::task::{Context, Poll};

use bytes::{BufMut as _, Bytes};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::future::{MapOk, TryFutureExt as _};
use futures::{Stream, stream};
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::Message;
use prost::encoding::{self, WireType};
use proto::etcdserverpb::response_op::Response as Op;
use proto::etcdserverpb::{DeleteRangeResponse, RangeResponse, TxnResponse};
use proto::mvccpb::KeyValue;
use tonic::Status;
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
pub(super) fn respond<T: Split>(message: T, held: Option<MemoryPermit>) -> tonic::Response<T> {
    let Some(held) = held else {
        return tonic::Response::new(message);
    };
    let mut response = tonic::Response::new(T::default());
    match Long::new(message) {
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

/// A large response, attached as an extension of the HTTP response.
#[derive(Clone, Debug)]
struct Long {
    is_compressed: bool,
    len: u32,
    parts: Vec<Part>,
}

impl Long {
    /// Returns the response unchanged if it exceeds gRPC's message size, for tonic to reject.
    fn new<T: Split>(response: T) -> Result<Self, T> {
        let Ok(len) = u32::try_from(response.encoded_len()) else {
            return Err(response);
        };
        let mut parts = Vec::new();
        response.split(&mut parts);
        Ok(Self {
            is_compressed: false,
            len,
            parts,
        })
    }

    /// Compresses it with gzip, which takes seconds for a large one.
    fn compress(self) -> io::Result<Self> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let mut pieces = Vec::new();
        for piece in self.parts.into_iter().flatten() {
            encoder.write_all(&piece)?;
            pieces.push(encoder.get_ref().clone());
            encoder.get_mut().clear();
        }
        pieces.push(encoder.finish()?);
        let len: usize = pieces.iter().map(Vec::len).sum();
        Ok(Self {
            is_compressed: true,
            len: u32::try_from(len).map_err(io::Error::other)?,
            parts: pieces.into_iter().map(Part::Encoded).collect(),
        })
    }

    /// Returns the frames of a body with this one message.
    fn into_frames(self) -> impl Stream<Item = Result<Frame<Bytes>, Status>> {
        let mut prefix = vec![u8::from(self.is_compressed)];
        prefix.put_u32(self.len);
        let pieces = iter::once(prefix).chain(self.parts.into_iter().flatten());
        let mut pieces = pieces.peekable();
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
        stream::iter(data.chain(iter::once(Frame::trailers(trailers))).map(Ok))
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
    let Some(long) = response.extensions_mut().remove::<Long>() else {
        return response;
    };
    if !response.headers().contains_key("grpc-encoding") {
        return response.map(|_| Body::new(StreamBody::new(long.into_frames())));
    }
    // The work goes on if the client leaves, so it keeps the budget itself.
    let held = response.extensions().get::<MemoryPermit>().cloned();
    let frames = async move {
        let compressing = tokio::task::spawn_blocking(move || {
            let _held = held;
            long.compress()
        });
        let compressed = compressing.await.map_err(io::Error::other)??;
        Ok::<_, Status>(compressed.into_frames())
    };
    response.map(|_| Body::new(StreamBody::new(frames.try_flatten_stream())))
}

#[cfg(test)]
mod tests;

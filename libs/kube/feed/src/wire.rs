//! Version 1 of the wire format. `tests/stream-1.b64` is its fixture.
//!
//! ```text
//! response = frame(Shard)* frame(Batch)+
//! frame    = length (4 bytes, big-endian), protobuf of a Frame
//! ```
//! A node skips unknown fields, frames and kinds. Any other change needs a new version in [`PATH`], and so does a node
//! that starts to read a field that the projection of released servers drops.

use std::collections::BTreeMap;
use std::io;

use bytes::{Buf as _, Bytes, BytesMut};
use prost::{Message, Oneof};

/// The path at which nodes watch the feed.
pub const PATH: &str = "/apis/internal.pintle.io/v1/nodefeed";
/// The largest frame or decompressed content: several times a shard's share of the largest store.
const MAX_BYTES: usize = 128 << 20;
const LENGTH_BYTES: usize = 4;

/// What a node received cannot be applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Corrupt {
    #[error("a frame of {0} bytes is too large")]
    TooLarge(usize),
    #[error(transparent)]
    Protobuf(#[from] prost::DecodeError),
    #[error("failed to decompress: {0}")]
    Compression(#[from] io::Error),
    #[error("an object is not text: {0}")]
    Text(#[from] std::str::Utf8Error),
    #[error("there is no shard {0}")]
    Shard(u32),
    #[error("a batch is missing")]
    Gap,
    #[error("the objects do not have the server's digest")]
    Digest,
}

#[derive(Message)]
struct Frame {
    #[prost(oneof = "Content", tags = "1, 2")]
    content: Option<Content>,
}

#[derive(Oneof)]
pub(crate) enum Content {
    #[prost(message, tag = "1")]
    Shard(Shard),
    #[prost(message, tag = "2")]
    Batch(Batch),
}

/// A part of the snapshot. It replaces the node's shard, and takes effect with the next batch.
#[derive(Message)]
pub(crate) struct Shard {
    #[prost(uint32, tag = "1")]
    pub(crate) index: u32,
    #[prost(fixed64, tag = "2")]
    pub(crate) digest: u64,
    /// Compressed [`Objects`].
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) objects: Bytes,
}

#[derive(Message)]
pub(crate) struct Objects {
    #[prost(btree_map = "string, string", tag = "1")]
    pub(crate) json_by_key: BTreeMap<String, String>,
}

/// Changes that take effect together.
#[derive(Message)]
pub(crate) struct Batch {
    #[prost(message, repeated, tag = "1")]
    pub(crate) changes: Vec<Change>,
    /// The digest of all objects before the changes.
    #[prost(fixed64, tag = "2")]
    pub(crate) digest_before: u64,
    /// The resource version up to which the changes of EndpointSlices are included.
    #[prost(uint64, tag = "3")]
    pub(crate) slice_revision: u64,
}

#[derive(Message)]
pub(crate) struct Change {
    #[prost(string, tag = "1")]
    pub(crate) key: String,
    /// The object's JSON, compressed against its previous JSON; `None` for a deletion.
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub(crate) delta: Option<Bytes>,
    /// The digest of the object's shard after this change.
    #[prost(fixed64, tag = "3")]
    pub(crate) digest: u64,
}

pub(crate) fn encode(content: Content) -> Bytes {
    let content = Some(content);
    let message = Frame { content }.encode_to_vec();
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    [&length.to_be_bytes()[..], &message[..]].concat().into()
}

/// Takes the next frame from `buffer`; `None` until it is complete.
pub(crate) fn decode(buffer: &mut BytesMut) -> Result<Option<Content>, Corrupt> {
    while let Some(prefix) = buffer.first_chunk::<LENGTH_BYTES>() {
        let length = u32::from_be_bytes(*prefix) as usize;
        if length > MAX_BYTES {
            return Err(Corrupt::TooLarge(length));
        }
        if buffer.len() < LENGTH_BYTES + length {
            break;
        }
        buffer.advance(LENGTH_BYTES);
        if let Some(content) = Frame::decode(buffer.split_to(length).freeze())?.content {
            return Ok(Some(content));
        }
    }
    Ok(None)
}

/// Makes a Zstandard frame with `previous` as its dictionary, so that what both have in common takes a few bytes.
pub(crate) fn compress(content: &[u8], previous: Option<&str>) -> Bytes {
    let dictionary = previous.unwrap_or_default().as_bytes();
    zstd::bulk::Compressor::with_dictionary(zstd::DEFAULT_COMPRESSION_LEVEL, dictionary)
        .and_then(|mut compressor| compressor.compress(content))
        .expect("compression fails only for lack of memory")
        .into()
}

pub(crate) fn decompress(compressed: &[u8], previous: Option<&str>) -> io::Result<Vec<u8>> {
    let dictionary = previous.unwrap_or_default().as_bytes();
    zstd::bulk::Decompressor::with_dictionary(dictionary)?.decompress(compressed, MAX_BYTES)
}

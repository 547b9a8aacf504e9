//! Wire format of snapshot transfer frames. [`super`] has the layout.

#[cfg(test)]
mod tests;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;

use super::Error;

/// The protocol version.
pub(super) const FORMAT: u32 = 1;
const CRC_BYTES: usize = 4;

#[derive(Clone, PartialEq, Message)]
struct Envelope {
    #[prost(uint64, tag = "15")]
    number: u64,
    #[prost(oneof = "Frame", tags = "1, 2, 3, 4, 5, 6, 7")]
    frame: Option<Frame>,
}

/// A message of the snapshot transfer protocol.
#[derive(Clone, PartialEq, prost::Oneof)]
pub(super) enum Frame {
    #[prost(message, tag = "1")]
    Hello(Hello),
    #[prost(message, tag = "2")]
    Position(Position),
    #[prost(message, tag = "3")]
    View(ViewHeader),
    #[prost(message, tag = "4")]
    LiveList(LiveRevisions),
    #[prost(message, tag = "5")]
    Piece(Piece),
    #[prost(message, tag = "6")]
    End(End),
    #[prost(message, tag = "7")]
    Verdict(Verdict),
}

/// The sender's opening frame.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Hello {
    #[prost(uint32, tag = "1")]
    pub(super) format: u32,
    #[prost(fixed64, tag = "2")]
    pub(super) cluster_id: u64,
    /// The Raft snapshot message, opaque here.
    #[prost(bytes = "bytes", tag = "3")]
    pub(super) message: Bytes,
    /// Always set. Releases before 0.1.3 lack it, and hash the bytes of pieces in place of their CRCs.
    #[prost(bool, tag = "4")]
    pub(super) hashes_crcs: bool,
}

/// The receiver's resume position.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Position {
    /// The revision of the last received record; zero before the first.
    #[prost(int64, tag = "1")]
    pub(super) main: i64,
    #[prost(int64, tag = "2")]
    pub(super) sub: i64,
    #[prost(uint64, tag = "3")]
    pub(super) records: u64,
    #[prost(bytes = "bytes", tag = "4")]
    pub(super) hash: Bytes,
    /// The index of the newest view that it has seen.
    #[prost(uint64, tag = "5")]
    pub(super) index: u64,
    /// The compact revision, if any, at which none of its records remains to be removed.
    #[prost(sint64, optional, tag = "6")]
    pub(super) settled: Option<i64>,
    /// As [`Hello::hashes_crcs`].
    #[prost(bool, tag = "7")]
    pub(super) hashes_crcs: bool,
}

/// Identifies the view that the following records come from.
#[derive(Clone, PartialEq, Message)]
pub(super) struct ViewHeader {
    #[prost(uint64, tag = "1")]
    pub(super) index: u64,
    #[prost(uint64, tag = "2")]
    pub(super) term: u64,
    #[prost(int64, tag = "3")]
    pub(super) revision: i64,
    #[prost(sint64, tag = "4")]
    pub(super) compacted: i64,
    /// Whether that compaction has yet to remove some of the view's records.
    #[prost(bool, tag = "5")]
    pub(super) is_compacting: bool,
    /// Whether lists of live revisions precede the records.
    #[prost(bool, tag = "6")]
    pub(super) lists_live_revisions: bool,
}

impl ViewHeader {
    /// The value of [`Position::settled`] once the whole view is received.
    pub(super) fn settled(&self) -> Option<i64> {
        (!self.is_compacting).then_some(self.compacted)
    }
}

/// See [`crate::mvcc::LiveRevisions`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct LiveRevisions {
    #[prost(int64, tag = "1")]
    pub(super) main: i64,
    #[prost(int64, tag = "2")]
    pub(super) sub: i64,
    #[prost(bytes = "bytes", tag = "3")]
    pub(super) present: Bytes,
}

/// See [`crate::mvcc::Piece`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct Piece {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) headers: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub(super) values: Bytes,
}

/// Everything has been sent.
#[derive(Clone, PartialEq, Message)]
pub(super) struct End {
    /// [`crate::apply::Meta`], encoded.
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) meta: Bytes,
    #[prost(uint64, tag = "2")]
    pub(super) records: u64,
    #[prost(bytes = "bytes", tag = "3")]
    pub(super) hash: Bytes,
}

/// The receiver's final result.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Verdict {
    /// Empty on success.
    #[prost(string, tag = "1")]
    pub(super) error: String,
}

impl Frame {
    /// Encodes the frame with this sequence number.
    pub(super) fn seal(self, number: u64) -> Bytes {
        let envelope = Envelope {
            number,
            frame: Some(self),
        };
        let mut out = BytesMut::with_capacity(CRC_BYTES + envelope.encoded_len());
        out.put_u32_le(0);
        envelope.encode_raw(&mut out);
        let crc = crc32c::crc32c(&out[CRC_BYTES..]);
        out[..CRC_BYTES].copy_from_slice(&crc.to_le_bytes());
        out.freeze()
    }

    /// Decodes a frame and checks its sequence number.
    pub(super) fn open(mut bytes: Bytes, number: u64) -> Result<Self, Error> {
        let wrong = |what: String| Error::Frame { number, what };
        if bytes.len() < CRC_BYTES {
            return Err(wrong("shorter than its checksum".into()));
        }
        let crc = bytes.split_to(CRC_BYTES);
        if crc32c::crc32c(&bytes).to_le_bytes() != crc[..] {
            return Err(wrong("checksum does not match".into()));
        }
        let envelope = Envelope::decode(bytes).map_err(|error| wrong(error.to_string()))?;
        if envelope.number != number {
            let what = format!("number {} is out of order", envelope.number);
            return Err(wrong(what));
        }
        envelope
            .frame
            .ok_or_else(|| wrong("unknown frame kind".into()))
    }

    /// The frame's type, for error messages.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Hello(_) => "hello",
            Self::Position(_) => "position",
            Self::View(_) => "view",
            Self::LiveList(_) => "roll",
            Self::Piece(_) => "piece",
            Self::End(_) => "end",
            Self::Verdict(_) => "verdict",
        }
    }
}

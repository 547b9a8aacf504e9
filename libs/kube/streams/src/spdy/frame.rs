//! SPDY frame encoding and decoding.
//!
//! ```text
//! control  1 version(15) kind(16) flags(8) length(24) …       version 3
//! data     0 stream(31)           flags(8) length(24) bytes
//! ```
//!
//! Data is delivered in chunks as it arrives: a frame may announce 16 MiB, which is never buffered whole.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};

use super::Malformed;
use super::headers::{Deflater, Headers, Inflater};
use crate::pipe::CHUNK_SIZE;

/// The longest control frame that is read, in bytes.
const CONTROL_MAX: usize = 64 * 1024;

/// The only version.
const VERSION: u16 = 3;

/// The flag on the sender's last frame of a stream.
const FIN: u8 = 1;

const SYN_STREAM: u16 = 1;
const SYN_REPLY: u16 = 2;
const RST_STREAM: u16 = 3;
const PING: u16 = 6;
const GOAWAY: u16 = 7;
const HEADERS: u16 = 8;
const WINDOW_UPDATE: u16 = 9;

/// The status code of `RST_STREAM`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    /// The stream ID is invalid.
    Protocol = 1,
    /// `REFUSED_STREAM`: the receiver does not accept the stream.
    Refused = 3,
}

/// A decoded incoming frame.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Frame {
    /// `SYN_STREAM`.
    Open {
        stream: u32,
        headers: Headers,
        is_last: bool,
    },
    /// `SYN_REPLY`.
    Reply { stream: u32, is_last: bool },
    /// `HEADERS`, whose content is ignored.
    Headers { stream: u32, is_last: bool },
    /// `RST_STREAM`.
    Reset(u32),
    /// `PING`.
    Ping(u32),
    /// `GOAWAY`.
    GoAway,
    /// Bytes of a stream.
    Data {
        stream: u32,
        bytes: Bytes,
        is_last: bool,
    },
    /// `SETTINGS`, `WINDOW_UPDATE` and unknown frames.
    Other,
}

/// An incremental frame decoder.
pub(super) struct Decoder {
    headers: Inflater,
    /// The data frame that is being read: its stream, how much is left, whether it is the last one.
    data: Option<(u32, usize, bool)>,
}

impl Decoder {
    pub(super) fn new() -> Self {
        Self {
            headers: Inflater::new(),
            data: None,
        }
    }

    /// Decodes the next frame, or a chunk of a data frame; `None` if more input is needed.
    pub(super) fn next(&mut self, buffer: &mut BytesMut) -> Result<Option<Frame>, Malformed> {
        if let Some((stream, left, is_last)) = self.data.take() {
            let count = left.min(buffer.len()).min(CHUNK_SIZE);
            let is_whole = count == left;
            if !is_whole {
                self.data = Some((stream, left - count, is_last));
                if count == 0 {
                    return Ok(None);
                }
            }
            // Copied, so that a small chunk does not keep a large buffer alive.
            let bytes = Bytes::copy_from_slice(&buffer[..count]);
            buffer.advance(count);
            let is_last = is_last && is_whole;
            return Ok(Some(Frame::Data {
                stream,
                bytes,
                is_last,
            }));
        }
        let Some(mut head) = buffer.get(..8) else {
            return Ok(None);
        };
        let word = head.get_u32();
        let flags = head.get_u8();
        let length = usize::try_from(head.get_uint(3)).expect("24 bits fit");
        let is_last = flags & FIN != 0;
        if word >> 31 == 0 {
            buffer.advance(8);
            self.data = Some((word, length, is_last));
            return self.next(buffer);
        }
        let [version, kind] = [word >> 16 & 0x7fff, word & 0xffff].map(|it| it as u16);
        if version != VERSION {
            return Err(Malformed::Version);
        }
        if length > CONTROL_MAX {
            return Err(Malformed::TooLong);
        }
        if buffer.len() < 8 + length {
            return Ok(None);
        }
        buffer.advance(8);
        let payload = buffer.split_to(length);
        self.control(kind, is_last, &payload).map(Some)
    }

    fn control(&mut self, kind: u16, is_last: bool, mut rest: &[u8]) -> Result<Frame, Malformed> {
        let mut number = || rest.try_get_u32().map_err(|_| Malformed::Short);
        Ok(match kind {
            SYN_STREAM => {
                let stream = number()? & 0x7fff_ffff;
                // Skips the associated stream ID, priority and slot.
                let block = rest.get(6..).ok_or(Malformed::Short)?;
                let headers = self.headers.read(block)?;
                Frame::Open {
                    stream,
                    headers,
                    is_last,
                }
            }
            SYN_REPLY => {
                let stream = number()? & 0x7fff_ffff;
                self.headers.read(rest)?;
                Frame::Reply { stream, is_last }
            }
            HEADERS => {
                let stream = number()? & 0x7fff_ffff;
                self.headers.read(rest)?;
                Frame::Headers { stream, is_last }
            }
            RST_STREAM => Frame::Reset(number()? & 0x7fff_ffff),
            PING => Frame::Ping(number()?),
            GOAWAY => Frame::GoAway,
            _ => Frame::Other,
        })
    }
}

/// Writes the header of a control frame.
fn control(kind: u16, flags: u8, length: usize, into: &mut BytesMut) {
    into.put_u16(0x8000 | VERSION);
    into.put_u16(kind);
    into.put_u8(flags);
    into.put_uint(length as u64, 3);
}

/// Encodes a `SYN_STREAM` frame, which opens a stream.
pub(super) fn open(stream: u32, headers: &[(&str, &str)], deflater: &mut Deflater) -> Bytes {
    let mut block = BytesMut::new();
    deflater.write(headers, &mut block);
    let mut frame = BytesMut::with_capacity(18 + block.len());
    control(SYN_STREAM, 0, 10 + block.len(), &mut frame);
    frame.put_u32(stream);
    frame.put_bytes(0, 6);
    frame.put_slice(&block);
    frame.freeze()
}

/// Encodes `SYN_REPLY`.
pub(super) fn reply(stream: u32, deflater: &mut Deflater) -> Bytes {
    let mut block = BytesMut::new();
    deflater.write(&[], &mut block);
    let mut frame = BytesMut::with_capacity(12 + block.len());
    control(SYN_REPLY, 0, 4 + block.len(), &mut frame);
    frame.put_u32(stream);
    frame.put_slice(&block);
    frame.freeze()
}

/// Encodes a control frame with two 32-bit fields.
fn pair(kind: u16, first: u32, second: u32) -> Bytes {
    let mut frame = BytesMut::with_capacity(16);
    control(kind, 0, 8, &mut frame);
    frame.put_u32(first);
    frame.put_u32(second);
    frame.freeze()
}

/// Encodes `RST_STREAM`.
pub(super) fn reset(stream: u32, status: Status) -> Bytes {
    pair(RST_STREAM, stream, status as u32)
}

/// Encodes `WINDOW_UPDATE`; stream 0 is the session.
pub(super) fn window(stream: u32, more: u32) -> Bytes {
    pair(WINDOW_UPDATE, stream, more)
}

/// Encodes `GOAWAY` with the last accepted stream.
pub(super) fn go_away(last: u32) -> Bytes {
    pair(GOAWAY, last, 0)
}

/// Encodes `PING`.
pub(super) fn ping(id: u32) -> Bytes {
    let mut frame = BytesMut::with_capacity(12);
    control(PING, 0, 4, &mut frame);
    frame.put_u32(id);
    frame.freeze()
}

/// Bytes of a stream, at most 16 MiB.
pub(super) fn data(stream: u32, bytes: &[u8], is_last: bool, into: &mut BytesMut) {
    into.put_u32(stream);
    into.put_u8(if is_last { FIN } else { 0 });
    into.put_uint(bytes.len() as u64, 3);
    into.put_slice(bytes);
}

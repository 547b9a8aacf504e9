//! Incremental parser that splits a gateway request body into JSON values.

use axum::body::{Body, BodyDataStream};
use bytes::BytesMut;
use futures::StreamExt as _;
use serde_json::value::RawValue;
use tonic::Status;

use crate::receive_budget::Arriving;

/// Splits a request body into JSON values as it arrives.
pub(super) struct Requests {
    body: BodyDataStream,
    /// Received bytes that are not yet consumed.
    buffer: BytesMut,
    scan: Scan,
    /// Values larger than this are rejected.
    bytes_max: usize,
    arriving: Option<Arriving>,
}

/// Scanner state over the buffered bytes, so that each is examined once however the body is split.
#[derive(Default)]
struct Scan {
    at: usize,
    /// How many objects and lists are open.
    depth: usize,
    is_text: bool,
    is_escaped: bool,
}

impl Scan {
    /// Scans the new bytes. Returns whether a top-level object or array has ended.
    fn advance(&mut self, buffer: &[u8]) -> bool {
        for byte in buffer.get(self.at..).unwrap_or_default() {
            self.at += 1;
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' if self.is_text => self.is_escaped = true,
                b'"' => self.is_text = !self.is_text,
                _ if self.is_text => {}
                b'{' | b'[' => self.depth += 1,
                b'}' | b']' => {
                    self.depth = self.depth.saturating_sub(1);
                    if self.depth == 0 {
                        return true;
                    }
                }
                _ => {}
            }
        }
        false
    }
}

impl Requests {
    pub(super) fn new(body: Body, bytes_max: usize, arriving: Option<Arriving>) -> Self {
        Self {
            body: body.into_data_stream(),
            buffer: BytesMut::new(),
            scan: Scan::default(),
            bytes_max,
            arriving,
        }
    }

    /// The next value; `None` at the end.
    ///
    /// # Errors
    /// `InvalidArgument` if the input is invalid or truncated JSON.
    pub(super) async fn next(&mut self) -> Result<Option<Box<RawValue>>, Status> {
        while !self.scan.advance(&self.buffer) {
            if !self.fill_buffer().await? {
                break;
            }
        }
        self.take()
    }

    /// Reads the whole body and returns its first value.
    ///
    /// # Errors
    /// As [`Requests::next`].
    pub(super) async fn only(mut self) -> Result<Option<Box<RawValue>>, Status> {
        while self.fill_buffer().await? {}
        self.take()
    }

    /// Buffers more input. Returns false at the end of the body.
    async fn fill_buffer(&mut self) -> Result<bool, Status> {
        let Some(piece) = self.body.next().await else {
            return Ok(false);
        };
        let piece = piece.map_err(|why| Status::invalid_argument(why.to_string()))?;
        if self.buffer.len() + piece.len() > self.bytes_max {
            return Err(Status::resource_exhausted("request is too large"));
        }
        self.buffer.extend_from_slice(&piece);
        Ok(true)
    }

    /// Consumes the first buffered value.
    fn take(&mut self) -> Result<Option<Box<RawValue>>, Status> {
        let mut values = serde_json::Deserializer::from_slice(&self.buffer).into_iter();
        let found: Option<Result<Box<RawValue>, _>> = values.next();
        let end = values.byte_offset();
        let value = match found {
            None => return Ok(None),
            Some(Ok(value)) => value,
            Some(Err(why)) if why.is_eof() => {
                return Err(Status::invalid_argument("unexpected EOF"));
            }
            Some(Err(_)) => return Err(Status::invalid_argument(self.invalid_start())),
        };
        let _ = self.buffer.split_to(end);
        self.scan = Scan::default();
        if let Some(arriving) = &self.arriving {
            arriving.end_message();
        }
        Ok(Some(value))
    }

    /// Go's message for a character that cannot begin a value.
    fn invalid_start(&self) -> String {
        let text = String::from_utf8_lossy(&self.buffer);
        match text.trim_start().chars().next() {
            Some(first) if !"{[\"-0123456789tfn".contains(first) => {
                format!("invalid character {first:?} looking for beginning of value")
            }
            _ => "invalid character in JSON".to_owned(),
        }
    }
}

//! Request body wrapper that counts gRPC messages and enforces the size limit before they are read.
//!
//! ```text
//! +------------+-------------+----------------------+
//! | compressed | length (32) | message, length long | ...
//! +------------+-------------+----------------------+
//! ```
//!
//! A message that declares a length above the limit fails the call at once, with the code and text of grpc-go, which
//! clients match (tonic's differ). So does a body that ends inside a message, or one that exceeds the [memory
//! budget](crate::receive_budget).

use crate::metrics::Call;
use crate::receive_budget::{Arriving, Share};
use crate::rpc::status;
use crate::slow::Head;
use bytes::{Buf as _, Bytes};
use futures::StreamExt as _;
use http_body::{Body, Frame, SizeHint};
use prometheus::IntCounter;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tonic::Status;

/// The bytes in front of each message.
const PREFIX_BYTES: usize = 5;

/// The body of a gRPC request.
pub(super) struct Messages<B> {
    body: B,
    scan: Scan,
    share: Share,
    bytes: IntCounter,
    call: Option<Arc<Call>>,
    head: Option<Head>,
}

impl<B> Messages<B> {
    /// Bounds the messages of `body` by `max` bytes.
    pub(super) fn new(
        body: B,
        max: usize,
        share: Share,
        bytes: IntCounter,
        call: Option<Arc<Call>>,
    ) -> Self {
        Self {
            body,
            scan: Scan::new(max),
            share,
            bytes,
            call,
            head: None,
        }
    }

    /// Keeps the start of the body, for the warning about a slow request.
    pub(super) fn keeping(mut self, head: Option<Head>) -> Self {
        self.head = head;
        self
    }
}

impl<B> Body for Messages<B>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let frame = match ready!(Pin::new(&mut this.body).poll_frame(context)) {
            Some(Ok(frame)) => frame,
            Some(Err(error)) => return Poll::Ready(Some(Err(Status::from_error(error.into())))),
            None => return Poll::Ready(this.scan.cut_off().map(Err)),
        };
        if let Some(data) = frame.data_ref() {
            this.bytes.inc_by(data.len() as u64);
            if let Some(head) = &this.head {
                head.received(data);
            }
            match this.scan.feed(data) {
                Ok(messages) => {
                    if let Some(call) = &this.call {
                        (0..messages).for_each(|_| call.received());
                    }
                }
                Err(status) => return Poll::Ready(Some(Err(*status))),
            }
            if !this.share.hold(this.scan.unfinished()) {
                return Poll::Ready(Some(Err(status::too_many_requests())));
            }
        }
        Poll::Ready(Some(Ok(frame)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream() && self.scan.is_between()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Charges the body of an HTTP request as it is read.
pub(super) fn charged(body: axum::body::Body, arriving: Arriving) -> axum::body::Body {
    axum::body::Body::from_stream(body.into_data_stream().map(move |data| {
        let data = data?;
        match arriving.add(data.len()) {
            true => Ok(data),
            false => Err(axum::Error::new(status::too_many_requests().message())),
        }
    }))
}

/// Finds where messages begin.
pub(super) struct Scan {
    max: usize,
    /// The prefix bytes received so far.
    prefix: [u8; PREFIX_BYTES],
    seen: usize,
    /// The message's length, and its remaining bytes.
    length: usize,
    left: usize,
}

impl Scan {
    pub(super) fn new(max: usize) -> Self {
        Self {
            max,
            prefix: [0; PREFIX_BYTES],
            seen: 0,
            length: 0,
            left: 0,
        }
    }

    /// Whether the last message is whole.
    fn is_between(&self) -> bool {
        self.seen == 0 && self.left == 0
    }

    /// The bytes received of an incomplete message.
    fn unfinished(&self) -> usize {
        match self.left {
            0 => 0,
            left => self.length - left,
        }
    }

    /// Returns, once, the error for a body that is truncated here.
    fn cut_off(&mut self) -> Option<Status> {
        if self.is_between() {
            return None;
        }
        (self.seen, self.left) = (0, 0);
        Some(Status::unknown("unexpected EOF"))
    }

    /// Scans the next bytes. Returns the number of messages that start in them.
    pub(super) fn feed(&mut self, mut data: &[u8]) -> Result<usize, Box<Status>> {
        let mut messages = 0;
        while !data.is_empty() {
            if self.left > 0 {
                let count = self.left.min(data.len());
                self.left -= count;
                data = &data[count..];
                continue;
            }
            let count = (PREFIX_BYTES - self.seen).min(data.len());
            self.prefix[self.seen..self.seen + count].copy_from_slice(&data[..count]);
            self.seen += count;
            data = &data[count..];
            if self.seen == PREFIX_BYTES {
                self.seen = 0;
                self.length = (&self.prefix[1..]).get_u32() as usize;
                self.left = self.length;
                messages += 1;
                if self.left > self.max {
                    let (length, max) = (self.left, self.max);
                    let text =
                        format!("grpc: received message larger than max ({length} vs. {max})");
                    return Err(Box::new(Status::resource_exhausted(text)));
                }
            }
        }
        Ok(messages)
    }
}

#[cfg(test)]
mod tests;

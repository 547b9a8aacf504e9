//! Response body wrapper that records metrics: bytes, messages and the gRPC status.
//!
//! The status is in the trailers, or in the headers of a response without messages. A body that is dropped before its
//! trailers means that the client disconnected.

use super::messages::Scan;
use super::stopped;
use crate::metrics::{Call, Code};
use crate::poll_gate::PollGate;
use crate::rpc::MemoryPermit;
use crate::slow::Slow;
use crate::spans;
use axum::body::Body as AxumBody;
use bytes::Bytes;
use http::HeaderMap;
use http_body::{Body, Frame, SizeHint};
use prometheus::IntCounter;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::sync::watch;
use tonic::Status;

/// The maximum size of a data frame. The connection takes more only as the client reads, so the body keeps its memory
/// permit until then.
const PIECE: usize = 1 << 20;

/// The outcome in headers or trailers.
pub(super) fn outcome(headers: &HeaderMap) -> Option<Code> {
    headers
        .get(Status::GRPC_STATUS)
        .map(|status| Code::parse(status.as_bytes()))
}

/// Measures one call, until its status is recorded.
pub(super) struct Meter {
    call: Arc<Call>,
    bytes: IntCounter,
    scan: Scan,
    is_recorded: bool,
    slow: Option<Slow>,
    span: Option<spans::Call>,
}

impl Meter {
    /// Starts measuring a call, with optional slow-request logging and tracing.
    pub(super) fn new(
        call: Arc<Call>,
        bytes: IntCounter,
        slow: Option<Slow>,
        span: Option<spans::Call>,
    ) -> Self {
        Self {
            call,
            slow,
            span,
            bytes,
            scan: Scan::new(usize::MAX),
            is_recorded: false,
        }
    }

    pub(super) fn record(&mut self, code: Code) {
        if !self.is_recorded {
            self.is_recorded = true;
            self.call.handled(code);
            if let Some(mut span) = self.span.take() {
                span.ended(code.number());
            }
            drop(self.slow.take());
        }
    }

    fn data(&mut self, data: &[u8]) {
        self.bytes.inc_by(data.len() as u64);
        if let Some(slow) = &mut self.slow {
            slow.sent += data.len();
        }
        // Cannot fail, since responses are scanned without a size limit.
        if let Ok(messages) = self.scan.feed(data) {
            (0..messages).for_each(|_| self.call.sent());
        }
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        self.record(Code::CANCELED);
    }
}

/// A response body; only those of known gRPC methods are measured.
pub(super) struct Measured {
    body: AxumBody,
    meter: Option<Meter>,
    end: End,
    /// Whether an early end is an error of the transport, for clients that read no trailers.
    breaks_off: bool,
    /// The remainder of a large frame.
    rest: Bytes,
    /// A large response's share of the memory budget, held until it is sent.
    held: Option<MemoryPermit>,
}

/// Whether and when a body is ended early.
enum End {
    Never,
    /// Once this is ready and there is nothing left to send.
    After(PollGate, Pin<Box<dyn Future<Output = ()> + Send>>),
    Ended,
}

impl Measured {
    pub(super) fn new(body: AxumBody, meter: Option<Meter>) -> Self {
        Self {
            body,
            meter,
            breaks_off: false,
            end: End::Never,
            rest: Bytes::new(),
            held: None,
        }
    }

    /// Holds the permit until the body is dropped.
    pub(super) fn holding(mut self, held: Option<MemoryPermit>) -> Self {
        self.held = held;
        self
    }

    /// Ends the stream when `stop` turns true.
    pub(super) fn until(mut self, stop: Option<watch::Receiver<bool>>) -> Self {
        if let Some(mut stop) = stop {
            let stopped = Box::pin(async move { stopped(&mut stop).await });
            self.end = End::After(PollGate::default(), stopped);
        }
        self
    }

    /// Makes the end at shutdown an error, after which v2's clients try the next member.
    pub(super) fn breaking_off(mut self, breaks_off: bool) -> Self {
        self.breaks_off = breaks_off;
        self
    }

    /// Polls for the next frame, or ends the stream at shutdown.
    fn next(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if !self.rest.is_empty() {
            let piece = self.rest.split_to(self.rest.len().min(PIECE));
            return Poll::Ready(Some(Ok(Frame::data(piece))));
        }
        if matches!(self.end, End::Ended) {
            return Poll::Ready(None);
        }
        let next = Pin::new(&mut self.body).poll_frame(context);
        if next.is_pending()
            && let End::After(gate, stop) = &mut self.end
        {
            ready!(gate.poll(context, |context| stop.as_mut().poll(context)));
            if self.breaks_off {
                self.end = End::Never;
                return Poll::Ready(Some(Err(axum::Error::new("the server is stopping"))));
            }
            self.end = End::Ended;
            let mut trailers = HeaderMap::new();
            // Deliberately not etcd's message, on which its client would not try the next member.
            let stopped = Status::unavailable("the server is stopping");
            if stopped.add_header(&mut trailers).is_ok() {
                return Poll::Ready(Some(Ok(Frame::trailers(trailers))));
            }
            return Poll::Ready(None);
        }
        match next {
            Poll::Ready(Some(Ok(frame))) => Poll::Ready(Some(Ok(self.cut(frame)))),
            next => next,
        }
    }

    /// The first piece of a frame.
    fn cut(&mut self, frame: Frame<Bytes>) -> Frame<Bytes> {
        match frame.into_data() {
            Ok(mut data) => {
                let piece = data.split_to(data.len().min(PIECE));
                self.rest = data;
                Frame::data(piece)
            }
            Err(trailers) => trailers,
        }
    }
}

impl Body for Measured {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let this = self.get_mut();
        let frame = ready!(this.next(context));
        if let Some(meter) = &mut this.meter {
            match &frame {
                Some(Ok(frame)) => {
                    if let Some(data) = frame.data_ref() {
                        meter.data(data);
                    } else if let Some(trailers) = frame.trailers_ref() {
                        meter.record(outcome(trailers).unwrap_or(Code::UNKNOWN));
                    }
                }
                Some(Err(_)) | None => meter.record(Code::UNKNOWN),
            }
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && (matches!(self.end, End::Ended) || self.body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

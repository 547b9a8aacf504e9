//! The body of a forwarded message, which is streamed with backpressure.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use hyper::body::Incoming;
use tokio::time::Sleep;

use super::activity::InFlight;
use super::pool::{DirectLease, Lease};

pub(super) type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Empty by default.
#[derive(Default)]
pub(super) struct Body {
    pub(super) stream: Option<Incoming>,
    /// The connection that it comes from, which can be reused after its end.
    pub(super) lease: Option<Lease>,
    /// In place of both, for the response to a request without a body.
    pub(super) direct: Option<DirectLease>,
    pub(super) deadline: Option<Pin<Box<Sleep>>>,
    pub(super) in_flight: Option<InFlight>,
}

impl Body {
    pub(super) fn new(stream: Incoming) -> Self {
        let mut body = Self::default();
        body.stream = Some(stream).filter(|it| !http_body::Body::is_end_stream(it));
        body
    }
}

impl http_body::Body for Body {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if self
            .deadline
            .as_mut()
            .is_some_and(|it| it.as_mut().poll(cx).is_ready())
        {
            return Poll::Ready(Some(Err("the route's timeout has passed".into())));
        }
        if let Some(lease) = &mut self.direct {
            return lease.connection.poll_frame(cx);
        }
        let Some(stream) = &mut self.stream else {
            return Poll::Ready(None);
        };
        let frame = ready!(Pin::new(stream).poll_frame(cx));
        if frame.is_none() {
            self.stream = None;
        }
        Poll::Ready(frame.map(|it| it.map_err(Into::into)))
    }

    fn is_end_stream(&self) -> bool {
        if let Some(lease) = &self.direct {
            return lease.connection.is_end_stream();
        }
        self.stream
            .as_ref()
            .is_none_or(http_body::Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        if let Some(lease) = &self.direct {
            return lease.connection.size_hint();
        }
        self.stream
            .as_ref()
            .map_or(SizeHint::with_exact(0), http_body::Body::size_hint)
    }
}

impl Drop for Body {
    fn drop(&mut self) {
        if let Some(lease) = self.direct.take() {
            lease.release();
        }
        if let Some(lease) = self
            .lease
            .take()
            .filter(|_| http_body::Body::is_end_stream(self))
        {
            lease.release();
        }
    }
}

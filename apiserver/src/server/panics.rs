//! Limits a panic to its request, including while the response is streamed.

use std::convert::Infallible;
use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use faults::Unit;
use http::request::Parts;
use http::{Method, Response, Uri};
use http_body::{Body as _, Frame};

use crate::chain::media::Encoding;
use crate::chain::reply;
use crate::fault::Status;
use crate::serve::Body;

/// Names a request in the log. Its query is left out, since it can hold a command or a token.
pub(super) struct RequestLine(Method, Uri);

impl RequestLine {
    pub(super) fn of(parts: &Parts) -> Self {
        Self(parts.method.clone(), parts.uri.clone())
    }

    /// Makes a streamed body, such as a watch, end if it panics.
    pub(super) fn contain(&self, response: Response<Body>) -> Response<Body> {
        if response.body().size_hint().exact().is_some() {
            return response;
        }
        // The URI is a slice of the connection's header buffer, which a long stream must not keep allocated.
        let request = self.to_string();
        response.map(|body| {
            let body = Some(body);
            Body::new(Contained { request, body })
        })
    }
}

impl fmt::Display for RequestLine {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {:.500}", self.0, self.1.path())
    }
}

/// The response after a panic. Its message is not sent, since it may quote what the client may not read.
pub(super) fn response() -> Response<Body> {
    let status = Status::internal("the request caused a panic; see the server's log");
    reply::refusal(&status, Encoding::Json)
}

struct Contained {
    request: String,
    /// `None` after a panic.
    body: Option<Body>,
}

impl http_body::Body for Contained {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let this = self.get_mut();
        let Some(body) = &mut this.body else {
            return Poll::Ready(None);
        };
        let poll = || Pin::new(body).poll_frame(context);
        faults::catch(Unit::Request, &this.request, poll).unwrap_or_else(|_| {
            this.body = None;
            Poll::Ready(None)
        })
    }
}

#[cfg(test)]
mod tests {
    use futures::{StreamExt as _, stream};
    use http_body_util::{BodyExt as _, StreamBody};

    use super::*;

    #[tokio::test]
    async fn a_stream_ends_at_its_panic() {
        let frames = stream::iter(["first", "broken", "last"]).map(|text| {
            assert_ne!(text, "broken");
            Ok(Frame::data(Bytes::from(text)))
        });
        let request = RequestLine(Method::GET, Uri::from_static("/api/v1/pods?watch=1"));
        let response = request.contain(Response::new(Body::new(StreamBody::new(frames))));
        let body = response.into_body().collect().await.unwrap();
        assert_eq!(body.to_bytes(), "first");
    }
}

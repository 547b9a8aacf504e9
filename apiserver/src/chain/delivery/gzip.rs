//! gzip compression of large responses.

use std::io::Write as _;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::stream;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, VARY};
use http::{HeaderMap, HeaderValue, Response};
use http_body::Body as _;
use http_body_util::BodyExt as _;

use crate::chain::body;
use crate::chain::budget::{Budget, Held};
use crate::chain::peek::{Peeked, peek};
use crate::serve::Body;

/// Responses up to this size are not worth the CPU time; kube-apiserver has the same threshold.
const THRESHOLD: usize = 128 * 1024;
/// About what an encoder and its buffers hold.
const ENCODER_BYTES: usize = 512 * 1024;

pub(super) fn is_accepted(headers: &HeaderMap) -> bool {
    let value = headers.get(ACCEPT_ENCODING).and_then(|it| it.to_str().ok());
    value.is_some_and(|value| value.split(',').any(|token| token.trim() == "gzip"))
}

/// Compresses a response that exceeds the threshold, chunk by chunk as the client reads it. While the budget has no
/// room for another encoder, the response is sent as it is.
pub(super) async fn compress(response: Response<Body>, budget: &Budget) -> Response<Body> {
    let at_most = response.body().size_hint().upper();
    if at_most.is_some_and(|size| size <= THRESHOLD as u64)
        || response.headers().contains_key(CONTENT_ENCODING)
    {
        return response;
    }
    let mut held = budget.held();
    if !held.grow_optional(ENCODER_BYTES) {
        return response;
    }
    let (mut parts, source) = response.into_parts();
    let source = match peek(source, THRESHOLD).await {
        Peeked::Whole(bytes) => return Response::from_parts(parts, body::full(bytes)),
        Peeked::Longer(source) => source,
    };
    let headers = &mut parts.headers;
    headers.remove(CONTENT_LENGTH);
    headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    headers.append(VARY, HeaderValue::from_static("Accept-Encoding"));
    let encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let chunks = stream::unfold(Some((source, encoder, held)), next_chunk);
    Response::from_parts(parts, body::stream(chunks))
}

/// The source and its encoder, until the trailer has been produced.
type State = Option<(Body, GzEncoder<Vec<u8>>, Held)>;

async fn next_chunk(state: State) -> Option<(Bytes, State)> {
    const INFALLIBLE: &str = "writing to a Vec cannot fail";
    let (mut source, mut encoder, held) = state?;
    while encoder.get_ref().is_empty() {
        let Some(Ok(frame)) = source.frame().await else {
            return Some((encoder.finish().expect(INFALLIBLE).into(), None));
        };
        if let Some(chunk) = frame.data_ref() {
            encoder.write_all(chunk).expect(INFALLIBLE);
        }
    }
    let chunk = std::mem::take(encoder.get_mut());
    Some((chunk.into(), Some((source, encoder, held))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn responses_that_nobody_reads_hold_a_bounded_number_of_encoders() {
        let budget = Budget::default();
        let large = Bytes::from(vec![0; THRESHOLD + 1]);
        let respond = async || compress(Response::new(body::full(large.clone())), &budget).await;
        let is_compressed = |it: &Response<Body>| it.headers().contains_key(CONTENT_ENCODING);
        let mut unread = Vec::new();
        for _ in 0..100 {
            unread.push(respond().await);
        }
        assert_eq!(unread.iter().filter(|it| is_compressed(it)).count(), 96);
        let last = unread.pop().unwrap().into_body().collect().await;
        assert_eq!(last.unwrap().to_bytes(), large);
        unread.clear();
        assert!(is_compressed(&respond().await));
    }
}

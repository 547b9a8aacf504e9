//! HTTP bodies: size-limited reading of requests, and constructors for responses.

use std::convert::Infallible;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::Stream;
use http_body::Frame;
use http_body_util::{BodyExt as _, Full, StreamBody};

use super::budget::{Held, MAX_BODY_BYTES};
use crate::fault::{Result, Status};
use crate::serve::Body;

/// How much of an unneeded request body is drained, and for how long. A client whose body has a valid size must get to
/// read its refusal, which may tell it to retry.
const DRAINED_MAX: usize = MAX_BODY_BYTES;
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Reads a request body to its end.
///
/// # Errors
/// The body is too large, exceeds the shared budget, or cannot be read.
pub async fn read<B>(mut body: B, held: &mut Held) -> Result<Bytes>
where
    B: http_body::Body<Data = Bytes> + Unpin,
    B::Error: std::fmt::Display,
{
    let mut first = Bytes::new();
    let mut all: Option<BytesMut> = None;
    loop {
        let Some(frame) = body.frame().await else {
            break;
        };
        let frame =
            frame.map_err(|error| Status::bad_request(format!("error reading body: {error}")))?;
        let Ok(data) = frame.into_data() else {
            continue;
        };
        let so_far = all.as_ref().map_or(first.len(), BytesMut::len);
        if so_far + data.len() > MAX_BODY_BYTES {
            return Err(Status::request_entity_too_large(format!(
                "limit is {MAX_BODY_BYTES}"
            )));
        }
        held.grow(so_far + data.len())?;
        match &mut all {
            Some(all) => all.extend_from_slice(&data),
            None if first.is_empty() => first = data,
            None => {
                let mut joined = BytesMut::with_capacity(2 * (first.len() + data.len()));
                joined.extend_from_slice(&first);
                joined.extend_from_slice(&data);
                all = Some(joined);
            }
        }
    }
    Ok(all.map_or(first, BytesMut::freeze))
}

/// Reads and discards the rest of an unneeded request body, within those limits.
pub(crate) async fn drain<B>(body: &mut B)
where
    B: http_body::Body<Data = Bytes> + Unpin,
{
    let rest = async {
        let mut left = DRAINED_MAX;
        while left > 0 && !body.is_end_stream() {
            let Some(Ok(frame)) = body.frame().await else {
                return;
            };
            let length = frame.data_ref().map_or(0, Bytes::len);
            left = left.saturating_sub(length.max(1));
        }
    };
    // A slower client is disconnected.
    let _ = tokio::time::timeout(DRAIN_TIMEOUT, rest).await;
}

/// A body of these bytes.
#[must_use]
pub(crate) fn full(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).boxed_unsync()
}

/// Builds a streaming response body.
#[must_use]
pub fn stream(stream: impl Stream<Item = Bytes> + Send + 'static) -> Body {
    use futures::StreamExt as _;
    let frames = stream.map(|chunk| Ok::<_, Infallible>(Frame::data(chunk)));
    StreamBody::new(frames).boxed_unsync()
}

#[tokio::test]
async fn a_refused_body_of_any_valid_size_is_drained() {
    let chunks = vec![Bytes::from(vec![0; 1024]); MAX_BODY_BYTES / 1024];
    let mut body = stream(futures::stream::iter(chunks));
    drain(&mut body).await;
    assert!(body.frame().await.is_none());
}

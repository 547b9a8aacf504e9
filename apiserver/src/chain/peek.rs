//! Reads the start of a response body, to decide by its size what to do with it.

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use http_body_util::BodyExt as _;

use super::body;
use crate::serve::Body;

/// A body that has been read up to a limit.
pub(crate) enum Peeked {
    /// It ended within the limit.
    Whole(Bytes),
    /// It is longer. This body yields all of it, from the start.
    Longer(Body),
}

/// Reads until the body ends or more than `limit` bytes have come.
pub(crate) async fn peek(mut source: Body, limit: usize) -> Peeked {
    let (mut chunks, mut length) = (Vec::<Bytes>::new(), 0);
    while length <= limit {
        let Some(Ok(frame)) = source.frame().await else {
            return Peeked::Whole(chunks.concat().into());
        };
        if let Ok(chunk) = frame.into_data() {
            length += chunk.len();
            chunks.push(chunk);
        }
    }
    let rest = source.into_data_stream().map(Result::unwrap_or_default);
    Peeked::Longer(body::stream(stream::iter(chunks).chain(rest)))
}

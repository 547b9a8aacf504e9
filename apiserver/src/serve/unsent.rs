//! Limits what an HTTP/1 connection buffers of a response whose client has stopped reading.
//!
//! hyper takes up to 16 chunks or 1 MiB, and its only setting for that also limits the size of headers.

use std::sync::Arc;

use bytes::Bytes;
use futures::stream;
use http_body::Body as _;
use http_body_util::{BodyExt as _, StreamBody};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Body;

/// One is written while the next is made.
const CHUNKS: usize = 2;
/// hyper's own limit is enough for smaller chunks, which it also writes together.
const COUNTED_BYTES: usize = 8 << 10;

/// hyper drops a chunk once it has written it.
struct Unsent {
    data: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

pub(super) fn limit(body: Body) -> Body {
    if body.size_hint().exact().is_some() {
        return body;
    }
    let start = (body, Arc::new(Semaphore::new(CHUNKS)));
    let frames = stream::unfold(start, |(mut body, chunks)| async move {
        // The semaphore is never closed.
        let _permit = chunks.clone().acquire_owned().await.ok()?;
        let counted = |data: Bytes| match data.len() {
            ..COUNTED_BYTES => data,
            _ => Bytes::from_owner(Unsent { data, _permit }),
        };
        let frame = body.frame().await?.map(|it| it.map_data(counted));
        Some((frame, (body, chunks)))
    });
    Body::new(StreamBody::new(frames))
}

//! The limit on large objects that are being written at the same time.
//!
//! A write holds several decoded copies of its object while it waits for admission and the store, and a copy can take
//! forty times the size of the text. A small patch decodes the whole stored object too, so the controllers and the
//! kubelet could exhaust the memory with a few large pods.

use tokio::sync::{Semaphore, SemaphorePermit};

/// The bytes of bodies and stored objects that large writes decode at once. A larger write runs alone.
const CAPACITY: usize = 2 << 20;
/// Smaller writes never wait.
const EXEMPT: usize = 128 << 10;

/// Admits large writes in the order of their arrival.
pub(super) struct DecodeLimit(Semaphore);

impl Default for DecodeLimit {
    fn default() -> Self {
        Self(Semaphore::new(CAPACITY))
    }
}

impl DecodeLimit {
    /// Waits until this many bytes may be decoded. The request's timeout bounds the wait.
    pub(super) async fn acquire(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        if bytes <= EXEMPT {
            return None;
        }
        let permits = u32::try_from(bytes.min(CAPACITY)).expect("the capacity fits");
        self.0.acquire_many(permits).await.ok()
    }
}

/// Whether a body is YAML whose size says nothing of its memory. Most clients apply JSON, which has no aliases.
pub(super) fn may_have_aliases(headers: &http::HeaderMap, body: &[u8]) -> bool {
    let kind = headers.get(http::header::CONTENT_TYPE);
    let is_yaml = kind.is_some_and(|it| it.to_str().is_ok_and(|it| it.contains("yaml")));
    is_yaml
        && body.contains(&b'&')
        && body.contains(&b'*')
        && serde_json::from_slice::<serde::de::IgnoredAny>(body).is_err()
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn large_writes_wait_for_each_other_and_small_ones_do_not() {
        let limit = DecodeLimit::default();
        let oversized = limit.acquire(3 * CAPACITY).await;
        assert!(oversized.is_some());
        let mut waiting = pin!(limit.acquire(EXEMPT + 1));
        assert!(waiting.as_mut().now_or_never().is_none());
        assert!(limit.acquire(EXEMPT).now_or_never().is_some());
        drop(oversized);
        assert!(waiting.await.is_some());
    }
}

//! The limit on large objects that are being written at the same time.
//!
//! A write holds several decoded copies of its object while it waits for admission and the store, and a copy can take
//! forty times the size of the text. A small patch decodes the whole stored object too, so the controllers and the
//! kubelet could exhaust the memory with a few large pods.

use parking_lot::ReentrantMutex;
use tokio::sync::{Semaphore, SemaphorePermit};

/// The bytes of bodies and stored objects that large writes decode at once. A larger write runs alone.
const CAPACITY: usize = 2 << 20;
/// Smaller writes never wait.
const EXEMPT: usize = 128 << 10;

/// Admits large writes in the order of their arrival.
pub(super) struct DecodeLimit {
    bytes: Semaphore,
    computing: ReentrantMutex<()>,
}

impl Default for DecodeLimit {
    fn default() -> Self {
        Self {
            bytes: Semaphore::new(CAPACITY),
            computing: ReentrantMutex::new(()),
        }
    }
}

impl DecodeLimit {
    /// Waits until this many bytes may be decoded. The request's timeout bounds the wait.
    pub(super) async fn acquire(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        if bytes <= EXEMPT {
            return None;
        }
        let permits = u32::try_from(bytes.min(CAPACITY)).expect("the capacity fits");
        self.bytes.acquire_many(permits).await.ok()
    }

    /// Runs a step of an admitted write. It may take a second and 200 MiB, so it occupies no worker, and runs alone.
    pub(super) fn compute<T>(&self, step: impl FnOnce() -> T) -> T {
        crate::blocking::if_long(true, || {
            let _alone = self.computing.lock();
            step()
        })
    }
}

/// Whether a body's size says nothing of its memory: a JSON patch with copies, or YAML with aliases. Most clients apply
/// JSON, which has none.
pub(super) fn may_expand(headers: &http::HeaderMap, body: &[u8]) -> bool {
    #[derive(serde::Deserialize)]
    struct Operation {
        op: String,
    }
    let kind = headers.get(http::header::CONTENT_TYPE);
    let kind = kind.and_then(|it| it.to_str().ok()).unwrap_or_default();
    if kind.contains("json-patch") {
        let operations = serde_json::from_slice::<Vec<Operation>>(body);
        return !operations.is_ok_and(|all| all.iter().all(|it| it.op != "copy"));
    }
    kind.contains("yaml")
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

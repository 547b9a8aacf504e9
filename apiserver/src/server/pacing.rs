//! Lets large responses take turns, so that they delay no small request.
//!
//! A response is encoded and compressed as its client reads it, after the request has given up its seat. Thousands of
//! them would all be runnable, and each step of a node's Lease renewal would wait for a chunk of each. So after its
//! first large chunk, and then after each [`TURN_BYTES`], a response waits in a queue that lets only a few into the
//! runtime's.

use std::num::NonZero;
use std::sync::Arc;

use futures::stream;
use http::Response;
use http_body::Body as _;
use http_body_util::{BodyExt as _, StreamBody};
use tokio::sync::Semaphore;

use crate::serve::Body;

/// The events of an ordinary watch are smaller, and never wait.
const LARGE_BYTES: usize = 32 << 10;
/// What a response may send in one turn. On a server with 5,000 nodes a turn takes milliseconds to come, so this also
/// limits the throughput of all lists together.
const TURN_BYTES: usize = 1 << 20;

#[derive(Clone)]
pub(super) struct Pacer(Arc<Semaphore>);

impl Default for Pacer {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self(Arc::new(Semaphore::new(cores)))
    }
}

impl Pacer {
    pub(super) fn apply(&self, response: Response<Body>) -> Response<Body> {
        if response.body().size_hint().exact().is_some() {
            return response;
        }
        response.map(|body| {
            let start = (self.clone(), body, LARGE_BYTES);
            let frames = stream::unfold(start, |(pacer, mut body, mut allowed)| async move {
                if allowed == 0 {
                    pacer.turn().await;
                    allowed = TURN_BYTES;
                }
                let frame = body.frame().await?;
                let data = frame.as_ref().ok().and_then(|it| it.data_ref());
                if let Some(large) = data.filter(|it| it.len() >= LARGE_BYTES) {
                    allowed = allowed.saturating_sub(large.len());
                }
                Some((frame, (pacer, body, allowed)))
            });
            Body::new(StreamBody::new(frames))
        })
    }

    /// A task of its own holds the permit, since a response is not polled while its client pauses.
    async fn turn(&self) {
        let turns = self.0.clone();
        let waiting = tokio::spawn(async move {
            let _permit = turns.acquire().await;
            // The tasks that are runnable go first.
            tokio::task::yield_now().await;
        });
        // It fails only if the runtime is shutting down.
        _ = waiting.await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use bytes::Bytes;
    use futures::FutureExt as _;
    use tokio::task::yield_now;

    use super::*;
    use crate::chain::body;

    fn endless(pacer: &Pacer, chunk_bytes: usize) -> Body {
        let chunks = stream::repeat(Bytes::from(vec![0; chunk_bytes]));
        pacer.apply(Response::new(body::stream(chunks))).into_body()
    }

    /// How many chunks 100 responses produce while another task takes ten steps.
    async fn chunks_in_ten_steps(chunk_bytes: usize) -> usize {
        let pacer = Pacer(Arc::new(Semaphore::new(1)));
        let count = Arc::new(AtomicUsize::new(0));
        let mut readers = tokio::task::JoinSet::new();
        for _ in 0..100 {
            let (mut body, count) = (endless(&pacer, chunk_bytes), count.clone());
            readers.spawn(async move {
                while body.frame().await.is_some() {
                    count.fetch_add(1, Ordering::Relaxed);
                    yield_now().await;
                }
            });
        }
        let steps = tokio::spawn(async move {
            while count.load(Ordering::Relaxed) < 300 {
                yield_now().await;
            }
            count.store(0, Ordering::Relaxed);
            for _ in 0..10 {
                yield_now().await;
            }
            count.load(Ordering::Relaxed)
        });
        steps.await.unwrap()
    }

    #[tokio::test]
    async fn only_large_chunks_take_turns() {
        assert!((1..=20).contains(&chunks_in_ten_steps(TURN_BYTES).await));
        assert!(chunks_in_ten_steps(100).await > 500);
    }

    #[tokio::test]
    async fn a_turn_lasts_for_several_chunks() {
        let mut body = endless(&Pacer::default(), 64 << 10);
        for expected in [1, 16, 16] {
            assert!(body.frame().await.is_some());
            let without_waiting = std::iter::from_fn(|| body.frame().now_or_never());
            assert_eq!(1 + without_waiting.count(), expected);
        }
    }

    #[tokio::test]
    async fn a_paused_reader_holds_no_turn() {
        let pacer = Pacer(Arc::new(Semaphore::new(1)));
        let [mut paused, mut reading] = [(); 2].map(|()| endless(&pacer, LARGE_BYTES));
        assert!(paused.frame().await.is_some());
        assert!(paused.frame().now_or_never().is_none());
        for _ in 0..3 {
            assert!(reading.frame().await.is_some());
        }
    }
}

use std::cell::RefCell;

use tokio::time::{Instant, timeout};

use super::*;

/// The keys that are handled within `time` on a paused clock, without any event, and when.
async fn handled(count: usize, time: Duration) -> Vec<(usize, Instant)> {
    let (queue, log) = (Queue::default(), RefCell::new(Vec::new()));
    let handle = |key| {
        log.borrow_mut().push((key, Instant::now()));
        std::future::ready(Next::Done)
    };
    let _ = timeout(time, run(&queue, 1, || (0..count).collect(), handle)).await;
    log.into_inner()
}

#[tokio::test(start_paused = true)]
async fn every_key_is_reconciled_once_per_period() {
    let log = handled(2, PERIOD * 5 / 2).await;
    assert_eq!(Vec::from_iter(log.iter().map(|it| it.0)), [0, 1, 0, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_large_cluster_is_resynced_in_batches() {
    let log = handled(150_000, PERIOD + BATCH_INTERVAL * 3001).await;
    assert!(log.iter().map(|it| it.0).eq(0..150_000));
    assert!(log.chunk_by(|a, b| a.1 == b.1).all(|it| it.len() == BATCH));
}

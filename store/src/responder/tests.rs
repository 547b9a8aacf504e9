use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use super::*;
use crate::apply::Reply;

/// Submits `count` results of each kind, and waits until all are delivered.
fn assert_all_delivered(responder: &Responder, count: usize) {
    let (waiters, ready): (Vec<ReadWaiter>, Vec<_>) =
        (0..count).map(|_| oneshot::channel()).unzip();
    let (proposers, receivers): (Vec<ProposalWaiter>, Vec<_>) =
        (0..count).map(|_| oneshot::channel()).unzip();
    responder.reads(waiters);
    let outcomes = proposers
        .into_iter()
        .map(|waiter| (waiter, Ok(Reply::Done)));
    responder.outcomes(outcomes.collect());
    for ready in ready {
        assert_eq!(ready.blocking_recv(), Ok(Ok(())));
    }
    for receivers in receivers {
        let outcome = receivers.blocking_recv().unwrap().unwrap();
        assert_eq!(outcome.unwrap(), Reply::Done);
    }
}

#[test]
fn small_and_large_batches_are_delivered() {
    let runtime = Runtime::new().unwrap();
    let responder = Responder::start(runtime.handle(), Threads::for_writers());
    for count in [
        0,
        1,
        INLINE_BATCH_MAX,
        INLINE_BATCH_MAX + 1,
        10 * INLINE_BATCH_MAX,
    ] {
        assert_all_delivered(&responder, count);
    }
    // Without the runtime, the producer delivers inline.
    drop(runtime);
    assert_all_delivered(&responder, 10 * INLINE_BATCH_MAX);
}

#[test]
fn a_full_queue_delivers_inline() {
    // Its task never runs.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    let responder = Responder::start(runtime.handle(), Threads::for_writers());
    let batch = || (0..=INLINE_BATCH_MAX).map(|_| oneshot::channel::<Result<(), _>>());
    let mut waiting = Vec::new();
    for _ in 0..BATCHES_MAX {
        let (waiters, ready): (Vec<_>, Vec<_>) = batch().unzip();
        responder.reads(waiters);
        waiting.extend(ready);
    }
    assert!(
        waiting[0].try_recv().is_err(),
        "the delivery task has not run"
    );
    let (waiters, ready): (Vec<_>, Vec<_>) = batch().unzip();
    responder.reads(waiters);
    for mut ready in ready {
        assert_eq!(ready.try_recv(), Ok(Ok(())));
    }
}

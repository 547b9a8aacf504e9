use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use super::*;
use crate::apply::Reply;

/// Submits `count` results of each kind, and waits until all are delivered.
fn all_are_told(answers: &Responder, count: usize) {
    let (waiters, ready): (Vec<ReadWaiter>, Vec<_>) =
        (0..count).map(|_| oneshot::channel()).unzip();
    let (proposers, told): (Vec<ProposalWaiter>, Vec<_>) =
        (0..count).map(|_| oneshot::channel()).unzip();
    answers.reads(waiters);
    let outcomes = proposers
        .into_iter()
        .map(|waiter| (waiter, Ok(Reply::Done)));
    answers.outcomes(outcomes.collect());
    for ready in ready {
        assert_eq!(ready.blocking_recv(), Ok(Ok(())));
    }
    for told in told {
        let outcome = told.blocking_recv().unwrap().unwrap();
        assert_eq!(outcome.unwrap(), Reply::Done);
    }
}

#[test]
fn small_and_large_batches_are_delivered() {
    let runtime = Runtime::new().unwrap();
    let answers = Responder::start(runtime.handle(), Threads::for_writers());
    for count in [
        0,
        1,
        INLINE_BATCH_MAX,
        INLINE_BATCH_MAX + 1,
        10 * INLINE_BATCH_MAX,
    ] {
        all_are_told(&answers, count);
    }
    // Without the runtime, the producer delivers inline.
    drop(runtime);
    all_are_told(&answers, 10 * INLINE_BATCH_MAX);
}

#[test]
fn a_full_queue_delivers_inline() {
    // Its task never runs.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    let answers = Responder::start(runtime.handle(), Threads::for_writers());
    let batch = || (0..=INLINE_BATCH_MAX).map(|_| oneshot::channel::<Result<(), _>>());
    let mut waiting = Vec::new();
    for _ in 0..BATCHES_MAX {
        let (waiters, ready): (Vec<_>, Vec<_>) = batch().unzip();
        answers.reads(waiters);
        waiting.extend(ready);
    }
    assert!(waiting[0].try_recv().is_err(), "nobody could have told it");
    let (waiters, ready): (Vec<_>, Vec<_>) = batch().unzip();
    answers.reads(waiters);
    for mut ready in ready {
        assert_eq!(ready.try_recv(), Ok(Ok(())));
    }
}

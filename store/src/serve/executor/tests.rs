use hyper::rt::Executor as _;

use super::*;

#[tokio::test]
async fn the_first_requests_run_inline_and_further_ones_are_spawned() {
    const MORE: usize = 3;
    let requests = RequestExecutor::default();
    let connection = requests.executor.run(async {});
    let completed = Arc::new(AtomicUsize::new(0));
    for _ in 0..INLINE_MAX + MORE {
        let completed = completed.clone();
        requests.execute(async move {
            completed.fetch_add(1, Ordering::Relaxed);
        });
    }
    // The connection is not polled yet, but the spawned tasks are.
    tokio::task::yield_now().await;
    assert_eq!(completed.load(Ordering::Relaxed), MORE);
    connection.await;
    assert_eq!(completed.load(Ordering::Relaxed), INLINE_MAX + MORE);

    // A finished request frees its inline slot.
    assert_eq!(requests.inline_count.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn watch_streams_and_transactions_run_inline_and_leave_the_slots_to_other_requests() {
    let requests = RequestExecutor::default();
    let connection = requests.executor.run(async {});
    let completed = Arc::new(AtomicUsize::new(0));
    for path in ["/etcdserverpb.Watch/Watch", "/etcdserverpb.KV/Txn"]
        .repeat(50)
        .into_iter()
        .chain(["/etcdserverpb.KV/Put"])
    {
        let completed = completed.clone();
        requests.announce(path);
        requests.execute(async move {
            completed.fetch_add(1, Ordering::Relaxed);
        });
    }
    tokio::task::yield_now().await;
    assert_eq!(completed.load(Ordering::Relaxed), 0);
    connection.await;
    assert_eq!(completed.load(Ordering::Relaxed), 101);
}

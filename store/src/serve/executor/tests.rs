use hyper::rt::Executor as _;

use super::*;

#[tokio::test]
async fn the_first_requests_run_inline_and_further_ones_are_spawned() {
    const MORE: usize = 3;
    let requests = RequestExecutor::default();
    let connection = requests.executor.run(async {});
    let answered = Arc::new(AtomicUsize::new(0));
    for _ in 0..PARTS_MAX + MORE {
        let answered = answered.clone();
        requests.execute(async move {
            answered.fetch_add(1, Ordering::Relaxed);
        });
    }
    // The connection is not polled yet, but the spawned tasks are.
    tokio::task::yield_now().await;
    assert_eq!(answered.load(Ordering::Relaxed), MORE);
    connection.await;
    assert_eq!(answered.load(Ordering::Relaxed), PARTS_MAX + MORE);

    // A finished request frees its inline slot.
    assert_eq!(requests.parts.load(Ordering::Relaxed), 0);
}

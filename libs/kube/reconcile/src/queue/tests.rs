use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

fn taken(queue: &Queue<&'static str>) -> Option<&'static str> {
    use futures::FutureExt;
    queue.take().now_or_never()
}

#[tokio::test]
async fn keys_are_deduplicated() {
    let queue = Queue::default();
    queue.add("a");
    queue.add("b");
    queue.add("a");
    assert_eq!(taken(&queue), Some("a"));
    assert_eq!(taken(&queue), Some("b"));
    assert_eq!(taken(&queue), None);
}

#[tokio::test]
async fn an_active_key_waits_for_its_worker() {
    let queue = Queue::default();
    queue.add("a");
    assert_eq!(taken(&queue), Some("a"));
    queue.add("a");
    assert_eq!(taken(&queue), None);
    queue.done(&"a", Next::Done);
    assert_eq!(taken(&queue), Some("a"));
    queue.done(&"a", Next::Done);
    assert_eq!(taken(&queue), None);
}

#[tokio::test(start_paused = true)]
async fn the_earlier_of_two_delays_applies() {
    let queue = Queue::default();
    let start = Instant::now();
    queue.add_after("a", Duration::from_secs(9));
    queue.add_after("a", Duration::from_secs(3));
    queue.add_after("a", Duration::from_secs(5));
    assert_eq!(queue.take().await, "a");
    assert_eq!(start.elapsed().as_secs(), 3);
    queue.done(&"a", Next::After(Duration::from_secs(7)));
    assert_eq!(queue.take().await, "a");
    assert_eq!(start.elapsed().as_secs(), 10);
    queue.done(&"a", Next::Done);
    assert_eq!(taken(&queue), None);
}

#[tokio::test(start_paused = true)]
async fn a_failed_key_is_retried_until_it_succeeds() {
    let queue = Queue::default();
    let tries = AtomicUsize::new(0);
    queue.add("a");
    let work = queue.work(2, |_| async {
        match tries.fetch_add(1, Ordering::Relaxed) {
            4 => Next::Done,
            _ => Next::Retry,
        }
    });
    let start = Instant::now();
    assert!(
        tokio::time::timeout(Duration::from_secs(60), work)
            .await
            .is_err()
    );
    assert_eq!(tries.load(Ordering::Relaxed), 5);
    assert_eq!(start.elapsed().as_secs(), 60);
}

#[tokio::test]
async fn several_workers_share_the_keys() {
    let queue = Queue::default();
    for key in 0..50 {
        queue.add(key);
    }
    let busy = AtomicUsize::new(0);
    let most = AtomicUsize::new(0);
    let (done, mut all) = tokio::sync::mpsc::channel(50);
    let work = queue.work(4, |key: i32| {
        let (busy, most, done) = (&busy, &most, done.clone());
        async move {
            most.fetch_max(busy.fetch_add(1, Ordering::Relaxed) + 1, Ordering::Relaxed);
            tokio::task::yield_now().await;
            busy.fetch_sub(1, Ordering::Relaxed);
            done.try_send(key).unwrap();
            Next::Done
        }
    });
    let collect = async {
        let mut keys = Vec::new();
        for _ in 0..50 {
            keys.push(all.recv().await.unwrap());
        }
        keys.sort_unstable();
        keys
    };
    tokio::select! {
        never = work => match never {},
        keys = collect => assert_eq!(keys, (0..50).collect::<Vec<_>>()),
    }
    assert_eq!(most.load(Ordering::Relaxed), 4);
}

#[tokio::test(start_paused = true)]
async fn an_endless_delay_does_not_overflow() {
    let queue = Queue::default();
    queue.add_after("late", Duration::MAX);
    queue.add_after("soon", Duration::from_secs(1));
    assert_eq!(queue.take().await, "soon");
}

#[tokio::test(start_paused = true)]
async fn a_named_queue_exports_its_metrics() {
    let assert_has = |samples: &[(&str, u32)]| {
        let text = prometheus::TextEncoder::new().encode_to_string(&prometheus::gather());
        let text = text.unwrap();
        for (name, value) in samples {
            let line = format!("workqueue_{name}{{name=\"measured\"}} {value}\n");
            assert!(text.contains(&line), "{line}{text}");
        }
    };
    let queue = Queue::default().named("measured");
    for key in [1, 2, 2, 3] {
        queue.add(key);
    }
    let first = queue.take().await;
    tokio::time::advance(Duration::from_secs(2)).await;
    queue.take().await;
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_has(&[
        ("adds_total", 3),
        ("depth", 1),
        ("queue_duration_seconds_sum", 2),
        ("unfinished_work_seconds", 4),
        ("longest_running_processor_seconds", 3),
    ]);
    queue.done(&first, Next::Retry);
    assert_has(&[
        ("retries_total", 1),
        ("work_duration_seconds_sum", 3),
        ("unfinished_work_seconds", 1),
    ]);
    drop(queue);
    assert_has(&[("depth", 0)]);
}

#[tokio::test]
async fn recent_keys_take_turns_with_the_backlog() {
    let queue = Queue::default();
    for key in ["a", "b", "c", "changed", "d", "urgent"] {
        queue.add(key);
    }
    queue.move_to_backlog(|key| *key == "urgent");
    queue.add("new");
    queue.add("changed");
    let order: Vec<_> = std::iter::from_fn(|| taken(&queue)).collect();
    assert_eq!(order, ["urgent", "a", "new", "b", "changed", "c", "d"]);
}

use serde_json::json;

use super::*;
use crate::fixture::pod;

fn with(name: &str, priority: i32) -> Arc<Pod> {
    Arc::new(pod(name, json!({"priority": priority})))
}

fn second(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn name(pod: Option<Arc<Pod>>) -> Option<String> {
    pod.map(|pod| pod.name.clone())
}

#[test]
fn pods_are_ordered_by_priority_and_then_by_age() {
    let (mut queue, start) = (Queue::default(), Instant::now());
    for (at, (name, priority)) in [("a", 0), ("b", 5), ("c", 5), ("d", 9)]
        .into_iter()
        .enumerate()
    {
        queue.set(with(name, priority), start + second(at as u64));
    }
    let mut order = Vec::new();
    while let Some(pod) = queue.take(start + second(9)) {
        order.push(pod.name.clone());
    }
    assert_eq!(order, ["d", "b", "c", "a"]);
}

#[test]
fn unschedulable_pods_wait_for_an_event_and_then_back_off() {
    let (mut queue, start) = (Queue::default(), Instant::now());
    queue.set(with("a", 0), start);
    queue.set(with("b", 0), start);
    queue.take(start);
    queue.mark_unschedulable("a", UnschedulablePlugins::from(["X"]), start);
    queue.handle_event(start, |_, unschedulable_plugins| {
        unschedulable_plugins.contains("Y")
    });
    assert_eq!(name(queue.take(start)), Some("b".to_owned()));
    assert_eq!(name(queue.take(start)), None);
    queue.set(with("c", 0), start);
    queue.handle_event(start, |_, unschedulable_plugins| {
        unschedulable_plugins.contains("X")
    });
    // It backs off while other pods are active.
    assert_eq!(queue.next(), Some(start + second(1)));
    assert_eq!(name(queue.take(start)), Some("c".to_owned()));
    assert_eq!(name(queue.take(start)), Some("a".to_owned()));
}

#[test]
fn the_backoff_grows_and_is_never_skipped_after_an_error() {
    let (mut queue, mut now) = (Queue::default(), Instant::now());
    queue.set(with("a", 0), now);
    for expected in [1, 2, 4, 8, 10, 10] {
        assert!(queue.take(now).is_some());
        queue.failed("a", now);
        assert_eq!(queue.next(), Some(now + second(expected)));
        assert!(queue.take(now + second(expected) / 2).is_none());
        now += second(expected);
    }
}

#[test]
fn gated_pods_are_not_scheduled() {
    let (mut queue, now) = (Queue::default(), Instant::now());
    let gated = pod("a", json!({"schedulingGates": [{"name": "g"}]}));
    queue.set(Arc::new(gated), now);
    assert!(queue.take(now).is_none());
    assert_eq!(queue.next(), None);
    queue.set(with("a", 0), now);
    assert_eq!(name(queue.take(now)), Some("a".to_owned()));
}

#[test]
fn a_preemptor_is_scheduled_after_its_preemption() {
    let (mut queue, now) = (Queue::default(), Instant::now());
    queue.set(with("a", 0), now);
    queue.take(now);
    queue.mark_unschedulable("a", UnschedulablePlugins::from(["X"]), now);
    queue.set_busy("a", true, now);
    queue.handle_event(now, |_, _| true);
    assert!(queue.take(now).is_none());
    queue.set_busy("a", false, now);
    assert!(queue.take(now).is_some());
}

#[test]
fn unschedulable_pods_are_retried_after_a_timeout() {
    let (mut queue, now) = (Queue::default(), Instant::now());
    queue.set(with("a", 0), now);
    queue.take(now);
    queue.mark_unschedulable("a", UnschedulablePlugins::from(["X"]), now);
    assert_eq!(queue.next(), Some(now + MAX_UNSCHEDULABLE_TIME));
    assert!(queue.take(now + MAX_UNSCHEDULABLE_TIME).is_some());
    assert!(queue.remove("a").is_some());
    assert_eq!(queue.next(), None);
}

use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

fn ready(since: i64) -> PodSummary {
    let since = Timestamp::from_second(since).unwrap().to_string();
    let condition = json!({"type": "Ready", "status": "True", "lastTransitionTime": since});
    PodSummary::from_json(&json!({"status": {"conditions": [condition]}}))
}

#[test]
fn a_pod_is_available_once_it_was_ready_for_long_enough() {
    let now = Timestamp::from_second(100).unwrap();
    for (since, seconds, expected, left) in [
        (100, 0, true, None),
        (100, 10, false, Some(10)),
        (91, 10, false, Some(1)),
        (90, 10, true, Some(0)),
    ] {
        let pod = ready(since);
        assert_eq!(
            is_available(&pod, seconds, now),
            expected,
            "{since} {seconds}"
        );
        let left = left.map(Duration::from_secs);
        assert_eq!(available_in(&pod, seconds, now), left);
    }
    assert!(!is_available(&PodSummary::from_json(&json!({})), 0, now));
}

#[tokio::test]
async fn slow_start_stops_after_the_first_failure() {
    let tried = AtomicUsize::new(0);
    let failing = slow_start(100, async |_| {
        tried.fetch_add(1, Ordering::Relaxed);
        Err(Error::Malformed("no".to_owned()))
    });
    assert!(failing.await.is_err());
    assert_eq!(tried.load(Ordering::Relaxed), 1);
    let all = AtomicUsize::new(0);
    slow_start(100, async |_| {
        all.fetch_add(1, Ordering::Relaxed);
        Ok(())
    })
    .await
    .unwrap();
    assert_eq!(all.load(Ordering::Relaxed), 100);
}

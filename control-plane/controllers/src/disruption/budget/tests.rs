use serde_json::{Value, json};

use super::*;

fn pods(ready: &[bool]) -> Vec<Arc<PodSummary>> {
    let pod = |(at, ready): (usize, &bool)| {
        let ready = if *ready { "True" } else { "False" };
        let pod = json!({"metadata": {"name": at.to_string()},
                         "status": {"conditions": [{"type": "Ready", "status": ready}]}});
        Arc::new(PodSummary::from_json(&pod))
    };
    ready.iter().enumerate().map(pod).collect()
}

fn budget(spec: Value, status: Value) -> PodDisruptionBudget {
    serde_json::from_value(json!({"metadata": {"generation": 1}, "spec": spec, "status": status}))
        .unwrap()
}

#[test]
fn healthy_pods_beyond_the_minimum_may_be_disrupted() {
    let now = Timestamp::UNIX_EPOCH;
    for (spec, ready, expected, desired, allowed) in [
        (json!({"minAvailable": 2}), vec![true, true, true], 3, 2, 1),
        (json!({"minAvailable": 2}), vec![true, true, false], 3, 2, 0),
        (
            json!({"minAvailable": "50%"}),
            vec![true, true, true],
            5,
            3,
            0,
        ),
        (
            json!({"maxUnavailable": 1}),
            vec![true, true, true],
            3,
            2,
            1,
        ),
        (
            json!({"maxUnavailable": "30%"}),
            vec![true, true, true],
            3,
            2,
            1,
        ),
        (json!({"maxUnavailable": 1}), vec![], 0, 0, 0),
    ] {
        let (status, _) = compute_status(
            &budget(spec.clone(), json!({})),
            &pods(&ready),
            expected,
            now,
        );
        let actual = (status.desired_healthy, status.disruptions_allowed);
        assert_eq!(actual, (Some(desired), Some(allowed)), "{spec} {ready:?}");
    }
}

#[test]
fn an_evicted_pod_counts_as_disrupted_until_a_timeout() {
    let now: Timestamp = "2026-01-01T00:01:00Z".parse().unwrap();
    let evicted = |at: &str| {
        budget(
            json!({"minAvailable": 1}),
            json!({"disruptedPods": {"0": at}}),
        )
    };
    let (soon, next) = compute_status(
        &evicted("2026-01-01T00:00:00Z"),
        &pods(&[true, true]),
        2,
        now,
    );
    assert_eq!(
        (soon.current_healthy, soon.disruptions_allowed),
        (Some(1), Some(0))
    );
    assert_eq!(next, Some(Duration::from_secs(61)));
    let (later, next) = compute_status(
        &evicted("2025-12-31T00:00:00Z"),
        &pods(&[true, true]),
        2,
        now,
    );
    assert_eq!((later.disruptions_allowed, next), (Some(1), None));
    assert_eq!(later.disrupted_pods, None);
}

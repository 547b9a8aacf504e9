use serde_json::json;

use super::*;

#[test]
fn by_default_scaling_up_is_fast_and_scaling_down_is_delayed() {
    let start: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
    let at = |seconds| start + SignedDuration::from_secs(seconds);
    let mut history = ScalingHistory::default();
    let grown = history.decide(None, 3, 20, (1, 10), at(0));
    assert_eq!((grown.replicas, grown.limited.1), (7, "ScaleUpLimit"));
    history.change(4, at(0));
    // Not again within the same period.
    assert_eq!(history.decide(None, 7, 20, (1, 10), at(10)).replicas, 7);
    let most = history.decide(None, 7, 20, (1, 10), at(20));
    assert_eq!((most.replicas, most.limited.1), (10, "TooManyReplicas"));
    let soon = history.decide(None, 10, 1, (2, 10), at(30));
    assert_eq!((soon.replicas, soon.able.0), (10, "ScaleDownStabilized"));
    let later = history.decide(None, 10, 1, (2, 10), at(400));
    assert_eq!((later.replicas, later.limited.1), (2, "TooFewReplicas"));
}

#[test]
fn behavior_overrides_the_default_policies() {
    let behavior = json!({"scaleDown": {"stabilizationWindowSeconds": 0, "policies": [
                              {"type": "Pods", "value": 1, "periodSeconds": 60}, {"type": "Percent", "value": 50, "periodSeconds": 60}],
                              "selectPolicy": "Min"},
                          "scaleUp": {"selectPolicy": "Disabled"}});
    let behavior: HorizontalPodAutoscalerBehavior = serde_json::from_value(behavior).unwrap();
    let now = Timestamp::UNIX_EPOCH;
    let decide = |recommended| {
        ScalingHistory::default()
            .decide(Some(&behavior), 10, recommended, (1, 100), now)
            .replicas
    };
    assert_eq!(decide(1), 9);
    assert_eq!(decide(50), 10);
}

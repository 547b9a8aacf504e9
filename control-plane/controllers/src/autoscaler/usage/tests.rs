use serde_json::json;

use super::*;

const NOW: &str = "2026-01-01T01:00:00Z";

/// Pods from `name phase`, each requesting 500m CPU and started an hour ago.
fn pods(all: &[&str]) -> Vec<Arc<Pod>> {
    let pod = |text: &&str| {
        let (name, phase) = text.split_once(' ').unwrap();
        let pod = json!({
            "metadata": {"name": name},
            "spec": {"containers": [{"name": "c", "resources": {"requests": {"cpu": "500m"}}}]},
            "status": {"phase": phase, "startTime": "2026-01-01T00:00:00Z", "conditions": [
                {"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:10Z"}]},
        });
        Arc::new(serde_json::from_value(pod).unwrap())
    };
    all.iter().map(pod).collect()
}

fn usage(all: &[(&str, &str)]) -> BTreeMap<String, Usage> {
    let item = |(name, cpu): &(&str, &str)| {
        json!({"metadata": {"name": name}, "timestamp": NOW, "window": "15s",
               "containers": [{"name": "c", "usage": {"cpu": cpu}}]})
    };
    read(&all.iter().map(item).collect::<Vec<_>>(), "cpu", "")
}

#[test]
fn replicas_are_proportional_to_usage() {
    let two = ["a Running", "b Running"];
    for (existing, used, expected) in [
        (&two[..], vec![("a", "250m"), ("b", "250m")], Ok((2, 50))),
        (&two[..], vec![("a", "500m"), ("b", "500m")], Ok((4, 100))),
        (&two[..], vec![("a", "50m"), ("b", "50m")], Ok((1, 10))),
        // Within the tolerance of 10%.
        (&two[..], vec![("a", "270m"), ("b", "270m")], Ok((2, 54))),
        // A pod without metrics counts as idle when scaling up, and as fully used when scaling down.
        (&two[..], vec![("a", "500m")], Ok((2, 100))),
        (&two[..], vec![("a", "50m")], Ok((2, 10))),
        (
            &["a Running", "b Pending"][..],
            vec![("a", "2")],
            Ok((8, 400)),
        ),
        (&two[..], vec![], Err(Error::NoMetrics)),
        (&[][..], vec![], Err(Error::NoPods)),
    ] {
        let (now, target) = (NOW.parse().unwrap(), Target::Utilization(50));
        let found = propose(
            &pods(existing),
            &usage(&used),
            ("cpu", ""),
            target,
            2,
            0.1,
            now,
        );
        let found = found.map(|it| (it.replicas, it.utilization.unwrap()));
        assert_eq!(found, expected, "{existing:?} {used:?}");
    }
    let (now, target) = (NOW.parse().unwrap(), Target::Value(100));
    let used = usage(&[("a", "200m"), ("b", "200m")]);
    let found = propose(&pods(&two), &used, ("cpu", ""), target, 2, 0.1, now).unwrap();
    assert_eq!(
        found,
        Proposal {
            replicas: 4,
            utilization: None,
            average: 200
        }
    );
}

#[test]
fn a_pod_level_request_counts_without_overhead() {
    let spec = json!({
        "resources": {"requests": {"cpu": "200m"}},
        "overhead": {"cpu": "50m"},
        "containers": [{"name": "c"}],
    });
    let pod: Pod =
        serde_json::from_value(json!({"metadata": {"name": "a"}, "spec": spec})).unwrap();
    assert_eq!(request(&pod, "cpu", ""), Ok(200));
    assert!(request(&pod, "cpu", "c").is_err());
}

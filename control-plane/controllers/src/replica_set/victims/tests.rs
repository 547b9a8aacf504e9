use serde_json::{Value, json};

use super::*;

const NOW: &str = "2026-01-02T00:00:00Z";

fn pod(name: &str, more: &[(&str, Value)]) -> Arc<PodSummary> {
    let mut pod = json!({
        "metadata": {"name": name, "uid": name, "annotations": {}, "creationTimestamp": "2026-01-01T00:00:00Z"},
        "spec": {"nodeName": name, "containers": []},
        "status": {"phase": "Running", "conditions": [
            {"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}]},
    });
    for (pointer, value) in more {
        *pod.pointer_mut(pointer).unwrap() = value.clone();
    }
    Arc::new(PodSummary::from_json(&pod))
}

/// The name of the pod that is deleted first, in either input order.
fn first(a: &Arc<PodSummary>, b: &Arc<PodSummary>, related: &[Arc<PodSummary>]) -> String {
    let now = NOW.parse().unwrap();
    let one = select(&[a.clone(), b.clone()], related, 1, now);
    let other = select(&[b.clone(), a.clone()], related, 1, now);
    assert_eq!(one[0].name, other[0].name);
    one[0].name.clone()
}

#[test]
fn the_least_valuable_pods_are_deleted_first() {
    let stays = pod("stays", &[]);
    let not_ready = json!([{"type": "Ready", "status": "False"}]);
    let later =
        json!([{"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T23:00:00Z"}]);
    let restarted = json!({"phase": "Running", "containerStatuses": [
        {"name": "c", "image": "", "imageID": "", "ready": true, "restartCount": 3}],
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}]});
    for (why, more) in [
        ("no node", vec![("/spec/nodeName", json!(""))]),
        ("pending", vec![("/status/phase", json!("Pending"))]),
        ("not ready", vec![("/status/conditions", not_ready)]),
        (
            "cheap",
            vec![(
                "/metadata/annotations",
                json!({"controller.kubernetes.io/pod-deletion-cost": "-5"}),
            )],
        ),
        ("ready later", vec![("/status/conditions", later)]),
        ("restarted", vec![("/status", restarted)]),
        (
            "younger",
            vec![("/metadata/creationTimestamp", json!("2026-01-01T23:00:00Z"))],
        ),
    ] {
        assert_eq!(first(&pod("goes", &more), &stays, &[]), "goes", "{why}");
    }
}

#[test]
fn the_ranking_is_a_total_order() {
    // A mix of equal and similar ready times, with varying restart counts.
    let pods: Vec<Arc<PodSummary>> = (0..200)
        .map(|at| {
            let since = format!("2026-01-01T23:{:02}:00Z", at * 7 % 60);
            let status = json!({
                "phase": "Running",
                "containerStatuses": [
                    {"name": "c", "image": "", "imageID": "", "ready": true, "restartCount": at * 11 % 5}],
                "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": since}],
            });
            let name = format!("{}", at * 37 % 200);
            pod(&name, &[("/status", status), ("/spec/nodeName", json!("n"))])
        })
        .collect();
    let now = NOW.parse().unwrap();
    let names = |pods: &[Arc<PodSummary>]| -> Vec<String> {
        let chosen = select(pods, &[], pods.len(), now);
        chosen.iter().map(|pod| pod.name.clone()).collect()
    };
    let turned: Vec<Arc<PodSummary>> = pods.iter().rev().cloned().collect();
    assert_eq!(names(&pods), names(&turned));
}

#[test]
fn colocated_pods_are_deleted_first() {
    let (alone, together) = (pod("a", &[]), pod("b", &[]));
    let other = pod("c", &[("/spec/nodeName", json!("b"))]);
    let related = [alone.clone(), together.clone(), other];
    assert_eq!(first(&alone, &together, &related), "b");
}

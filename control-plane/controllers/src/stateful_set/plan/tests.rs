use serde_json::{Value, json};

use super::*;

fn set(replicas: i32, more: Value) -> StatefulSet {
    let mut set = json!({
        "metadata": {"name": "s", "namespace": "n", "uid": "u"},
        "spec": {"replicas": replicas, "selector": {}, "serviceName": "svc", "template": {"spec": {"containers": []}},
                 "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}},
    });
    set["spec"]
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    serde_json::from_value(set).unwrap()
}

fn revision(name: &str) -> ControllerRevision {
    serde_json::from_value(json!({"metadata": {"name": name}, "revision": 1})).unwrap()
}

/// Pods from `ordinal revision state`, where the state is `ready`, `bad`, `to_delete` or `failed`.
fn pods(all: &[&str]) -> Vec<Arc<PodSummary>> {
    let pod = |text: &&str| {
        let parts: Vec<_> = text.split(' ').collect();
        let name = format!("s-{}", parts[0]);
        let ready = if parts[2] == "bad" { "False" } else { "True" };
        let mut pod = json!({
            "metadata": {"name": name, "uid": name, "labels": {
                history::HASH: parts[1], "statefulset.kubernetes.io/pod-name": name}},
            "status": {"phase": if parts[2] == "failed" { "Failed" } else { "Running" },
                       "conditions": [{"type": "Ready", "status": ready}]},
        });
        if parts[2] == "ending" {
            pod["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        }
        Arc::new(PodSummary::from_json(&pod))
    };
    all.iter().map(pod).collect()
}

fn steps(set: &StatefulSet, existing: &[&str]) -> String {
    let (old, new, pods) = (revision("old"), revision("new"), pods(existing));
    let steps = StatefulSetView::new(set, [&old, &new], &pods, Timestamp::UNIX_EPOCH).steps();
    let shown = steps.iter().filter_map(|step| match step {
        PodAction::Create(pod) => Some(format!(
            "+{}:{}",
            pod.name_any(),
            pod.labels()[history::HASH]
        )),
        PodAction::Delete(pod) => Some(format!("-{}", pod.name)),
        PodAction::Correct(pod) => Some(format!("~{}", pod.name)),
        PodAction::Claims(_) => None,
    });
    shown.collect::<Vec<_>>().join(" ")
}

#[test]
fn ordered_ready_creates_and_deletes_one_pod_at_a_time() {
    for (replicas, existing, expected) in [
        (3, vec![], "+s-0:new"),
        (3, vec!["0 new bad"], ""),
        (3, vec!["0 new ready"], "+s-1:new"),
        (3, vec!["0 new ready", "2 new ready"], "+s-1:new"),
        (1, vec!["0 new ready", "1 new ready", "2 new ready"], "-s-2"),
        (1, vec!["0 new ready", "1 new ready", "2 new ending"], ""),
        (1, vec!["0 new bad", "1 new ready"], ""),
        (1, vec!["0 new failed"], "-s-0"),
        (0, vec!["0 new ready"], "-s-0"),
    ] {
        assert_eq!(
            steps(&set(replicas, json!({})), &existing),
            expected,
            "{replicas} {existing:?}"
        );
    }
}

#[test]
fn parallel_handles_all_pods_at_once() {
    let parallel = |replicas| set(replicas, json!({"podManagementPolicy": "Parallel"}));
    assert_eq!(steps(&parallel(3), &["1 new bad"]), "+s-0:new +s-2:new");
    assert_eq!(
        steps(&parallel(0), &["0 new ready", "1 new bad"]),
        "-s-1 -s-0"
    );
    let with_a_gap = ["0 new ready", "2 new ready", "3 new ready"];
    assert_eq!(steps(&parallel(2), &with_a_gap), "-s-3 -s-2 +s-1:new");
}

#[test]
fn updates_proceed_from_the_highest_ordinal_to_the_partition() {
    let all = ["0 old ready", "1 old ready", "2 old ready"];
    assert_eq!(steps(&set(3, json!({})), &all), "-s-2");
    assert_eq!(
        steps(
            &set(3, json!({})),
            &["0 old ready", "1 old ready", "2 new bad"]
        ),
        ""
    );
    assert_eq!(
        steps(
            &set(3, json!({})),
            &["0 old ready", "1 old ready", "2 new ready"]
        ),
        "-s-1"
    );
    let strategy = |rolling: Value| json!({"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling}});
    let canary = set(3, strategy(json!({"partition": 2})));
    assert_eq!(
        steps(&canary, &["0 old ready", "1 old ready", "2 new ready"]),
        ""
    );
    // A missing pod below the partition is recreated in the old revision.
    assert_eq!(steps(&canary, &["1 old ready", "2 new ready"]), "+s-0:old");
    let two = set(3, strategy(json!({"partition": 0, "maxUnavailable": 2})));
    assert_eq!(steps(&two, &all), "-s-2 -s-1");
    let by_hand = set(3, json!({"updateStrategy": {"type": "OnDelete"}}));
    assert_eq!(steps(&by_hand, &all), "");
}

#[test]
fn the_status_counts_revisions_until_all_have_the_new_one() {
    let (set, old, new) = (set(2, json!({})), revision("old"), revision("new"));
    let half = pods(&["0 old ready", "1 new ready"]);
    let status = StatefulSetView::new(&set, [&old, &new], &half, Timestamp::UNIX_EPOCH).status();
    assert_eq!(
        (status.current_replicas, status.updated_replicas),
        (Some(1), Some(1))
    );
    assert_eq!(status.current_revision.as_deref(), Some("old"));
    let all = pods(&["0 new ready", "1 new ready"]);
    let status = StatefulSetView::new(&set, [&old, &new], &all, Timestamp::UNIX_EPOCH).status();
    assert_eq!(
        (status.current_replicas, status.updated_replicas),
        (Some(2), Some(2))
    );
    assert_eq!(status.current_revision.as_deref(), Some("new"));
}

#[test]
fn a_parallel_set_creates_a_bounded_number_of_pods_at_once() {
    let created = |more: Value| {
        let mut set = set(i32::MAX, more);
        set.spec.pod_management_policy = Some("Parallel".to_owned());
        steps(&set, &[]).split(' ').count()
    };
    assert_eq!(created(json!({"ordinals": {"start": 7}})), 500);
    let claims = (0..200).map(|n| json!({"metadata": {"name": format!("c{n}")}}));
    let claims = json!({"volumeClaimTemplates": Vec::from_iter(claims)});
    assert_eq!(created(claims), 5);
    let large = json!({"name": "c", "args": ["x".repeat(1_000_000)]});
    assert_eq!(
        created(json!({"template": {"spec": {"containers": [large]}}})),
        4
    );
}

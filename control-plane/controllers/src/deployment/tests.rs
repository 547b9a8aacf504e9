use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{bounds, conditions, create, revision, rolling, scaling, status, sync};

fn deployment(replicas: i32, surge: Value, unavailable: Value) -> Deployment {
    serde_json::from_value(json!({
        "metadata": {"name": "d", "namespace": "n", "generation": 2, "annotations": {"note": "x"}},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"a": "b"}},
                 "progressDeadlineSeconds": 600, "revisionHistoryLimit": 1,
                 "strategy": {"type": "RollingUpdate",
                              "rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}},
                 "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": []}}},
    }))
    .unwrap()
}

/// A ReplicaSet with `size` replicas. Older ones have a smaller `number`.
fn set(number: i32, size: i32, available: i32) -> Arc<ReplicaSet> {
    let created = format!("2026-01-01T00:00:{number:02}Z");
    let set = json!({
        "metadata": {"name": format!("s{number}"), "uid": number.to_string(), "creationTimestamp": created,
                     "annotations": {revision::REVISION: number.to_string()}},
        "spec": {"replicas": size, "selector": {}},
        "status": {"replicas": size, "availableReplicas": available, "readyReplicas": available},
    });
    Arc::new(serde_json::from_value(set).unwrap())
}

fn names(sizes: Vec<rolling::Resize>) -> Vec<(String, i32)> {
    sizes
        .into_iter()
        .map(|(set, size)| (set.name_any(), size))
        .collect()
}

#[test]
fn a_rollout_respects_max_surge_and_max_unavailable() {
    for (wanted, surge, unavailable) in [
        (10, json!(3), json!(2)),
        (10, json!("25%"), json!("25%")),
        (1, json!(1), json!(0)),
        (1, json!("0%"), json!("1%")),
        (4, json!(0), json!(1)),
        (3, json!("100%"), json!("100%")),
    ] {
        let deployment = deployment(wanted, surge.clone(), unavailable.clone());
        let most = wanted + bounds::max_surge(&deployment);
        let least = wanted - bounds::max_unavailable(&deployment);
        let (mut new, mut old) = (0, wanted);
        let mut steps = 0;
        while (new, old) != (wanted, 0) {
            // All existing pods have become available.
            let (new_set, old_set) = (set(2, new, new), set(1, old, old));
            let sizes = names(rolling::step(&deployment, &new_set, &[old_set]));
            assert!(
                !sizes.is_empty(),
                "{wanted} {surge} {unavailable}: stuck at {new}, {old}"
            );
            for (name, size) in sizes {
                if name == "s2" {
                    // The added pods are not available yet.
                    new = size;
                } else {
                    let available = new + size;
                    let case = format!("{wanted} {surge} {unavailable}: {available}");
                    assert!(available >= least, "{case}");
                    old = size;
                }
            }
            assert!(
                new + old <= most,
                "{wanted} {surge} {unavailable}: {new} + {old}"
            );
            steps += 1;
            assert!(steps < 50);
        }
    }
}

#[test]
fn a_broken_template_leaves_the_healthy_pods() {
    let deployment = deployment(10, json!(3), json!(2));
    let step = |new, old: &[_]| names(rolling::step(&deployment, &new, old));
    // Five new pods never become available, so the eight old ones stay.
    assert_eq!(step(set(2, 5, 0), &[set(1, 8, 8)]), []);
    // Unavailable old pods are removed first, whatever their age.
    let old = [set(1, 4, 4), set(2, 6, 3)];
    assert_eq!(
        step(set(3, 3, 3), &old),
        [("s1".to_owned(), 2), ("s2".to_owned(), 3)]
    );
}

#[test]
fn scaling_is_proportional() {
    let with = |number, size| {
        let before = deployment(10, json!(3), json!(2));
        revision::resized(&before, &set(number, size, size), size, true)
            .map(Arc::new)
            .unwrap()
    };
    let (old, new) = ([with(1, 8)], with(2, 5));
    let scaled = |to| deployment(to, json!(3), json!(2));
    assert!(!scaling::is_scaled(&scaled(10), &old));
    assert!(scaling::is_scaled(&scaled(15), &old));
    // From 13 to 18: three more for the larger ReplicaSet, two for the smaller.
    let sizes = |to: i32| names(scaling::sizes(&scaled(to), Some(&new), &old));
    assert_eq!(sizes(15), [("s1".to_owned(), 11), ("s2".to_owned(), 7)]);
    assert_eq!(sizes(0), [("s1".to_owned(), 0), ("s2".to_owned(), 0)]);
    let only = scaling::sizes(&scaled(4), None, &[with(1, 8)]);
    assert_eq!(names(only), [("s1".to_owned(), 4)]);
}

#[test]
fn a_new_replica_set_has_the_metadata_of_its_deployment() {
    let deployment = deployment(4, json!(1), json!(1));
    let set = create::new_set(&deployment, 4, 7);
    assert_eq!(bounds::size(&set), 1);
    let annotations = set.annotations();
    assert_eq!(annotations["note"], "x");
    assert_eq!(annotations[revision::REVISION], "7");
    assert_eq!(annotations[revision::DESIRED], "4");
    assert_eq!(annotations[revision::MAX], "5");
    let hash = &set.labels()["pod-template-hash"];
    assert_eq!(set.name_any(), format!("d-{hash}"));
    // A rollback records the earlier revision.
    let again = revision::annotations(&deployment, &set, 9);
    assert_eq!(again[revision::REVISION], "9");
    assert_eq!(again["deployment.kubernetes.io/revision-history"], "7");
}

#[test]
fn the_oldest_empty_replica_sets_are_cleaned_up() {
    let deployment = deployment(1, json!(1), json!(0));
    let old = [set(3, 0, 0), set(1, 0, 0), set(2, 1, 1)];
    let gone: Vec<_> = sync::beyond_history_limit(&deployment, &old)
        .iter()
        .map(|set| set.name_any())
        .collect();
    assert_eq!(gone, ["s1"]);
}

#[test]
fn progress_is_reported_until_the_rollout_is_complete() {
    let mut deployment = deployment(2, json!(1), json!(0));
    let now: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
    let mut rollout = |sets: &[Arc<ReplicaSet>], seconds: i64| {
        let now = now + jiff::SignedDuration::from_secs(seconds);
        let case = status::rolling(&deployment, sets, sets.last().map(|set| &**set), now);
        deployment.status = Some(case.clone());
        let progress = conditions::find(&case, "Progressing").cloned().unwrap();
        (progress.reason.unwrap(), progress.message.unwrap())
    };
    let (reason, message) = rollout(&[set(1, 2, 2), set(2, 1, 0)], 0);
    assert_eq!(
        (&*reason, &*message),
        ("ReplicaSetUpdated", "ReplicaSet \"s2\" is progressing.")
    );
    assert_eq!(
        rollout(&[set(1, 2, 2), set(2, 1, 0)], 599).0,
        "ReplicaSetUpdated"
    );
    let (reason, message) = rollout(&[set(1, 2, 2), set(2, 1, 0)], 601);
    assert_eq!(reason, "ProgressDeadlineExceeded");
    assert_eq!(message, "ReplicaSet \"s2\" has timed out progressing.");
    let (reason, message) = rollout(&[set(2, 2, 2)], 700);
    assert_eq!(reason, "NewReplicaSetAvailable");
    assert_eq!(message, "ReplicaSet \"s2\" has successfully progressed.");
}

#[test]
fn a_finished_rollout_with_an_unavailable_pod_is_not_polled() {
    let status = json!({"replicas": 1, "updatedReplicas": 1, "conditions": [{"type": "Progressing", "status": "True",
        "reason": "NewReplicaSetAvailable", "lastUpdateTime": "2020-01-01T00:00:00Z"}]});
    let status = serde_json::from_value(status).unwrap();
    let deployment = deployment(1, json!(1), json!(0));
    assert_eq!(
        status::requeue_after(&deployment, &status, Timestamp::now()),
        None
    );
}

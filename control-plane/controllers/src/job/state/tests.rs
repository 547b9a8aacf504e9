use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};

use super::*;
use crate::pod_summary::Annotations;
use jiff::SignedDuration;
use std::time::Duration;

fn job(more: Value, status: Value) -> Job {
    let mut job = json!({
        "metadata": {"name": "j", "namespace": "n", "uid": "u"},
        "spec": {"parallelism": 2, "completions": 3, "backoffLimit": 1, "selector": {},
                 "template": {"spec": {"containers": [{"name": "c"}], "restartPolicy": "Never"}}},
        "status": status,
    });
    job["spec"]
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    serde_json::from_value(job).unwrap()
}

/// Pods from `uid phase index`; a trailing `-` means that the finalizer has been removed.
fn pods(all: &[&str]) -> Vec<Arc<PodSummary>> {
    let pod = |text: &&str| {
        let parts: Vec<_> = text.trim_end_matches('-').split(' ').collect();
        let finalizers = if text.ends_with('-') {
            json!([])
        } else {
            json!([pod::FINALIZER])
        };
        let mut pod = json!({
            "metadata": {"name": parts[0], "uid": parts[0], "finalizers": finalizers, "annotations": {},
                         "creationTimestamp": "2020-01-01T00:00:00Z"},
            "status": {"phase": parts[1]},
        });
        if let Some(index) = parts.get(2) {
            pod["metadata"]["annotations"]["batch.kubernetes.io/job-completion-index"] =
                json!(index);
        }
        Arc::new(PodSummary::from_json(&pod))
    };
    all.iter().map(pod).collect()
}

fn annotations(pod: &Pod) -> Annotations {
    PodSummary::from_json(&json!(pod)).annotations
}

fn now() -> Timestamp {
    "2026-01-01T00:00:00Z".parse().unwrap()
}

#[test]
fn active_pods_follow_parallelism_and_completions() {
    for (existing, created, deleted) in [
        (vec![], 2, 0),
        (vec!["a Running"], 1, 0),
        (vec!["a Succeeded", "b Running"], 1, 0),
        (vec!["a Succeeded", "b Succeeded", "c Running"], 0, 0),
        (vec!["a Running", "b Running", "c Running"], 0, 1),
        (vec!["a Failed", "b Failed", "c Running"], 0, 1),
    ] {
        let (job, pods) = (job(json!({}), json!({})), pods(&existing));
        let actions = JobView::new(&job, &pods, now()).actions();
        assert_eq!(
            (actions.create.len(), actions.delete.len()),
            (created, deleted),
            "{existing:?}"
        );
    }
}

#[test]
fn each_pod_is_counted_once() {
    let mut job = job(json!({"completions": 1}), json!({}));
    let (status, released) = JobView::new(&job, &pods(&["a Succeeded"]), now()).status();
    assert_eq!(released.len(), 1);
    assert_eq!(status.succeeded, None);
    let waiting = status.uncounted_terminated_pods.clone().unwrap();
    assert_eq!(waiting.succeeded, Some(vec!["a".to_owned()]));
    assert!(find(&status, "SuccessCriteriaMet").is_some() && find(&status, "Complete").is_none());
    job.status = Some(status.clone());
    // Nothing changes until the finalizer is removed.
    assert_eq!(
        JobView::new(&job, &pods(&["a Succeeded"]), now())
            .status()
            .0,
        status
    );
    let (status, released) = JobView::new(&job, &pods(&["a Succeeded-"]), now()).status();
    assert!(released.is_empty());
    assert_eq!(status.succeeded, Some(1));
    assert!(find(&status, "Complete").is_some() && status.completion_time.is_some());
}

#[test]
fn a_job_fails_beyond_its_backoff_limit() {
    let mut job = job(json!({}), json!({"failed": 1}));
    let existing = pods(&["a Failed", "b Running"]);
    let verdict = JobView::new(&job, &existing, now()).verdict().unwrap();
    assert_eq!(
        (verdict.is_success, &*verdict.reason),
        (false, "BackoffLimitExceeded")
    );
    let (status, released) = JobView::new(&job, &existing, now()).status();
    assert_eq!(released.len(), 2);
    job.status = Some(status);
    let (status, _) = JobView::new(&job, &pods(&["a Failed-"]), now()).status();
    assert_eq!(status.failed, Some(3));
    assert!(find(&status, "Failed").is_some());
}

#[test]
fn each_index_gets_one_pod() {
    let job = job(
        json!({"completionMode": "Indexed", "parallelism": 3}),
        json!({"completedIndexes": "0"}),
    );
    let pods = pods(&["a Running 1", "b Running 1"]);
    let state = JobView::new(&job, &pods, now());
    assert_eq!(state.actions().delete.len(), 1);
    let state = JobView::new(&job, &pods[..1], now());
    let created = state.actions().create;
    assert_eq!(created.len(), 1);
    assert_eq!(annotations(&created[0]).completion_index, Some(2));
    assert_eq!(created[0].metadata.generate_name.as_deref(), Some("j-2-"));
    let variable = &created[0].spec.as_ref().unwrap().containers[0]
        .env
        .as_ref()
        .unwrap()[0];
    assert_eq!(variable.name, "JOB_COMPLETION_INDEX");
}

#[test]
fn indexes_fail_independently() {
    let spec = json!({"completionMode": "Indexed", "backoffLimitPerIndex": 1, "backoffLimit": i32::MAX,
                      "parallelism": 3, "completions": 2});
    let job = job(spec, json!({}));
    let once = pods(&["a Failed 0", "b Succeeded 1"]);
    let actions = JobView::new(&job, &once, now()).actions();
    assert_eq!(annotations(&actions.create[0]).index_failures, (1, 0));
    // The failed pod is kept until its replacement carries the failure count.
    let (_, released) = JobView::new(&job, &once, now()).status();
    assert_eq!(released.len(), 1);
    let mut twice = json!(actions.create[0]);
    twice["metadata"]["uid"] = json!("c");
    twice["status"] = json!({"phase": "Failed"});
    let twice = [Arc::new(PodSummary::from_json(&twice)), once[1].clone()];
    let verdict = JobView::new(&job, &twice, now()).verdict().unwrap();
    assert_eq!(verdict.reason, "FailedIndexes");
}

#[test]
fn the_backoff_grows_with_failures() {
    let at = |seconds| now() + SignedDuration::from_secs(seconds);
    for (failures, passed, expected) in [
        (0, 0, None),
        (1, 0, Some(10)),
        (1, 10, None),
        (3, 5, Some(35)),
        (60, 0, Some(600)),
    ] {
        let expected = expected.map(Duration::from_secs);
        assert_eq!(
            backoff(failures, now(), at(passed)),
            expected,
            "{failures} {passed}"
        );
    }
}

#[test]
fn a_suspended_job_has_no_pods_and_counts_none() {
    let job = job(json!({"suspend": true}), json!({}));
    let pods = pods(&["a Running"]);
    let state = JobView::new(&job, &pods, now());
    let actions = state.actions();
    assert!(actions.is_uncounted && actions.delete.len() == 1);
    let (status, _) = state.status();
    assert_eq!(
        find(&status, "Suspended").unwrap().reason.as_deref(),
        Some("JobSuspended")
    );
    assert_eq!(status.start_time, None);
}

#[test]
fn suspension_restarts_the_deadline() {
    let status = json!({"startTime": "2025-01-01T00:00:00Z", "conditions": [{"type": "Suspended", "status": "True"}]});
    let suspended = job(json!({"suspend": true}), status.clone());
    assert_eq!(
        JobView::new(&suspended, &[], now()).status().0.start_time,
        None
    );
    let resumed = job(json!({"activeDeadlineSeconds": 20}), status);
    let state = JobView::new(&resumed, &[], now());
    assert_eq!(state.verdict(), None);
    assert_eq!(state.actions().next, Some(Duration::from_secs(20)));
    assert_eq!(state.status().0.start_time.unwrap().0, now());
}

//! A Job's recent pod failures. They are kept in memory, so that the backoff also holds when the pods are deleted.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::batch::v1::Job;
use kube::ResourceExt;

use super::{pod, state};
use crate::pod_summary::PodSummary;
use crate::pods;

/// With this many failures, the backoff is at its maximum.
const KEPT: usize = 7;

/// The failures since the last success.
#[derive(Default)]
pub(super) struct Failures {
    job_uid: Option<String>,
    /// The time and the pod's UID, newest first.
    recent: Vec<(Timestamp, String)>,
}

impl Failures {
    /// Notes the pods that have ended and are not counted yet, and returns the remaining backoff.
    pub(super) fn observe(
        &mut self,
        job: &Job,
        pods: &[Arc<PodSummary>],
        now: Timestamp,
    ) -> Option<Duration> {
        let spec = job
            .spec
            .as_ref()
            .filter(|it| it.backoff_limit_per_index.is_none())?;
        if self.job_uid != job.metadata.uid {
            (self.job_uid, self.recent) = (job.uid(), Vec::new());
        }
        let tracked = || pods.iter().filter(|it| pod::has_tracking_finalizer(it));
        for failed in tracked().filter(|it| pod::is_failed(spec, it)) {
            if self.recent.iter().take(KEPT).all(|it| it.1 != failed.uid) {
                self.recent
                    .push((pod::finish_time(failed).unwrap_or(now), failed.uid.clone()));
            }
        }
        let succeeded = tracked().filter(|it| pods::phase(it) == "Succeeded");
        let last_success = succeeded.filter_map(|it| pod::finish_time(it)).max();
        self.recent.retain(|it| Some(it.0) > last_success);
        self.recent.sort_by(|a, b| b.cmp(a));
        self.recent.truncate(KEPT);
        state::backoff(
            self.recent.len().try_into().ok()?,
            self.recent.first()?.0,
            now,
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn the_backoff_outlasts_deleted_pods_and_ends_with_a_success() {
        const NOW: &str = "2026-01-01T00:00:00Z";
        let job = from_value(json!({"metadata": {"uid": "j"}, "spec": {"template": {}}})).unwrap();
        let mut failures = Failures::default();
        for (uid, phase, seconds) in [
            ("a", "Failed", Some(10)),
            ("a", "Failed", Some(10)),
            ("b", "Running", Some(10)),
            ("b", "Failed", Some(20)),
            ("c", "Succeeded", None),
        ] {
            let metadata =
                json!({"uid": uid, "finalizers": [pod::FINALIZER], "creationTimestamp": NOW});
            let pod =
                PodSummary::from_json(&json!({"metadata": metadata, "status": {"phase": phase}}));
            let backoff = failures.observe(&job, &[Arc::new(pod)], NOW.parse().unwrap());
            assert_eq!(backoff, seconds.map(Duration::from_secs), "{uid} {phase}");
        }
    }
}

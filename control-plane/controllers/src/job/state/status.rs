//! Computes a Job's status: pod counts, `uncountedTerminatedPods` and conditions.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::batch::v1::{JobCondition, JobStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::verdict::Verdict;
use super::{JobView, find, number, uncounted_pods};
use crate::job::pod;
use crate::job::policy::{self, Failure};
use crate::pod_summary::PodSummary;
use crate::pods;

impl JobView<'_> {
    /// The status, and the pods whose finalizer can be removed once it is written.
    pub(crate) fn status(&self) -> (JobStatus, Vec<Arc<PodSummary>>) {
        let mut status = self.status.clone();
        let verdict = self.verdict();
        let is_deleted = self.job.metadata.deletion_timestamp.is_some();
        if verdict.is_none() {
            self.suspend(&mut status);
        }
        // A finished Job must have a start time, even if it is suspended.
        if status.start_time.is_none() && (!self.is_suspended() || verdict.is_some()) {
            status.start_time = Some(Time(self.now));
        }
        let mut released = Vec::new();
        let waiting = status.uncounted_terminated_pods.get_or_insert_default();
        for pod in self
            .pods
            .iter()
            .filter(|it| pod::has_tracking_finalizer(it))
        {
            let has_failed = pod::is_failed(&self.spec, pod);
            let has_succeeded = pods::phase(pod) == "Succeeded";
            let index = pod.annotations.completion_index;
            let is_delayed = || {
                let last = index.and_then(|index| self.delayed.get(&index));
                last.is_some_and(|last| last.uid == pod.uid)
            };
            let is_over = is_deleted || verdict.is_some();
            if !is_over && !has_succeeded && (!has_failed || is_delayed()) {
                continue;
            }
            released.push(pod.clone());
            let uid = pod.uid.clone();
            if self.uncounted.contains(&uid) || !self.is_valid(pod) {
                continue;
            }
            let is_lost = verdict.as_ref().is_some_and(|verdict| !verdict.is_success);
            if has_succeeded {
                // Those of an indexed job are counted by their indexes.
                if !self.is_indexed() {
                    waiting.succeeded.get_or_insert_default().push(uid);
                }
            } else if (has_failed || is_lost)
                && policy::evaluate(&self.spec, pod) != Failure::Ignored
            {
                waiting.failed.get_or_insert_default().push(uid);
            }
        }
        let some = |count: i32| (count > 0).then_some(count);
        if self.is_indexed() {
            status.succeeded = some(self.succeeded.count());
            status.completed_indexes = Some(self.succeeded.to_string()).filter(|it| !it.is_empty());
            let by_index = self.spec.backoff_limit_per_index.is_some();
            status.failed_indexes = by_index.then(|| self.failed.to_string());
        }
        let ready = self.active.iter().filter(|pod| pods::is_ready(pod)).count();
        let terminating = self
            .pods
            .iter()
            .filter(|pod| pods::is_terminating(pod))
            .count();
        status.active = some(number(self.active.len()));
        status.ready = Some(number(ready));
        status.terminating = Some(number(terminating));
        if let Some(verdict) = verdict {
            let is_settled = self.active.is_empty() && terminating == 0;
            self.end(&mut status, &verdict, is_settled && released.is_empty());
        }
        (status, released)
    }

    /// Sets the interim condition, and the terminal one once all pods are counted.
    fn end(&self, status: &mut JobStatus, verdict: &Verdict, is_settled: bool) {
        let (target, last) = if verdict.is_success {
            ("SuccessCriteriaMet", "Complete")
        } else {
            ("FailureTarget", "Failed")
        };
        let Verdict {
            reason, message, ..
        } = verdict;
        set(status, target, "True", reason, message, self.now);
        if is_settled && uncounted_pods(status) == (0, 0) {
            set(status, last, "True", reason, message, self.now);
            if verdict.is_success {
                status.completion_time = Some(Time(self.now));
            }
        }
    }

    fn suspend(&self, status: &mut JobStatus) {
        const KIND: &str = "Suspended";
        if self.is_suspended() {
            set(
                status,
                KIND,
                "True",
                "JobSuspended",
                "Job suspended",
                self.now,
            );
            status.start_time = None;
        } else if find(status, KIND).is_some_and(|it| it.status == "True") {
            set(status, KIND, "False", "JobResumed", "Job resumed", self.now);
            status.start_time = Some(Time(self.now));
        }
    }
}

fn set(
    status: &mut JobStatus,
    kind: &str,
    value: &str,
    reason: &str,
    message: &str,
    now: Timestamp,
) {
    let is_same = |it: &JobCondition| it.status == value && it.reason.as_deref() == Some(reason);
    if find(status, kind).is_some_and(is_same) {
        return;
    }
    let condition = JobCondition {
        last_probe_time: Some(Time(now)),
        last_transition_time: Some(Time(now)),
        message: Some(message.to_owned()),
        reason: Some(reason.to_owned()),
        status: value.to_owned(),
        type_: kind.to_owned(),
    };
    let all = status.conditions.get_or_insert_default();
    match all.iter_mut().find(|it| it.type_ == kind) {
        Some(known) => *known = condition,
        None => all.push(condition),
    }
}

//! The state of a Job and its pods for one reconcile, from which the verdict, pod actions and status are derived.
//!
//! Finalizer-based tracking counts each pod exactly once: its UID is written to the status first, then its finalizer is
//! removed, and only then is the UID turned into a count. So neither a crash nor a deletion in between loses a pod or
//! counts it twice.

mod actions;
mod status;
#[cfg(test)]
mod tests;
mod verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::batch::v1::{Job, JobCondition, JobSpec, JobStatus};

use super::indexes::Indexes;
use super::pod;
use super::policy::{self, Failure};
use crate::pod_summary::PodSummary;
use crate::pods;

pub(crate) use actions::PodActions;
pub(super) use actions::backoff;

/// A Job and its pods, as one reconcile sees them.
#[derive(Debug)]
pub(crate) struct JobView<'a> {
    job: &'a Job,
    spec: JobSpec,
    /// The status, with the pods whose finalizers have been removed moved into the counters.
    status: JobStatus,
    pods: &'a [Arc<PodSummary>],
    active: Vec<Arc<PodSummary>>,
    uncounted: BTreeSet<String>,
    succeeded: Indexes,
    failed: Indexes,
    /// Failed pods that keep their finalizer until a replacement carries the failure count of their index.
    delayed: BTreeMap<i32, Arc<PodSummary>>,
    now: Timestamp,
}

impl<'a> JobView<'a> {
    /// `pods` are all that the job controls.
    pub(crate) fn new(job: &'a Job, pods: &'a [Arc<PodSummary>], now: Timestamp) -> Self {
        let spec = job.spec.clone().unwrap_or_default();
        let mut status = job.status.clone().unwrap_or_default();
        let tracked: BTreeSet<String> = pods
            .iter()
            .filter(|it| pod::has_tracking_finalizer(it))
            .map(|it| it.uid.clone())
            .collect();
        let uncounted = count_released(&mut status, &tracked);
        let completions = spec.completions.unwrap_or_default();
        let parse = |text: &Option<String>| {
            Indexes::parse(text.as_deref().unwrap_or_default(), completions)
        };
        let mut state = Self {
            active: pods
                .iter()
                .filter(|pod| pods::is_active(pod))
                .cloned()
                .collect(),
            succeeded: parse(&status.completed_indexes),
            failed: parse(&status.failed_indexes),
            delayed: BTreeMap::new(),
            job,
            spec,
            status,
            pods,
            uncounted,
            now,
        };
        if state.is_indexed() {
            state.track_indexes();
        }
        state
    }

    fn is_indexed(&self) -> bool {
        self.spec.completion_mode.as_deref() == Some("Indexed")
    }

    fn is_suspended(&self) -> bool {
        self.spec.suspend == Some(true)
    }

    /// Whether a pod counts at all: that of an indexed Job needs an index below `completions`.
    fn is_valid(&self, pod: &PodSummary) -> bool {
        let completions = self.spec.completions.unwrap_or_default();
        !self.is_indexed()
            || pod
                .annotations
                .completion_index
                .is_some_and(|index| index < completions)
    }

    fn track_indexes(&mut self) {
        let tracked = self
            .pods
            .iter()
            .filter(|it| pod::has_tracking_finalizer(it) && self.is_valid(it));
        let tracked: Vec<_> = tracked.cloned().collect();
        for pod in &tracked {
            // The API server rejects a status in which an index has both succeeded and failed.
            let index = pod
                .annotations
                .completion_index
                .filter(|index| !self.failed.contains(*index));
            if let Some(index) = index.filter(|_| pods::phase(pod) == "Succeeded") {
                self.succeeded.insert(index);
            }
        }
        let Some(limit) = self.spec.backoff_limit_per_index else {
            return;
        };
        let failed = tracked.iter().filter(|it| pod::is_failed(&self.spec, it));
        let failed: Vec<_> = failed
            .filter_map(|it| Some((it.annotations.completion_index?, it)))
            .collect();
        for (index, pod) in &failed {
            let is_last = match policy::evaluate(&self.spec, pod) {
                Failure::FailsIndex => true,
                Failure::Ignored => false,
                Failure::Counts | Failure::FailsJob(_) => pod.annotations.index_failures.0 >= limit,
            };
            if is_last && !self.succeeded.contains(*index) {
                self.failed.insert(*index);
            }
        }
        let active: BTreeSet<_> = self
            .active
            .iter()
            .filter_map(|it| it.annotations.completion_index)
            .collect();
        for (index, pod) in failed {
            let is_settled = self.succeeded.contains(index)
                || self.failed.contains(index)
                || active.contains(&index);
            let sum = |pod: &PodSummary| {
                let (counted, ignored) = pod.annotations.index_failures;
                (counted + ignored, pod::finish_time(pod))
            };
            let is_older = self
                .delayed
                .get(&index)
                .is_some_and(|known| sum(known) > sum(pod));
            if !is_settled && !is_older {
                self.delayed.insert(index, pod.clone());
            }
        }
    }

    /// The pods that match `has_ended` and are not yet recorded in the status.
    fn fresh(
        &self,
        has_ended: impl Fn(&PodSummary) -> bool,
    ) -> impl Iterator<Item = &Arc<PodSummary>> {
        self.pods.iter().filter(move |it| {
            pod::has_tracking_finalizer(it)
                && !self.uncounted.contains(&it.uid)
                && self.is_valid(it)
                && has_ended(it)
        })
    }

    fn succeeded(&self) -> i32 {
        if self.is_indexed() {
            return self.succeeded.count();
        }
        let fresh = self.fresh(|pod| pods::phase(pod) == "Succeeded").count();
        self.status.succeeded.unwrap_or_default() + uncounted_pods(&self.status).0 + number(fresh)
    }

    fn failures(&self) -> i32 {
        let fresh = self.fresh(|pod| {
            pod::is_failed(&self.spec, pod) && policy::evaluate(&self.spec, pod) != Failure::Ignored
        });
        let fresh = number(fresh.count());
        self.status.failed.unwrap_or_default() + uncounted_pods(&self.status).1 + fresh
    }
}

/// Moves the UIDs of pods without the tracking finalizer into the counters, and returns the remaining UIDs.
fn count_released(status: &mut JobStatus, tracked: &BTreeSet<String>) -> BTreeSet<String> {
    let waiting = status.uncounted_terminated_pods.get_or_insert_default();
    let mut left = BTreeSet::new();
    let mut settle = |uids: &mut Option<Vec<String>>, count: &mut Option<i32>| {
        let all = uids.take().unwrap_or_default();
        let (kept, gone): (Vec<_>, Vec<_>) = all.into_iter().partition(|uid| tracked.contains(uid));
        if !gone.is_empty() {
            *count = Some(count.unwrap_or_default() + number(gone.len()));
        }
        left.extend(kept.iter().cloned());
        *uids = Some(kept).filter(|kept| !kept.is_empty());
    };
    settle(&mut waiting.succeeded, &mut status.succeeded);
    settle(&mut waiting.failed, &mut status.failed);
    left
}

/// The numbers of succeeded and failed pods in `uncountedTerminatedPods`.
fn uncounted_pods(status: &JobStatus) -> (i32, i32) {
    let waiting = status.uncounted_terminated_pods.clone().unwrap_or_default();
    let count = |uids: Option<Vec<String>>| number(uids.map_or(0, |uids| uids.len()));
    (count(waiting.succeeded), count(waiting.failed))
}

fn number(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}

/// The condition of this type.
pub(in crate::job) fn find<'a>(status: &'a JobStatus, kind: &str) -> Option<&'a JobCondition> {
    let mut all = status.conditions.iter().flatten();
    all.find(|condition| condition.type_ == kind)
}

//! The pods that a Job reconcile creates and deletes, subject to parallelism and the failure backoff.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;

use super::{JobView, number};
use crate::job::pod;
use crate::job::policy::{self, Failure};
use crate::pod_summary::PodSummary;
use crate::pods;
use crate::replica_set::victims;

/// The initial and the maximum backoff for creating pods after failures.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(600));
/// The most pods that one reconcile creates or deletes.
const BURST: usize = 500;

/// The pods that a reconcile creates and deletes.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct PodActions {
    /// Pods to create.
    pub(crate) create: Vec<Pod>,
    /// Pods to delete.
    pub(crate) delete: Vec<Arc<PodSummary>>,
    /// Whether the deleted pods do not count as failed.
    pub(crate) is_uncounted: bool,
    /// When to requeue the Job.
    pub(crate) next: Option<Duration>,
}

impl JobView<'_> {
    /// The pods to create and delete now.
    pub(crate) fn actions(&self) -> PodActions {
        let mut actions = PodActions {
            next: self.time_left(),
            ..PodActions::default()
        };
        if self.job.metadata.deletion_timestamp.is_some() {
            return actions;
        }
        if let Some(verdict) = self.verdict() {
            // Pods that a success policy makes unnecessary have not failed.
            actions.is_uncounted = verdict.is_success;
            actions.delete.clone_from(&self.active);
            actions.next = None;
            return actions;
        }
        let active = self.active.len();
        if self.is_suspended() {
            actions.delete.clone_from(&self.active);
            actions.is_uncounted = true;
            return actions;
        }
        let size = |count: i32| usize::try_from(count).unwrap_or_default();
        let parallelism = size(self.spec.parallelism.unwrap_or(1));
        let wanted = match self.spec.completions {
            Some(completions) => parallelism.min(size(completions - self.succeeded())),
            None if self.succeeded() > 0 => active,
            None => parallelism,
        };
        actions.delete = self.surplus(active.saturating_sub(wanted));
        if !actions.delete.is_empty() {
            actions.is_uncounted = true;
            return actions;
        }
        let terminating = if self.spec.pod_replacement_policy.as_deref() == Some("Failed") {
            self.pods
                .iter()
                .filter(|pod| pods::is_terminating(pod))
                .count()
        } else {
            0
        };
        let missing = wanted.saturating_sub(active + terminating);
        if missing > 0 {
            let burst = pods::burst(&self.spec.template, BURST);
            self.create(missing.min(burst), &mut actions);
        }
        actions
    }

    /// The excess pods, including duplicates of an index.
    fn surplus(&self, least: usize) -> Vec<Arc<PodSummary>> {
        let mut surplus = Vec::new();
        let mut left = self.active.clone();
        if self.is_indexed() {
            let mut by_index: BTreeMap<i32, Vec<Arc<PodSummary>>> = BTreeMap::new();
            for pod in std::mem::take(&mut left) {
                match pod
                    .annotations
                    .completion_index
                    .filter(|_| self.is_valid(&pod))
                {
                    Some(index) => by_index.entry(index).or_default().push(pod),
                    None => surplus.push(pod),
                }
            }
            for (_, pods) in by_index {
                let mut ranked = victims::select(&pods, &[], pods.len(), self.now);
                left.extend(ranked.pop());
                surplus.extend(ranked);
            }
        }
        let more = least.saturating_sub(surplus.len());
        surplus.extend(victims::select(&left, &[], more, self.now));
        surplus.truncate(BURST);
        surplus
    }

    fn create(&self, missing: usize, actions: &mut PodActions) {
        let by_index = self.spec.backoff_limit_per_index.is_some();
        if !by_index && let Some(backoff) = self.backoff() {
            actions.next = actions.next.into_iter().chain([backoff]).min();
            return;
        }
        if !self.is_indexed() {
            actions.create = vec![pod::new(self.job, None, None); missing];
            return;
        }
        let mut taken = self.succeeded.clone();
        taken.extend(&self.failed);
        let waits = self.spec.pod_replacement_policy.as_deref() == Some("Failed");
        let busy = self
            .pods
            .iter()
            .filter(|pod| pods::is_active(pod) || (waits && pods::is_terminating(pod)));
        busy.filter_map(|it| it.annotations.completion_index)
            .for_each(|index| taken.insert(index));
        let completions = self.spec.completions.unwrap_or_default();
        for index in taken.missing(completions).take(missing) {
            let last = self.delayed.get(&index);
            let before = last.map_or((0, 0), |last| {
                let (counted, ignored) = last.annotations.index_failures;
                match policy::evaluate(&self.spec, last) {
                    Failure::Ignored => (counted, ignored + 1),
                    _ => (counted + 1, ignored),
                }
            });
            let backoff = last
                .and_then(|last| backoff(before.0 + before.1, pod::finish_time(last)?, self.now));
            match backoff {
                Some(backoff) => actions.next = actions.next.into_iter().chain([backoff]).min(),
                None => {
                    let before = by_index.then_some(before);
                    actions.create.push(pod::new(self.job, Some(index), before));
                }
            }
        }
    }

    /// The remaining backoff for new pods, from the failures since the last success.
    fn backoff(&self) -> Option<Duration> {
        let ends = |phase: &str| {
            let ended = self.pods.iter().filter(move |it| pods::phase(it) == phase);
            ended
                .filter_map(|it| pod::finish_time(it))
                .collect::<Vec<_>>()
        };
        let last_success = ends("Succeeded").into_iter().max();
        let mut failures = ends("Failed");
        failures.retain(|end| last_success.is_none_or(|success| *end > success));
        backoff(
            number(failures.len()),
            failures.into_iter().max()?,
            self.now,
        )
    }
}

/// The remaining backoff after this many failures; `None` if it has passed.
pub(in crate::job) fn backoff(failures: i32, last: Timestamp, now: Timestamp) -> Option<Duration> {
    let times = u32::try_from(failures - 1).ok()?;
    let backoff = BACKOFF
        .0
        .saturating_mul(1u32.checked_shl(times).unwrap_or(u32::MAX));
    let passed = Duration::try_from(last.duration_until(now)).unwrap_or_default();
    let left = backoff.min(BACKOFF.1).checked_sub(passed)?;
    (!left.is_zero()).then_some(left)
}

//! StatefulSet reconcile plan: the next pod creations, deletions and updates, and the status. Pure.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{
    ControllerRevision, RollingUpdateStatefulSetStrategy, StatefulSet, StatefulSetStatus,
};
use k8s_openapi::api::core::v1::{Pod, PodTemplateSpec};
use kube::ResourceExt;

use super::pod;
use crate::amount::{Round, amount};
use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::{history, pods};

/// The most pods that one reconcile of a `Parallel` set creates.
const BURST: usize = 500;
/// The most claims that the pods of one reconcile have. Each is a volume of a pod, which is large in memory.
const CLAIM_BURST: usize = 1000;

/// One step of a StatefulSet reconcile.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum PodAction {
    /// Create this pod and its PVCs.
    Create(Box<Pod>),
    /// Delete this pod.
    Delete(Arc<PodSummary>),
    /// Update the pod's identity labels and volumes.
    Correct(Arc<PodSummary>),
    /// Create the pod's missing PVCs.
    Claims(Arc<PodSummary>),
}

/// A StatefulSet with its pods and its current and update revisions, as one reconcile sees them.
#[derive(Debug)]
pub(crate) struct StatefulSetView<'a> {
    set: &'a StatefulSet,
    current: &'a ControllerRevision,
    update: &'a ControllerRevision,
    /// The pods with their ordinals, in order.
    pods: Vec<(i32, &'a Arc<PodSummary>)>,
    now: Timestamp,
}

impl<'a> StatefulSetView<'a> {
    /// `revisions` are the current and the update revision.
    pub(crate) fn new(
        set: &'a StatefulSet,
        revisions: [&'a ControllerRevision; 2],
        pods: &'a [Arc<PodSummary>],
        now: Timestamp,
    ) -> Self {
        let numbered = pods
            .iter()
            .filter_map(|it| Some((pod::parse_ordinal(set, &it.name)?, it)));
        let mut pods: Vec<_> = numbered.collect();
        pods.sort_by_key(|(ordinal, _)| *ordinal);
        let [current, update] = revisions;
        Self {
            set,
            current,
            update,
            pods,
            now,
        }
    }

    fn is_available(&self, pod: &PodSummary) -> bool {
        pod::is_healthy(self.set, pod, self.now)
    }

    fn strategy(&self) -> (bool, RollingUpdateStatefulSetStrategy) {
        let strategy = self.set.spec.update_strategy.clone();
        let strategy = strategy.unwrap_or_default();
        let is_rolling = strategy.type_.as_deref() != Some("OnDelete");
        (is_rolling, strategy.rolling_update.unwrap_or_default())
    }

    /// The next steps: with `OrderedReady` one pod at a time, with `Parallel` all at once.
    pub(crate) fn steps(&self) -> Vec<PodAction> {
        let policy = self.set.spec.pod_management_policy.as_deref();
        let is_parallel = policy == Some("Parallel");
        let mut steps = Vec::new();
        if is_parallel {
            // Surplus pods go first: they may hold the quota that the missing ones need.
            self.shrink(true, &mut steps);
            self.complete(true, &mut steps);
        } else if self.complete(false, &mut steps) || self.shrink(false, &mut steps) {
            return steps;
        }
        if steps
            .iter()
            .all(|step| matches!(step, PodAction::Claims(_)))
        {
            self.update(is_parallel, &mut steps);
        }
        steps
    }

    /// Creates and repairs the desired pods. Returns whether later steps have to wait.
    fn complete(&self, is_parallel: bool, steps: &mut Vec<PodAction>) -> bool {
        let (mut created, mut burst) = (0, None);
        for ordinal in pod::ordinals(self.set) {
            let Ok(index) = self.pods.binary_search_by_key(&ordinal, |it| it.0) else {
                steps.push(PodAction::Create(Box::new(self.new_pod(ordinal))));
                if !is_parallel {
                    return true;
                }
                created += 1;
                if created == *burst.get_or_insert_with(|| self.burst()) {
                    break;
                }
                continue;
            };
            let pod = self.pods[index].1;
            if pods::is_finished(pod) {
                if pod.deletion_timestamp.is_none() {
                    steps.push(PodAction::Delete((*pod).clone()));
                }
                if is_parallel {
                    continue;
                }
                return true;
            }
            if pods::phase(pod) == "Pending"
                && !super::claims::for_pod(self.set, pod.metadata()).is_empty()
            {
                steps.push(PodAction::Claims((*pod).clone()));
            }
            if !is_parallel && !self.is_available(pod) {
                return true;
            }
            if !pod::has_identity(self.set, pod) {
                steps.push(PodAction::Correct(pod.clone()));
            }
        }
        false
    }

    /// Pods are made of either revision.
    fn burst(&self) -> usize {
        let burst = |template: &PodTemplateSpec| pods::burst(template, BURST);
        let current = history::stored(self.current).map_or(BURST, |it| burst(&it));
        let claims = self.set.spec.volume_claim_templates.as_ref();
        let by_claims = (CLAIM_BURST / claims.map_or(0, Vec::len).max(1)).max(1);
        burst(&self.set.spec.template).min(current).min(by_claims)
    }

    /// Deletes excess pods, highest ordinal first. Returns whether later steps have to wait.
    fn shrink(&self, is_parallel: bool, steps: &mut Vec<PodAction>) -> bool {
        let wanted = pod::ordinals(self.set);
        let surplus = self
            .pods
            .iter()
            .filter(|(ordinal, _)| !wanted.contains(ordinal));
        let surplus: Vec<_> = surplus.map(|(_, pod)| *pod).collect();
        let first_bad = surplus
            .iter()
            .find(|pod| !self.is_available(pod))
            .map(|pod| &pod.uid);
        for pod in surplus.iter().rev() {
            if pod.deletion_timestamp.is_some() {
                if is_parallel {
                    continue;
                }
                return true;
            }
            // An unavailable pod blocks the scale-down, unless it is the unavailable one with the lowest ordinal.
            if !is_parallel && !self.is_available(pod) && first_bad != Some(&pod.uid) {
                return true;
            }
            steps.push(PodAction::Delete((*pod).clone()));
            if !is_parallel {
                return true;
            }
        }
        false
    }

    /// Deletes pods of old revisions, highest ordinal first, within `maxUnavailable`.
    fn update(&self, is_parallel: bool, steps: &mut Vec<PodAction>) {
        let (is_rolling, rolling) = self.strategy();
        if !is_rolling {
            return;
        }
        let wanted = pod::ordinals(self.set);
        let count = wanted.end - wanted.start;
        let most = rolling
            .max_unavailable
            .and_then(|it| amount(&it, count, Round::Down));
        let most = usize::try_from(most.unwrap_or(1).max(1)).unwrap_or(1);
        let existing: Vec<_> = self
            .pods
            .iter()
            .filter(|(it, _)| wanted.contains(it))
            .collect();
        let missing = existing
            .iter()
            .filter(|(_, pod)| !self.is_available(pod))
            .count();
        let first = wanted
            .start
            .saturating_add(rolling.partition.unwrap_or_default());
        let name = self.update.name_any();
        let old = existing.into_iter().rev().filter(|(ordinal, pod)| {
            *ordinal >= first && pod::revision_name(pod) != name && pod.deletion_timestamp.is_none()
        });
        let (good, bad): (Vec<_>, Vec<_>) = old.partition(|(_, pod)| self.is_available(pod));
        let free = most.saturating_sub(missing);
        let bad = bad.into_iter().filter(|_| is_parallel);
        let to_delete = bad.chain(good.into_iter().take(free));
        steps.extend(to_delete.map(|(_, pod)| PodAction::Delete((*pod).clone())));
    }

    /// A pod below the partition gets the current revision, any other the update revision.
    fn new_pod(&self, ordinal: i32) -> Pod {
        let start = pod::ordinals(self.set).start;
        let rolling = self.set.spec.update_strategy.as_ref();
        let rolling = rolling.and_then(|strategy| strategy.rolling_update.as_ref());
        let status = self.set.status.as_ref();
        let old = match rolling {
            Some(rolling) => rolling.partition.unwrap_or_default(),
            None if self.strategy().0 => status
                .and_then(|status| status.current_replicas)
                .unwrap_or_default(),
            None => 0,
        };
        let revision = if ordinal < start.saturating_add(old) {
            self.current
        } else {
            self.update
        };
        pod::new(self.set, revision, ordinal)
    }

    /// The status of the set.
    pub(crate) fn status(&self) -> StatefulSetStatus {
        let wanted = pod::ordinals(self.set);
        let count = |is_counted: &dyn Fn(&PodSummary) -> bool| {
            let count = self.pods.iter().filter(|(_, pod)| is_counted(pod)).count();
            i32::try_from(count).unwrap_or(i32::MAX)
        };
        let (current, update) = (self.current.name_any(), self.update.name_any());
        let of = |name: &str| {
            count(&|pod| pod.deletion_timestamp.is_none() && pod::revision_name(pod) == name)
        };
        let is_ready = |pod: &PodSummary| pods::phase(pod) == "Running" && pods::is_ready(pod);
        let old = self.set.status.as_ref();
        let seconds = self.set.spec.min_ready_seconds;
        let is_available = |pod: &PodSummary| {
            is_ready(pod) && pods::is_available(pod, seconds.unwrap_or_default(), self.now)
        };
        let (replicas, ready, updated) = (count(&|_| true), count(&is_ready), of(&update));
        let is_complete = [replicas, ready, updated] == [wanted.end - wanted.start; 3];
        let some = |count: i32| (count > 0).then_some(count);
        StatefulSetStatus {
            available_replicas: some(count(&is_available)),
            collision_count: Some(old.and_then(|old| old.collision_count).unwrap_or_default()),
            conditions: old.and_then(|old| old.conditions.clone()),
            current_replicas: some(if is_complete { updated } else { of(&current) }),
            current_revision: Some(if is_complete { update.clone() } else { current }),
            observed_generation: self.set.metadata.generation,
            ready_replicas: some(ready),
            replicas,
            update_revision: Some(update),
            updated_replicas: some(updated),
        }
    }
}

//! DaemonSet reconcile plan: the pods to create and delete so that each node runs the current revision, including
//! rolling updates. Pure.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{DaemonSetSpec, DaemonSetStatus, RollingUpdateDaemonSet};
use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt;

use super::ByNode;
use super::fit::{self, Fit};
use crate::amount::{Round, amount};
use crate::pod_summary::PodSummary;
use crate::{history, pods};

/// The pods that a reconcile creates and deletes.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct PodActions {
    /// The names of the nodes that need a pod.
    pub(crate) create: Vec<String>,
    /// The pods to delete.
    pub(crate) delete: Vec<Arc<PodSummary>>,
}

impl PodActions {
    /// Whether there is nothing to do.
    pub(crate) fn is_empty(&self) -> bool {
        self.create.is_empty() && self.delete.is_empty()
    }
}

/// A DaemonSet with the nodes and its pods, as one reconcile sees them.
#[derive(Debug)]
pub(crate) struct DaemonSetView<'a> {
    spec: &'a DaemonSetSpec,
    nodes: Vec<(&'a Arc<Node>, Fit)>,
    pods: ByNode<'a>,
    hash: &'a str,
    now: Timestamp,
}

/// Whether the update strategy is `RollingUpdate`.
#[must_use]
pub(crate) fn is_rolling(spec: &DaemonSetSpec) -> bool {
    let strategy = spec
        .update_strategy
        .as_ref()
        .and_then(|it| it.type_.as_deref());
    strategy != Some("OnDelete")
}

/// The node that a pod is bound to, or was created for.
pub(crate) fn target_node(pod: &PodSummary) -> Option<String> {
    let node = pods::node(pod);
    if !node.is_empty() {
        return Some(node.to_owned());
    }
    pod.required_node.as_deref().map(str::to_owned)
}

impl<'a> DaemonSetView<'a> {
    /// `hash` is that of the current revision.
    pub(crate) fn new(
        spec: &'a DaemonSetSpec,
        nodes: &'a [Arc<Node>],
        pods: &'a [Arc<PodSummary>],
        hash: &'a str,
        now: Timestamp,
    ) -> Self {
        let wanted = spec.template.spec.clone().unwrap_or_default();
        let mut by_node = ByNode::new();
        for pod in pods {
            // A finished pod that is being deleted does not block its replacement.
            if pods::is_finished(pod) && pod.deletion_timestamp.is_some() {
                continue;
            }
            if let Some(node) = target_node(pod) {
                by_node.entry(node).or_default().push(pod);
            }
        }
        for pods in by_node.values_mut() {
            pods.sort_by_key(|pod| {
                (
                    pods::node(pod).is_empty(),
                    pod.creation_timestamp,
                    pod.name.clone(),
                )
            });
        }
        Self {
            spec,
            nodes: nodes
                .iter()
                .map(|node| (node, fit::fit(&wanted, node)))
                .collect(),
            pods: by_node,
            hash,
            now,
        }
    }

    fn on(&self, node: &Node) -> &[&'a Arc<PodSummary>] {
        self.pods.get(&node.name_any()).map_or(&[], Vec::as_slice)
    }

    fn is_new(&self, pod: &PodSummary) -> bool {
        pod.labels
            .get(history::HASH)
            .is_some_and(|hash| hash == self.hash)
    }

    fn is_available(&self, pod: &PodSummary) -> bool {
        let seconds = self.spec.min_ready_seconds.unwrap_or_default();
        pods::is_available(pod, seconds, self.now)
    }

    /// `maxSurge` and `maxUnavailable`, as numbers.
    fn bounds(&self) -> (usize, usize) {
        let count = self
            .nodes
            .iter()
            .filter(|(_, fit)| *fit == Fit::Runs)
            .count();
        let all = i32::try_from(count).unwrap_or(i32::MAX);
        let strategy = self.spec.update_strategy.clone().unwrap_or_default();
        let rolling: RollingUpdateDaemonSet = strategy.rolling_update.unwrap_or_default();
        let of = |value: Option<_>| value.and_then(|value| amount(&value, all, Round::Up));
        let number =
            |value: Option<i32>| usize::try_from(value.unwrap_or_default()).unwrap_or_default();
        match (
            number(of(rolling.max_surge)),
            number(of(rolling.max_unavailable)),
        ) {
            (0, 0) => (0, 1),
            both => both,
        }
    }

    /// The pods to create and delete regardless of their revision.
    pub(crate) fn missing_and_surplus(&self) -> PodActions {
        let mut plan = PodActions::default();
        let surges = is_rolling(self.spec) && self.bounds().0 > 0;
        for (node, fit) in &self.nodes {
            let existing = self.on(node);
            let staying = existing
                .iter()
                .copied()
                .filter(|pod| pod.deletion_timestamp.is_none());
            match fit {
                Fit::Runs if existing.is_empty() => plan.create.push(node.name_any()),
                Fit::Not => plan.delete.extend(staying.cloned()),
                Fit::Runs | Fit::Stays => {
                    let (ended, running): (Vec<&Arc<PodSummary>>, Vec<&Arc<PodSummary>>) =
                        staying.partition(|pod| pods::is_finished(pod));
                    plan.delete.extend(ended.into_iter().cloned());
                    if surges && running.is_empty() && *fit == Fit::Runs {
                        plan.create.push(node.name_any());
                    }
                    self.surplus(&running, surges, &mut plan);
                }
            }
        }
        // Pending pods of deleted nodes would never be scheduled.
        let known: HashSet<_> = self.nodes.iter().map(|(node, _)| node.name_any()).collect();
        for (_, pods) in self.pods.iter().filter(|(name, _)| !known.contains(*name)) {
            let waiting = pods.iter().filter(|pod| pods::node(pod).is_empty());
            let waiting = waiting.filter(|pod| pod.deletion_timestamp.is_none());
            plan.delete.extend(waiting.map(|pod| (*pod).clone()));
        }
        plan
    }

    /// Keeps the oldest pod on a node. With surge, keeps the oldest of each revision until the new one is available.
    fn surplus(&self, running: &[&Arc<PodSummary>], surges: bool, plan: &mut PodActions) {
        if !surges {
            plan.delete
                .extend(running.iter().skip(1).map(|pod| (*pod).clone()));
            return;
        }
        let (new, old): (Vec<&Arc<PodSummary>>, Vec<&Arc<PodSummary>>) =
            running.iter().copied().partition(|pod| self.is_new(pod));
        let rest = new.iter().skip(1).chain(old.iter().skip(1));
        plan.delete.extend(rest.map(|pod| (*pod).clone()));
        if let (Some(new), Some(old)) = (new.first(), old.first())
            && (!pods::is_ready(old) || self.is_available(new))
        {
            plan.delete.push((*old).clone());
        }
    }

    /// Replaces old pods within `maxUnavailable` or `maxSurge`.
    pub(crate) fn rolling(&self) -> PodActions {
        let (surge, unavailable) = self.bounds();
        let mut plan = PodActions::default();
        let (mut missing, mut extra) = (0, 0);
        let (mut old_unavailable, mut old_available) = (Vec::new(), Vec::new());
        // An old pod is also removed from a node that takes no new one.
        let nodes = self
            .nodes
            .iter()
            .filter(|(node, fit)| *fit == Fit::Runs || !self.on(node).is_empty());
        for (node, fit) in nodes {
            let existing = self.on(node).iter().copied();
            let existing = existing.filter(|pod| pod.deletion_timestamp.is_none());
            let (new, old): (Vec<&Arc<PodSummary>>, Vec<&Arc<PodSummary>>) =
                existing.partition(|pod| self.is_new(pod));
            match (new.first(), old.first()) {
                (Some(new), None) if self.is_available(new) => {}
                (Some(_), Some(_)) => extra += 1,
                (_, None) => missing += 1,
                (None, Some(old)) if self.is_available(old) => {
                    old_available.push((node, fit, *old))
                }
                (None, Some(old)) => {
                    missing += 1;
                    old_unavailable.push((node, fit, *old));
                }
            }
        }
        let free = if surge > 0 {
            surge.saturating_sub(extra)
        } else {
            unavailable.saturating_sub(missing)
        };
        for (node, fit, old) in old_unavailable
            .into_iter()
            .chain(old_available.into_iter().take(free))
        {
            if surge > 0 && *fit == Fit::Runs {
                plan.create.push(node.name_any());
            } else {
                plan.delete.push(old.clone());
            }
        }
        plan
    }

    /// The status of the set.
    pub(crate) fn status(
        &self,
        old: Option<&DaemonSetStatus>,
        generation: Option<i64>,
    ) -> DaemonSetStatus {
        let mut status = DaemonSetStatus {
            collision_count: old.and_then(|old| old.collision_count),
            conditions: old.and_then(|old| old.conditions.clone()),
            observed_generation: generation,
            ..DaemonSetStatus::default()
        };
        let (mut available, mut updated) = (0, 0);
        for (node, fit) in &self.nodes {
            let first = self.on(node).first();
            if *fit != Fit::Runs {
                status.number_misscheduled += i32::from(first.is_some());
                continue;
            }
            status.desired_number_scheduled += 1;
            let Some(pod) = first else { continue };
            status.current_number_scheduled += 1;
            status.number_ready += i32::from(pods::is_ready(pod));
            available += i32::from(self.is_available(pod));
            updated += i32::from(self.is_new(pod));
        }
        let some = |count: i32| (count > 0).then_some(count);
        status.number_available = some(available);
        status.number_unavailable = some(status.desired_number_scheduled - available);
        status.updated_number_scheduled = some(updated);
        status
    }
}

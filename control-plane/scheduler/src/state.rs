//! The scheduler's state machine, without a clock or I/O: informer events go in, work items come out.
//!
//! A pod is assumed on its node as soon as the node is chosen. If the binding fails, that is undone
//! ([`State::forget_assumed`]); if it succeeds, the pod's watch event confirms it.

mod devices;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use faults::Unit;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use tokio::time::Instant;

use crate::cluster_event::{ClusterEvent, Storage as Change};
use crate::cycle::{self, FitError, Placement, SearchState};
use crate::dra::{Attempt, Throttle};
use crate::metrics;
use crate::plugin::volume_binding::Bindings;
use crate::preempt::{self, Plan};
use crate::profile::Profile;
use crate::queue::{Backoff, Queue, UnschedulablePlugins};
use crate::snapshot::{Csi, Snapshot};
use crate::view::storage::{Claim, Class, Volume};
use crate::view::{Node, Pod};

/// The API work that a scheduling cycle results in.
#[derive(Debug)]
pub(crate) enum Work {
    /// Bind the pod to its node.
    Bind(Arc<Pod>, Placement),
    /// Report that the pod could not be scheduled.
    Report(Arc<Pod>, Verdict),
}

/// What to report and do for a pod that could not be scheduled.
#[derive(Debug, Default)]
pub struct Verdict {
    /// Whether the cause is an error rather than that no node is feasible.
    pub is_failure: bool,
    /// The message of the `PodScheduled` condition and the Event.
    pub message: String,
    /// The new `nominatedNodeName`, empty to clear it; `None` leaves it unchanged.
    pub nominated: Option<String>,
    /// The preemption to run for the pod.
    pub plan: Option<Plan>,
    /// Lower-priority pods whose nomination for the same node is cleared.
    pub losers: Vec<Arc<Pod>>,
}

/// The scheduler's cache, queue and in-flight bindings.
#[derive(Debug)]
pub(crate) struct State {
    profiles: Vec<Profile>,
    /// The cache of nodes, assigned pods and related objects.
    pub(crate) world: Snapshot,
    queue: Queue,
    search_state: SearchState,
    /// Assumed pods whose binding is in flight.
    binding: HashMap<Arc<str>, Placement>,
    throttle: Throttle,
}

impl State {
    /// Creates a state with an empty cache and queue.
    #[must_use]
    pub(crate) fn new(profiles: Vec<Profile>, backoff: Backoff) -> Self {
        Self {
            profiles,
            world: Snapshot::default(),
            queue: Queue::new(backoff),
            search_state: SearchState {
                start: 0,
                random: StdRng::from_os_rng(),
            },
            binding: HashMap::new(),
            throttle: Throttle::default(),
        }
    }

    /// Runs a scheduling cycle for the next pod in the queue.
    pub(crate) fn step(&mut self, now: Instant) -> Option<Work> {
        loop {
            let pod = self.queue.take(now)?;
            if self.world.devices.is_gated(&pod.uid) {
                self.pass_turn(&pod.uid);
                self.queue.gate(&pod.uid);
                continue;
            }
            let name = format_args!("{}/{}", pod.namespace(), pod.name);
            match faults::catch(Unit::Scheduling, &name, || self.schedule(&pod, now)) {
                Ok(Some(work)) => return Some(work),
                Ok(None) => drop(self.queue.remove(&pod.uid)),
                Err(_) => self.queue.failed(&pod.uid, now),
            }
        }
    }

    /// Returns `None` for a pod that is not to be scheduled.
    fn schedule(&mut self, pod: &Arc<Pod>, now: Instant) -> Option<Work> {
        let mut profiles = self.profiles.iter();
        let profile = profiles.find(|profile| profile.name == pod.scheduler);
        let profile = profile.filter(|_| !pod.family.is_leaving)?;
        let has_demand = self.world.devices.demands.contains_key(&pod.uid);
        if has_demand {
            *self.world.devices.attempt.get_mut() = Attempt::new(self.throttle.budget(&pod.uid));
        }
        let decision = cycle::decide(profile, pod, &self.world, &mut self.search_state);
        if has_demand {
            return Some(self.conclude_with_devices(pod, decision, now));
        }
        Some(match decision {
            Ok(placement) => {
                self.assume(pod, &placement);
                Work::Bind(pod.clone(), placement)
            }
            Err(fit_error) => {
                Work::Report(pod.clone(), self.handle_unschedulable(pod, fit_error, now))
            }
        })
    }

    /// When [`State::step`] may next have work without any event.
    #[must_use]
    pub(crate) fn next(&self) -> Option<Instant> {
        self.queue.next()
    }

    /// See [`Queue::lengths`].
    pub(crate) fn queue_lengths(&self) -> [usize; 4] {
        self.queue.lengths()
    }

    /// See [`Queue::attempts`].
    pub(crate) fn attempts(&self, pod: &Pod) -> Option<(u32, Instant)> {
        self.queue.attempts(&pod.uid)
    }

    fn assume(&mut self, pod: &Arc<Pod>, placement: &Placement) {
        self.world.nominated.remove(&pod.uid);
        self.world.set_pod(Arc::new(pod.on(&placement.node)));
        for (claim, volume) in &placement.volumes.found {
            self.world.storage.assume_binding(&volume.name, Some(claim));
        }
        for claim in &placement.volumes.made {
            self.world.storage.choose(claim, Some(&placement.node));
        }
        self.binding.insert(pod.uid.clone(), placement.clone());
    }

    fn handle_unschedulable(
        &mut self,
        pod: &Arc<Pod>,
        mut fit_error: Box<FitError>,
        now: Instant,
    ) -> Verdict {
        let mut verdict = Verdict {
            nominated: Some(String::new()),
            ..Verdict::default()
        };
        let profile = self
            .profiles
            .iter()
            .find(|profile| profile.name == pod.scheduler);
        if let Some(profile) = profile.filter(|profile| profile.preempts && !self.world.is_empty())
        {
            let planned = preempt::plan(
                profile,
                pod,
                &self.world,
                &fit_error,
                &mut self.search_state,
            );
            metrics::preempted(planned.as_ref().ok().map(|plan| plan.victims.len()));
            match planned {
                Ok(plan) => {
                    let (node, count) = (&plan.node, plan.victims.len());
                    fit_error.afterwards = format!(
                        "preemption: found a potential placement for pod on node {node}, preempting {count} victims"
                    );
                    verdict.nominated = Some(node.clone());
                    let nominees = self.world.nominated.on(node).iter();
                    let losers = nominees.filter(|other| other.priority < pod.priority);
                    verdict.losers = losers.cloned().collect();
                    verdict.plan = Some(plan);
                }
                Err(failed) => {
                    fit_error.afterwards = format!("preemption: {}", failed.reason);
                    if failed.is_hopeful {
                        verdict.nominated = None;
                    }
                }
            }
        }
        verdict.message = fit_error.to_string();
        for loser in &verdict.losers {
            self.world.nominated.remove(&loser.uid);
        }
        if let Some(node) = &verdict.nominated {
            self.world.nominated.set(pod, node);
        }
        self.queue
            .mark_unschedulable(&pod.uid, fit_error.plugins, now);
        // Until the victims are deleted, another attempt would choose more.
        self.queue.set_busy(&pod.uid, verdict.plan.is_some(), now);
        verdict
    }

    /// Records that a pod's preemption has finished or failed.
    pub(crate) fn finish_preemption(&mut self, pod: &Pod, has_succeeded: bool, now: Instant) {
        self.queue.set_busy(&pod.uid, false, now);
        if !has_succeeded {
            self.queue.preemption_failed(&pod.uid, now);
        }
    }

    /// Forgets an assumed pod whose binding failed. Returns whether the pod is still pending.
    pub(crate) fn forget_assumed(&mut self, pod: &Pod, now: Instant) -> bool {
        let Some(placement) = self.binding.remove(&pod.uid) else {
            return false;
        };
        self.release(&placement);
        if let Some(gone) = self.world.remove_pod(&pod.uid) {
            self.requeue_for(&ClusterEvent::PodGone(&gone), now);
        }
        self.queue.failed(&pod.uid, now);
        let waiting = self.queue.get(&pod.uid);
        waiting.is_some_and(|pod| !pod.family.is_leaving)
    }

    /// The PVCs to provision, each with its selected node.
    #[must_use]
    pub(crate) fn chosen(&self, bindings: &Bindings) -> Vec<(Arc<Claim>, String)> {
        let node = |claim: &Arc<Claim>| {
            self.world
                .storage
                .node_of(claim)
                .unwrap_or_default()
                .to_owned()
        };
        bindings
            .made
            .iter()
            .map(|claim| (claim.clone(), node(claim)))
            .collect()
    }

    /// Whether all these PVCs are bound.
    #[must_use]
    pub(crate) fn are_bound(&self, bindings: &Bindings) -> bool {
        let found = bindings.found.iter().map(|(claim, _)| claim);
        found.chain(&bindings.made).all(|claim| {
            let now = self.world.storage.claim(&claim.namespace, &claim.name);
            now.is_some_and(|now| now.is_bound && !now.volume.is_empty())
        })
    }

    fn release(&mut self, placement: &Placement) {
        for (_, volume) in &placement.volumes.found {
            self.world.storage.assume_binding(&volume.name, None);
        }
        for claim in &placement.volumes.made {
            self.world.storage.choose(claim, None);
        }
    }

    /// Handles an added or updated pod.
    pub(crate) fn set_pod(&mut self, pod: Arc<Pod>, now: Instant) {
        if pod.is_over {
            return self.remove_pod(&pod, now);
        }
        if !pod.node.is_empty() {
            return self.set_placed(pod, now);
        }
        let is_ours = self
            .profiles
            .iter()
            .any(|profile| profile.name == pod.scheduler);
        if !is_ours {
            return;
        }
        // An assumed pod stays assumed until its binding is confirmed or fails. A retry then uses this version.
        if self.binding.contains_key(&pod.uid) {
            self.queue.set(pod, now);
            return;
        }
        let old = self.queue.set(pod.clone(), now);
        let is_same = old
            .as_ref()
            .is_some_and(|old| old.nominated == pod.nominated);
        let node = match is_same {
            // A newer nomination may not have reached the API server yet.
            true => self.world.nominated.node(&pod.uid).to_owned(),
            false => pod.nominated.clone(),
        };
        self.world.nominated.set(&pod, &node);
        let Some(old) = old else {
            return;
        };
        let event = ClusterEvent::Itself(&old, &pod);
        let mut is_requeued = false;
        let (profiles, world) = (&self.profiles, &self.world);
        self.queue
            .handle_event(now, |waiting, unschedulable_plugins| {
                let helps = waiting.uid == pod.uid
                    && helps(profiles, world, waiting, unschedulable_plugins, &event);
                is_requeued |= helps;
                helps
            });
        if !is_same && !old.nominated.is_empty() {
            self.requeue_for(&ClusterEvent::PodGone(&old), now);
        }
    }

    fn set_placed(&mut self, pod: Arc<Pod>, now: Instant) {
        let was_waiting = self.queue.remove(&pod.uid).is_some();
        let is_expected = self.binding.remove(&pod.uid);
        if let Some(placement) = &is_expected {
            self.release(placement);
        }
        self.world.nominated.remove(&pod.uid);
        let old = self.world.pod(&pod.uid).cloned();
        self.world.set_pod(pod.clone());
        match old {
            Some(old) if !was_waiting && is_expected.is_none() => {
                self.requeue_for(&ClusterEvent::PodChanged(&old, &pod), now);
            }
            _ => self.requeue_for(&ClusterEvent::PodPlaced(&pod), now),
        }
    }

    /// Handles a deleted or terminated pod.
    pub(crate) fn remove_pod(&mut self, pod: &Pod, now: Instant) {
        self.set_demand(pod, None);
        self.queue.remove(&pod.uid);
        let was_nominated = !self.world.nominated.node(&pod.uid).is_empty();
        self.world.nominated.remove(&pod.uid);
        if let Some(placement) = self.binding.remove(&pod.uid) {
            self.release(&placement);
        }
        match self.world.remove_pod(&pod.uid) {
            Some(gone) => self.requeue_for(&ClusterEvent::PodGone(&gone), now),
            None if was_nominated => self.requeue_for(&ClusterEvent::PodGone(pod), now),
            None => {}
        }
    }

    /// Handles an added or updated node.
    pub(crate) fn set_node(&mut self, node: Arc<Node>, now: Instant) {
        let old = self.world.host(&node.name).map(|host| host.node.clone());
        self.world.set_node(node.clone());
        match old {
            None => self.requeue_for(&ClusterEvent::NodeAdded(&node), now),
            // Most updates are heartbeats.
            Some(old) if old == node => {}
            Some(old) => self.requeue_for(&ClusterEvent::NodeChanged(&old, &node), now),
        }
    }

    /// Handles a deleted node.
    pub(crate) fn remove_node(&mut self, node: &Node, now: Instant) {
        self.world.remove_node(&node.name);
        self.requeue_for(&ClusterEvent::NodeGone(node), now);
    }

    /// Handles an added or updated PVC.
    pub(crate) fn set_claim(&mut self, claim: Arc<Claim>, now: Instant) {
        let key = (claim.namespace.clone(), claim.name.clone());
        self.world.storage.claims.insert(key, claim.clone());
        self.requeue_for(&ClusterEvent::Storage(Change::Claim(&claim)), now);
    }

    /// Handles an added or updated PV.
    pub(crate) fn set_volume(&mut self, volume: Arc<Volume>, now: Instant) {
        self.world
            .storage
            .volumes
            .insert(volume.name.clone(), volume);
        self.requeue_for(&ClusterEvent::Storage(Change::Volume), now);
    }

    /// Handles an added or updated StorageClass.
    pub(crate) fn set_class(&mut self, class: Arc<Class>, now: Instant) {
        self.world.storage.classes.insert(class.name.clone(), class);
        self.requeue_for(&ClusterEvent::Storage(Change::Class), now);
    }

    /// Handles a change of a CSINode, CSIDriver or CSIStorageCapacity, which concerns the same pods as one of a class.
    pub(crate) fn update_csi(&mut self, change: impl FnOnce(&mut Csi), now: Instant) {
        change(&mut self.world.storage.csi);
        self.requeue_for(&ClusterEvent::Storage(Change::Class), now);
    }

    fn requeue_for(&mut self, event: &ClusterEvent<'_>, now: Instant) {
        let (profiles, world) = (&self.profiles, &self.world);
        self.queue.handle_event(now, |pod, unschedulable_plugins| {
            helps(profiles, world, pod, unschedulable_plugins, event)
        });
    }
}

/// Whether the queueing hint of any plugin that rejected the pod accepts the event.
fn helps(
    profiles: &[Profile],
    world: &Snapshot,
    pod: &Pod,
    unschedulable_plugins: &UnschedulablePlugins,
    event: &ClusterEvent<'_>,
) -> bool {
    if unschedulable_plugins.is_empty() {
        // There were no nodes.
        return matches!(event, ClusterEvent::NodeAdded(_));
    }
    let unschedulable_plugins: HashSet<&str> = unschedulable_plugins.iter().copied().collect();
    let profile = profiles
        .iter()
        .find(|profile| profile.name == pod.scheduler);
    let plugins = profile.into_iter().flat_map(|profile| &profile.plugins);
    let mut plugins = plugins.filter(|entry| unschedulable_plugins.contains(entry.plugin.name()));
    plugins.any(|entry| entry.plugin.helps(pod, event, world))
}

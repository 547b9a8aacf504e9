//! Preemption: finds the lower-priority victims whose removal lets a pod fit, and the node where that does the least
//! harm. Pure.
//!
//! Source of the rules: Kubernetes, `pkg/scheduler/framework/preemption`.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use rand::Rng as _;

use crate::cycle::{Checks, FitError, RejectedNode, SearchState};
use crate::plugin::Unschedulable;
use crate::profile::Profile;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// The minimum number of candidate nodes.
const MIN_CANDIDATES: usize = 100;
/// The percentage of nodes that are candidates in large clusters.
const PERCENTAGE: usize = 10;

/// A preemption candidate: a node and its victims.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The name of the node.
    pub node: String,
    /// The pods to delete, highest priority first.
    pub victims: Vec<Arc<Pod>>,
    /// How many of them violate a PodDisruptionBudget.
    pub violations: usize,
}

/// Why preemption cannot help a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PreemptionFailed {
    /// The same message as in Kubernetes.
    pub(crate) reason: String,
    /// Whether the pod keeps its `nominatedNodeName` from an earlier preemption.
    pub(crate) is_hopeful: bool,
}

/// Selects a node and victims for a pod that no node is feasible for.
///
/// # Errors
///
/// If the pod may not preempt, or preemption does not help.
pub(crate) fn plan(
    profile: &Profile,
    pod: &Pod,
    world: &Snapshot,
    fit_error: &FitError,
    search_state: &mut SearchState,
) -> Result<Plan, PreemptionFailed> {
    may_preempt(pod, world, fit_error).map_err(|reason| PreemptionFailed {
        reason: reason.to_owned(),
        is_hopeful: true,
    })?;
    let failed = |refused| PreemptionFailed {
        reason: FitError::after_preemption(world.len(), refused).to_string(),
        is_hopeful: false,
    };
    let resolvable = fit_error
        .refused
        .iter()
        .filter(|refused| !refused.refusal.is_final);
    let hosts: Vec<&NodeInfo> = resolvable
        .filter_map(|refused| world.at(refused.slot))
        .collect();
    let Ok(checks) = Checks::prepare(profile, pod, world) else {
        return Err(failed(Vec::new()));
    };
    let enough = (hosts.len() * PERCENTAGE / 100).max(MIN_CANDIDATES);
    let start = search_state.random.random_range(0..hosts.len().max(1));
    let (later, first) = hosts.split_at(start.min(hosts.len()));
    let (mut plans, mut refused) = (Vec::new(), Vec::new());
    for host in first.iter().chain(later) {
        match on_host(&checks, pod, world, host) {
            Ok(plan) => plans.push(plan),
            Err((plugin, refusal)) => refused.push(RejectedNode {
                slot: host.slot,
                plugin,
                refusal,
            }),
        }
        if plans.len() >= enough && plans.iter().any(|plan| plan.violations == 0) {
            break;
        }
    }
    let best = plans.into_iter().min_by_key(cost);
    best.ok_or_else(|| failed(refused))
}

/// Whether a pod is eligible to preempt others.
fn may_preempt(pod: &Pod, world: &Snapshot, fit_error: &FitError) -> Result<(), &'static str> {
    if !pod.preempts {
        return Err("not eligible due to preemptionPolicy=Never.");
    }
    let Some(host) = world.nominated_node(pod) else {
        return Ok(());
    };
    let here = fit_error
        .refused
        .iter()
        .find(|refused| refused.slot == host.slot);
    if here.is_some_and(|refused| refused.refusal.is_final) {
        return Ok(());
    }
    let mut pods = host.pods.iter();
    if pods.any(|other| other.priority < pod.priority && other.is_preempted) {
        return Err("not eligible due to a terminating pod on the nominated node.");
    }
    Ok(())
}

/// Selects the victims on one node: removes all lower-priority pods, then reprieves as many as possible, highest
/// priority first.
fn on_host(
    checks: &Checks<'_>,
    pod: &Pod,
    world: &Snapshot,
    host: &NodeInfo,
) -> Result<Plan, (&'static str, Unschedulable)> {
    let less = host
        .pods
        .iter()
        .filter(|other| other.priority < pod.priority);
    let mut possible: Vec<Arc<Pod>> = less.cloned().collect();
    if possible.is_empty() {
        let reason = "No preemption victims found for incoming pod";
        return Err(("DefaultPreemption", Unschedulable::unresolvable(reason)));
    }
    let (mut checks, mut host) = (checks.clone(), host.clone());
    for victim in &possible {
        checks.remove(victim, &mut host);
    }
    checks.fits(&host)?;
    possible.sort_by_key(importance);
    let violating = violating(&possible, world);
    // Pods whose eviction would violate a PDB are reprieved first.
    let (guarded, others): (Vec<_>, Vec<_>) = possible
        .into_iter()
        .partition(|victim| violating.contains(&victim.uid));
    let (mut victims, mut violations) = (Vec::new(), 0);
    for victim in guarded.into_iter().chain(others) {
        checks.add(&victim, &mut host);
        if checks.fits(&host).is_err() {
            checks.remove(&victim, &mut host);
            violations += usize::from(violating.contains(&victim.uid));
            victims.push(victim);
        }
    }
    victims.sort_by_key(importance);
    if victims.is_empty() {
        // The pod fits without victims: the cluster has changed since it was rejected.
        let reason = "No preemption victims found for incoming pod";
        return Err(("DefaultPreemption", Unschedulable::unresolvable(reason)));
    }
    Ok(Plan {
        node: host.node.name.clone(),
        victims,
        violations,
    })
}

/// Sorts more important pods first: by priority, and then by start time.
fn importance(pod: &Arc<Pod>) -> (Reverse<i32>, Timestamp) {
    (Reverse(pod.priority), started(pod))
}

/// Pods that have not started yet are the youngest.
fn started(pod: &Pod) -> Timestamp {
    pod.started.unwrap_or(Timestamp::MAX)
}

/// The pods among these whose deletion, in this order, would violate a PodDisruptionBudget.
fn violating(pods: &[Arc<Pod>], world: &Snapshot) -> BTreeSet<Arc<str>> {
    let mut left: Vec<_> = world
        .budgets
        .values()
        .map(|budget| (budget, budget.allowed))
        .collect();
    let mut exceeds = |pod: &&Arc<Pod>| {
        let mut charged = left.iter_mut().filter(|(budget, _)| budget.counts(pod));
        charged.any(|(_, left)| {
            *left -= 1;
            *left < 0
        })
    };
    pods.iter()
        .filter(|pod| exceeds(pod))
        .map(|pod| pod.uid.clone())
        .collect()
}

/// The cost of a plan, compared in this order: PDB violations, the highest victim priority, the sum of priorities, the
/// number of victims, and the run time of the oldest highest-priority victim.
fn cost(plan: &Plan) -> (usize, i32, i64, usize, Reverse<Timestamp>) {
    let highest = plan
        .victims
        .iter()
        .map(|pod| pod.priority)
        .max()
        .unwrap_or(i32::MIN);
    // Priorities are made positive, so that more victims always cost more.
    let shifted = plan
        .victims
        .iter()
        .map(|pod| i64::from(pod.priority) + (1 << 31));
    let highest_victims = plan.victims.iter().filter(|pod| pod.priority == highest);
    let oldest = highest_victims
        .map(|pod| started(pod))
        .min()
        .unwrap_or(Timestamp::MAX);
    (
        plan.violations,
        highest,
        shifted.sum(),
        plan.victims.len(),
        Reverse(oldest),
    )
}

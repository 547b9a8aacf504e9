//! Computes the status of a PodDisruptionBudget: healthy and desired pods, `disruptionsAllowed` and conditions.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::policy::v1::{
    PodDisruptionBudget, PodDisruptionBudgetSpec, PodDisruptionBudgetStatus,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::amount::{Round, amount};
use crate::pod_summary::PodSummary;
use crate::pods;

/// How long an evicted pod may take until it is being deleted.
const DELETION_TIMEOUT: SignedDuration = SignedDuration::from_secs(120);

/// Whether the PDB depends on the replicas of the pods' controllers, rather than on the number of pods.
#[must_use]
pub(crate) fn needs_scale(spec: &PodDisruptionBudgetSpec) -> bool {
    spec.max_unavailable.is_some() || matches!(spec.min_available, Some(IntOrString::String(_)))
}

/// The status with these pods out of `expected`, and when to requeue the PDB.
pub(crate) fn compute_status(
    budget: &PodDisruptionBudget,
    pods: &[Arc<PodSummary>],
    expected: i32,
    now: Timestamp,
) -> (PodDisruptionBudgetStatus, Option<Duration>) {
    let spec = budget.spec.clone().unwrap_or_default();
    let old = budget.status.clone().unwrap_or_default();
    let resolve = |value: &IntOrString| amount(value, expected, Round::Up).unwrap_or_default();
    let desired = match (&spec.max_unavailable, &spec.min_available) {
        (Some(max_unavailable), _) => (expected - resolve(max_unavailable)).max(0),
        (None, Some(min_available)) => resolve(min_available),
        (None, None) => 0,
    };
    // The API server records evicted pods that are not terminating yet, so that they do not count as healthy.
    let mut disrupted = old.disrupted_pods.unwrap_or_default();
    let staying = |pod: &&Arc<PodSummary>| pod.deletion_timestamp.is_none();
    disrupted.retain(|name, since| {
        let exists = pods.iter().filter(staying).any(|pod| pod.name == *name);
        exists && reconcile::time::add(since.0, DELETION_TIMEOUT) >= now
    });
    let next = disrupted
        .values()
        .map(|since| now.duration_until(reconcile::time::add(since.0, DELETION_TIMEOUT)))
        .min();
    let healthy = pods
        .iter()
        .filter(staying)
        .filter(|pod| pods::is_ready(pod) && !disrupted.contains_key(&pod.name));
    let healthy = i32::try_from(healthy.count()).unwrap_or(i32::MAX);
    let allowed = if expected > 0 {
        (healthy - desired).max(0)
    } else {
        0
    };
    let generation = budget.metadata.generation;
    let (value, reason) = if allowed > 0 {
        ("True", "SufficientPods")
    } else {
        ("False", "InsufficientPods")
    };
    let status = PodDisruptionBudgetStatus {
        conditions: conditions(old.conditions, value, reason, "", generation, now),
        current_healthy: Some(healthy),
        desired_healthy: Some(desired),
        disrupted_pods: Some(disrupted).filter(|all: &BTreeMap<_, _>| !all.is_empty()),
        disruptions_allowed: Some(allowed),
        expected_pods: Some(expected),
        observed_generation: generation,
    };
    let next = next.and_then(|left| Duration::try_from(left).ok());
    (status, next.map(|left| left + Duration::from_secs(1)))
}

/// The status after a failed sync, which allows no disruption.
#[must_use]
pub(crate) fn failed(
    budget: &PodDisruptionBudget,
    why: &str,
    now: Timestamp,
) -> PodDisruptionBudgetStatus {
    let mut status = budget.status.clone().unwrap_or_default();
    let generation = status.observed_generation;
    status.disruptions_allowed = Some(0);
    status.conditions = conditions(
        status.conditions,
        "False",
        "SyncFailed",
        why,
        generation,
        now,
    );
    // These fields are required.
    status.current_healthy.get_or_insert_default();
    status.desired_healthy.get_or_insert_default();
    status.expected_pods.get_or_insert_default();
    status
}

fn conditions(
    old: Option<Vec<Condition>>,
    status: &str,
    reason: &str,
    message: &str,
    generation: Option<i64>,
    now: Timestamp,
) -> Option<Vec<Condition>> {
    const KIND: &str = "DisruptionAllowed";
    let mut all = old.unwrap_or_default();
    let known = all.iter().find(|condition| condition.type_ == KIND);
    let since = known
        .filter(|known| known.status == status)
        .map(|it| it.last_transition_time.clone());
    let condition = Condition {
        last_transition_time: since.unwrap_or(Time(now)),
        message: message.to_owned(),
        observed_generation: generation,
        reason: reason.to_owned(),
        status: status.to_owned(),
        type_: KIND.to_owned(),
    };
    match all.iter_mut().find(|it| it.type_ == KIND) {
        Some(known) => *known = condition,
        None => all.push(condition),
    }
    Some(all)
}

//! Deployment status: replica counts summed over its ReplicaSets, rollout progress and the progress deadline.

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::apps::v1::{
    Deployment, DeploymentCondition, DeploymentStatus, ReplicaSet, ReplicaSetStatus,
};
use kube::ResourceExt;

use super::bounds;
use super::conditions::{self, PROGRESSING, TIMED_OUT, condition};

const FAILURE: &str = "ReplicaFailure";
const DONE: &str = "NewReplicaSetAvailable";

/// The status from these ReplicaSets, which include `new`, without updating `Progressing`.
pub(super) fn plain(
    deployment: &Deployment,
    sets: &[Arc<ReplicaSet>],
    new: Option<&ReplicaSet>,
    now: Timestamp,
) -> DeploymentStatus {
    let of = |set: &ReplicaSet| set.status.clone().unwrap_or_default();
    let sum = |count: &dyn Fn(ReplicaSetStatus) -> Option<i32>| {
        sets.iter().filter_map(|set| count(of(set))).sum::<i32>()
    };
    let some = |count: i32| (count > 0).then_some(count);
    let available = sum(&|status| status.available_replicas);
    let old = deployment.status.clone().unwrap_or_default();
    let mut status = DeploymentStatus {
        available_replicas: some(available),
        collision_count: old.collision_count,
        conditions: old.conditions,
        observed_generation: deployment.metadata.generation,
        ready_replicas: some(sum(&|status| status.ready_replicas)),
        replicas: some(sum(&|status| Some(status.replicas))),
        terminating_replicas: terminating(sets),
        unavailable_replicas: some(bounds::total(sets.iter().map(|set| &**set)) - available),
        updated_replicas: new.and_then(|new| some(of(new).replicas)),
    };
    let least = bounds::wanted(deployment) - bounds::max_unavailable(deployment);
    let (is_available, reason, message) = if available >= least {
        let message = "Deployment has minimum availability.";
        ("True", "MinimumReplicasAvailable", message)
    } else {
        let message = "Deployment does not have minimum availability.";
        ("False", "MinimumReplicasUnavailable", message)
    };
    let updated_condition = condition("Available", is_available, reason, message, now);
    conditions::set(&mut status, updated_condition);
    status
}

/// The sum of `terminatingReplicas`; `None` if a ReplicaSet does not report it.
fn terminating(sets: &[Arc<ReplicaSet>]) -> Option<i32> {
    let of = |set: &Arc<ReplicaSet>| {
        let status = set.status.clone().unwrap_or_default();
        let is_new = status.observed_generation.unwrap_or_default() == 0;
        status.terminating_replicas.or(is_new.then_some(0))
    };
    sets.iter().map(of).sum()
}

/// The status during or after a rollout.
pub(super) fn rolling(
    deployment: &Deployment,
    sets: &[Arc<ReplicaSet>],
    new: Option<&ReplicaSet>,
    now: Timestamp,
) -> DeploymentStatus {
    let old = deployment.status.clone().unwrap_or_default();
    let mut status = plain(deployment, sets, new, now);
    let known = conditions::find(&old, PROGRESSING).cloned();
    let is_done = status.replicas == status.updated_replicas
        && known.as_ref().and_then(|it| it.reason.as_deref()) == Some(DONE);
    match conditions::deadline(deployment) {
        None => conditions::remove(&mut status, PROGRESSING),
        Some(_) if is_done => {}
        Some(seconds) => {
            progress(deployment, &old, &mut status, known, new, seconds, now);
        }
    }
    let failure = |set: &ReplicaSet| {
        let all = set.status.as_ref()?.conditions.as_ref()?;
        all.iter()
            .find(|condition| condition.type_.as_deref() == Some(FAILURE))
            .cloned()
    };
    let failure = new
        .and_then(failure)
        .or_else(|| sets.iter().find_map(|set| failure(set)));
    match failure {
        None => conditions::remove(&mut status, FAILURE),
        Some(failure) => conditions::set(
            &mut status,
            DeploymentCondition {
                last_update_time: failure.last_transition_time.clone(),
                last_transition_time: failure.last_transition_time,
                message: failure.message,
                reason: failure.reason,
                status: failure.status,
                type_: failure.type_,
            },
        ),
    }
    status
}

fn progress(
    deployment: &Deployment,
    old: &DeploymentStatus,
    status: &mut DeploymentStatus,
    known: Option<DeploymentCondition>,
    new: Option<&ReplicaSet>,
    deadline: i32,
    now: Timestamp,
) {
    let subject = match new {
        Some(set) => format!("ReplicaSet {:?}", set.name_any()),
        None => format!("Deployment {:?}", deployment.name_any()),
    };
    if is_complete(deployment, status) {
        let message = format!("{subject} has successfully progressed.");
        conditions::set(status, condition(PROGRESSING, "True", DONE, message, now));
    } else if has_progressed(old, status) {
        let message = format!("{subject} is progressing.");
        let mut updated_condition =
            condition(PROGRESSING, "True", "ReplicaSetUpdated", message, now);
        if let Some(known) = known.filter(|known| known.status.as_deref() == Some("True")) {
            updated_condition.last_transition_time = known.last_transition_time;
        }
        // Set again each time, since the deadline counts from the last update.
        conditions::remove(status, PROGRESSING);
        conditions::set(status, updated_condition);
    } else if has_timed_out(status, deadline, now) {
        let message = format!("{subject} has timed out progressing.");
        conditions::set(
            status,
            condition(PROGRESSING, "False", TIMED_OUT, message, now),
        );
    }
}

/// Whether all desired pods are updated and available, and no old ones are left.
pub(super) fn is_complete(deployment: &Deployment, status: &DeploymentStatus) -> bool {
    let wanted = bounds::wanted(deployment);
    let is_all = |count: Option<i32>| count.unwrap_or_default() == wanted;
    is_all(status.updated_replicas)
        && is_all(status.replicas)
        && is_all(status.available_replicas)
        && status.observed_generation >= deployment.metadata.generation
}

fn has_progressed(old: &DeploymentStatus, new: &DeploymentStatus) -> bool {
    let count = |count: Option<i32>| count.unwrap_or_default();
    let left = |status: &DeploymentStatus| count(status.replicas) - count(status.updated_replicas);
    count(new.updated_replicas) > count(old.updated_replicas)
        || left(new) < left(old)
        || count(new.ready_replicas) > count(old.ready_replicas)
        || count(new.available_replicas) > count(old.available_replicas)
}

fn has_timed_out(status: &DeploymentStatus, deadline: i32, now: Timestamp) -> bool {
    let Some(known) = conditions::find(status, PROGRESSING) else {
        return false;
    };
    match known.reason.as_deref() {
        Some(DONE) => false,
        Some(TIMED_OUT) => true,
        _ => due(known, deadline) < now,
    }
}

fn due(condition: &DeploymentCondition, deadline: i32) -> Timestamp {
    let since = condition.last_update_time.as_ref().map(|time| time.0);
    reconcile::time::add(
        since.unwrap_or_default(),
        SignedDuration::from_secs(deadline.into()),
    )
}

/// When to requeue for checking the progress deadline.
pub(super) fn requeue_after(
    deployment: &Deployment,
    status: &DeploymentStatus,
    now: Timestamp,
) -> Option<Duration> {
    let deadline = conditions::deadline(deployment)?;
    let known = conditions::find(status, PROGRESSING)?;
    // A finished rollout has no deadline, even if pods become unavailable later.
    if is_complete(deployment, status) || matches!(known.reason.as_deref(), Some(TIMED_OUT | DONE))
    {
        return None;
    }
    let left = now.duration_until(due(known, deadline));
    Some(Duration::try_from(left).unwrap_or_default() + Duration::from_secs(1))
}

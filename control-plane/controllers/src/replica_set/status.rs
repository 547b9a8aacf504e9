//! Computes a ReplicaSet's status from its pods: replica counts and the `ReplicaFailure` condition.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::{ReplicaSet, ReplicaSetCondition, ReplicaSetStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::pod_summary::PodSummary;
use crate::pods;

const FAILURE: &str = "ReplicaFailure";

/// The status with these pods; `failure` is the error of creating or deleting some. Zero counts are omitted where the
/// API server omits them, so that an unchanged status compares as equal.
pub(crate) fn compute(
    set: &ReplicaSet,
    active: &[Arc<PodSummary>],
    terminating: Option<usize>,
    failure: Option<&str>,
    now: Timestamp,
) -> ReplicaSetStatus {
    let spec = &set.spec;
    let seconds = spec.min_ready_seconds.unwrap_or_default();
    let template = spec.template.as_ref().and_then(|it| it.metadata.as_ref());
    let labels = template.and_then(|it| it.labels.as_ref());
    let has_labels = |pod: &PodSummary| {
        let mut required = labels.into_iter().flatten();
        required.all(|(key, value)| pod.labels.get(key) == Some(value))
    };
    // Replicas share their labels, which are checked once.
    let groups = active.chunk_by(|one, other| one.labels == other.labels);
    let fully_labeled = groups.filter(|group| has_labels(&group[0])).flatten();
    let count = |wanted: &dyn Fn(&PodSummary) -> bool| {
        number(active.iter().filter(|pod| wanted(pod)).count())
    };
    let some = |count: i32| (count > 0).then_some(count);
    let old = set.status.clone().unwrap_or_default();
    let wanted = spec.replicas.unwrap_or(1);
    ReplicaSetStatus {
        available_replicas: some(count(&|pod| pods::is_available(pod, seconds, now))),
        conditions: conditions(old.conditions, failure, number(active.len()) - wanted, now),
        fully_labeled_replicas: some(number(fully_labeled.count())),
        observed_generation: set.metadata.generation,
        ready_replicas: some(count(&pods::is_ready)),
        replicas: number(active.len()),
        terminating_replicas: terminating.map(number),
    }
}

fn number(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}

/// `ReplicaFailure` keeps its first message until a reconcile succeeds.
fn conditions(
    old: Option<Vec<ReplicaSetCondition>>,
    failure: Option<&str>,
    surplus: i32,
    now: Timestamp,
) -> Option<Vec<ReplicaSetCondition>> {
    let mut all = old.unwrap_or_default();
    match failure {
        None => all.retain(|condition| !is_failure(condition)),
        Some(_) if all.iter().any(is_failure) => {}
        Some(failure) => {
            let reason = match surplus {
                ..0 => "FailedCreate",
                0 => "",
                1.. => "FailedDelete",
            };
            all.push(ReplicaSetCondition {
                last_transition_time: Some(Time(now)),
                message: Some(failure.to_owned()),
                reason: Some(reason.to_owned()),
                status: Some("True".to_owned()),
                type_: Some(FAILURE.to_owned()),
            });
        }
    }
    (!all.is_empty()).then_some(all)
}

fn is_failure(condition: &ReplicaSetCondition) -> bool {
    condition.type_.as_deref() == Some(FAILURE)
}

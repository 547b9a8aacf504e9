//! A Deployment's rolling update bounds (`maxSurge`, `maxUnavailable`) and replica counts.

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::amount::{Round, amount};

/// The Deployment's `spec.replicas`.
pub(super) fn wanted(deployment: &Deployment) -> i32 {
    deployment.spec.replicas.unwrap_or(1)
}

/// The ReplicaSet's `spec.replicas`.
pub(super) fn size(set: &ReplicaSet) -> i32 {
    set.spec.replicas.unwrap_or(1)
}

/// The sum of the ReplicaSets' `spec.replicas`.
pub(super) fn total<'a>(sets: impl IntoIterator<Item = &'a ReplicaSet>) -> i32 {
    sets.into_iter().map(size).sum()
}

/// How many pods of a set are available.
pub(super) fn available(set: &ReplicaSet) -> i32 {
    let status = set.status.as_ref();
    status
        .and_then(|status| status.available_replicas)
        .unwrap_or_default()
}

/// Whether the strategy is `Recreate`.
pub(super) fn is_recreated(deployment: &Deployment) -> bool {
    let strategy = deployment.spec.strategy.as_ref();
    strategy.is_some_and(|it| it.type_.as_deref() == Some("Recreate"))
}

/// `maxSurge` as a number of pods.
pub(super) fn max_surge(deployment: &Deployment) -> i32 {
    resolve(deployment).0
}

/// `maxUnavailable` as a number of pods.
pub(super) fn max_unavailable(deployment: &Deployment) -> i32 {
    let wanted = wanted(deployment);
    if wanted == 0 {
        return 0;
    }
    resolve(deployment).1.min(wanted)
}

/// Resolves `maxSurge` and `maxUnavailable`. If both are zero, one pod may be unavailable.
fn resolve(deployment: &Deployment) -> (i32, i32) {
    if is_recreated(deployment) {
        return (0, 0);
    }
    let strategy = deployment.spec.strategy.clone().unwrap_or_default();
    let rolling = strategy.rolling_update.unwrap_or_default();
    let wanted = wanted(deployment);
    let resolve = |value: Option<IntOrString>, round| {
        let value = value.and_then(|value| amount(&value, wanted, round));
        value.unwrap_or_default()
    };
    let surge = resolve(rolling.max_surge, Round::Up);
    let unavailable = resolve(rolling.max_unavailable, Round::Down);
    if surge == 0 && unavailable == 0 {
        return (0, 1);
    }
    (surge, unavailable)
}

//! A Deployment's rolling update bounds (`maxSurge`, `maxUnavailable`) and replica counts.

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::amount::{Round, amount};

/// How many pods are wanted.
pub(super) fn wanted(deployment: &Deployment) -> i32 {
    deployment.spec.replicas.unwrap_or(1)
}

/// How many pods a set is to have.
pub(super) fn size(set: &ReplicaSet) -> i32 {
    set.spec.replicas.unwrap_or(1)
}

/// How many pods the sets are to have together.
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

/// Whether all old pods end before a new one begins.
pub(super) fn is_recreated(deployment: &Deployment) -> bool {
    let strategy = deployment.spec.strategy.as_ref();
    strategy.is_some_and(|it| it.type_.as_deref() == Some("Recreate"))
}

/// How many pods there may be beyond those that are wanted.
pub(super) fn max_surge(deployment: &Deployment) -> i32 {
    resolve(deployment).0
}

/// How many of the wanted pods may be missing.
pub(super) fn max_unavailable(deployment: &Deployment) -> i32 {
    let wanted = wanted(deployment);
    if wanted == 0 {
        return 0;
    }
    resolve(deployment).1.min(wanted)
}

/// Both at once, since one of them has to be possible: without any surge, one pod may be missing.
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

//! The RollingUpdate strategy: the next step from the old ReplicaSets to the new one, within `maxSurge` and
//! `maxUnavailable`.

use std::sync::Arc;

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use kube::ResourceExt;

use super::bounds::{self, available, size, total};

/// A ReplicaSet and its new replicas.
pub(super) type Resize = (Arc<ReplicaSet>, i32);

/// The replicas of the new ReplicaSet: as many as `maxSurge` allows, up to the Deployment's.
pub(super) fn new_size(deployment: &Deployment, new: i32, all: i32) -> i32 {
    let wanted = bounds::wanted(deployment);
    if bounds::is_recreated(deployment) {
        return wanted;
    }
    let most = wanted + bounds::max_surge(deployment);
    new + (most - all).clamp(0, (wanted - new).max(0))
}

/// Scales the new ReplicaSet up, or else the old ones down.
pub(super) fn step(
    deployment: &Deployment,
    new: &Arc<ReplicaSet>,
    old: &[Arc<ReplicaSet>],
) -> Vec<Resize> {
    let wanted = bounds::wanted(deployment);
    let all = total(old.iter().map(|set| &**set)) + size(new);
    let next = if size(new) > wanted {
        wanted
    } else {
        new_size(deployment, size(new), all)
    };
    if next != size(new) {
        return vec![(new.clone(), next)];
    }
    shrink(deployment, new, old, all)
}

/// Removes unavailable pods first, and then as many as `maxUnavailable` allows. Unavailable pods of the new ReplicaSet
/// count against that, so that a broken template does not take down the healthy pods.
fn shrink(
    deployment: &Deployment,
    new: &Arc<ReplicaSet>,
    old: &[Arc<ReplicaSet>],
    all: i32,
) -> Vec<Resize> {
    let least = bounds::wanted(deployment) - bounds::max_unavailable(deployment);
    let mut surplus = all - least - (size(new) - available(new));
    if surplus <= 0 {
        return Vec::new();
    }
    let mut old: Vec<_> = old.iter().map(|set| (set, size(set))).collect();
    old.sort_by_key(|(set, _)| (set.creation_timestamp(), set.name_any()));
    for (set, next) in &mut old {
        let unhealthy = (*next - available(set)).clamp(0, surplus);
        *next -= unhealthy;
        surplus -= unhealthy;
    }
    let old_available: i32 = old.iter().map(|(set, _)| available(set)).sum();
    let mut unneeded = (old_available + available(new) - least).max(0);
    for (_, next) in &mut old {
        let ends = (*next).min(unneeded);
        *next -= ends;
        unneeded -= ends;
    }
    let changed = old.into_iter().filter(|(set, next)| size(set) != *next);
    changed.map(|(set, next)| (set.clone(), next)).collect()
}

//! Proportional scaling of a Deployment during a rollout: each ReplicaSet grows or shrinks by its share, so that a
//! broken new one does not get all the added replicas.

use std::cmp::Reverse;
use std::sync::Arc;

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use kube::ResourceExt;

use super::bounds::{self, size, total};
use super::revision::{self, DESIRED, MAX};
use super::rolling::Resize;

/// Whether the Deployment's replicas have changed since the ReplicaSets were scaled.
pub(super) fn is_scaled(deployment: &Deployment, sets: &[Arc<ReplicaSet>]) -> bool {
    let wanted = i64::from(bounds::wanted(deployment));
    let mut active = sets.iter().filter(|set| size(set) > 0);
    active.any(|set| {
        set.annotations().contains_key(DESIRED) && revision::number(set, DESIRED) != wanted
    })
}

/// The new replicas of all ReplicaSets. One whose replicas are unchanged may still need new annotations.
pub(super) fn sizes(
    deployment: &Deployment,
    new: Option<&Arc<ReplicaSet>>,
    old: &[Arc<ReplicaSet>],
) -> Vec<Resize> {
    let wanted = bounds::wanted(deployment);
    let mut active: Vec<_> = old.iter().chain(new).filter(|set| size(set) > 0).collect();
    if active.len() < 2 {
        let newest = || {
            old.iter()
                .max_by_key(|set| (set.creation_timestamp(), set.name_any()))
        };
        let only = active.first().copied().or(new).or_else(newest);
        return only.map(|set| (set.clone(), wanted)).into_iter().collect();
    }
    if new.is_some_and(|new| is_saturated(deployment, new)) {
        let remaining = old.iter().filter(|set| size(set) > 0);
        return remaining.map(|set| (set.clone(), 0)).collect();
    }
    if bounds::is_recreated(deployment) {
        return Vec::new();
    }
    let most = if wanted > 0 {
        wanted + bounds::max_surge(deployment)
    } else {
        0
    };
    let change = most - total(active.iter().map(|set| &***set));
    // The largest first; of equal ones the newest if pods are added, and else the oldest.
    active.sort_by_key(|set| (set.creation_timestamp(), set.name_any()));
    if change > 0 {
        active.reverse();
    }
    active.sort_by_key(|set| Reverse(size(set)));
    let mut left = change;
    let mut sizes: Vec<Resize> = Vec::new();
    for set in active {
        let proportion = proportion(deployment, set);
        let proportion = match change {
            0 => 0,
            1.. => proportion.min(left),
            ..0 => proportion.max(left),
        };
        left -= proportion;
        sizes.push((set.clone(), size(set) + proportion));
    }
    if let Some((_, first)) = sizes.first_mut() {
        *first = (*first + left).max(0);
    }
    sizes
}

/// A ReplicaSet's change of replicas under proportional scaling.
fn proportion(deployment: &Deployment, set: &ReplicaSet) -> i32 {
    let wanted = bounds::wanted(deployment);
    if wanted == 0 {
        return -size(set);
    }
    let most = f64::from(wanted + bounds::max_surge(deployment));
    let status = deployment
        .status
        .as_ref()
        .and_then(|status| status.replicas);
    let before = match i32::try_from(revision::number(set, MAX)) {
        Ok(before) if before > 0 => before,
        _ => status.unwrap_or_default(),
    };
    if before == 0 {
        return 0;
    }
    let next = f64::from(size(set)) * most / f64::from(before);
    #[allow(clippy::cast_possible_truncation, reason = "a number of pods")]
    let next = next.round() as i32;
    next - size(set)
}

/// Whether the new ReplicaSet has all desired pods, and all are available.
fn is_saturated(deployment: &Deployment, new: &ReplicaSet) -> bool {
    let wanted = bounds::wanted(deployment);
    size(new) == wanted
        && revision::number(new, DESIRED) == i64::from(wanted)
        && new.annotations().contains_key(DESIRED)
        && bounds::available(new) == wanted
}

//! Eviction ranking: pods that exceed their requests go first, then those of lower priority, then those with the larger
//! excess.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;

use k8s_openapi::api::core::v1::Pod;

use crate::pod::PodExt;
use crate::resources;
use crate::static_pods::is_static;

/// The priority from which on pods belong to the system.
const SYSTEM: i32 = 2_000_000_000;

/// Whether a pod is never evicted.
pub(super) fn is_critical(pod: &Pod) -> bool {
    is_static(pod)
        || pod
            .spec()
            .priority
            .is_some_and(|priority| priority >= SYSTEM)
}

/// The greater, the sooner.
pub(super) fn rank(pod: &Pod, resource: &str, used: i64) -> (bool, Reverse<i32>, i64) {
    let asked = resources::requests(pod).get(resource).copied().unwrap_or(0);
    let surplus = used - asked;
    (
        surplus > 0,
        Reverse(pod.spec().priority.unwrap_or(0)),
        surplus,
    )
}

//! Eviction ranking: pods that exceed their requests go first, then those of lower priority, then those with the larger
//! excess. Inodes and PIDs cannot be requested, so only priority and usage count for them.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;

use k8s_openapi::api::core::v1::Pod;

use crate::base::pod::PodExt;
use crate::base::resources;
use crate::base::thresholds::Signal;

/// The eviction order: the pod with the greatest key is evicted first.
pub(super) fn rank(pod: &Pod, signal: Signal, used: i64) -> (bool, Reverse<i32>, i64) {
    let requested = resources::requests(pod)
        .get(signal.resource())
        .copied()
        .unwrap_or(0);
    let excess = used - requested;
    (
        signal.is_bytes() && excess > 0,
        Reverse(pod.spec().priority.unwrap_or(0)),
        excess,
    )
}

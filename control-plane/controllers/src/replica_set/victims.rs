//! ReplicaSet scale-down order: ranks pods so that the least advanced and cheapest to lose are deleted first.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use crate::pods;

/// What a pod costs if it goes, by the word of its users.
const COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// So many of the pods, in the order in which they go. `related` are all active pods that do the same work.
#[must_use]
pub fn choose(
    pods: &[Arc<Pod>],
    related: &[Arc<Pod>],
    count: usize,
    now: Timestamp,
) -> Vec<Arc<Pod>> {
    let mut beside: HashMap<&str, usize> = HashMap::new();
    for pod in related {
        *beside.entry(pods::node(pod)).or_default() += 1;
    }
    let mut ranked = pods.to_vec();
    ranked.sort_by_cached_key(|pod| {
        let beside = beside.get(pods::node(pod)).copied().unwrap_or_default();
        (rank(pod, beside), age(pod, now))
    });
    ranked.truncate(count);
    ranked
}

/// What counts before any age, in this order: without a node, pending, unknown, not ready, cheap, beside
/// others on its node.
fn rank(pod: &Pod, beside: usize) -> (bool, u8, bool, i32, Reverse<usize>) {
    let phase = match pods::phase(pod) {
        "Unknown" => 1,
        "Running" => 2,
        _ => 0,
    };
    let cost = pod.annotations().get(COST);
    let cost = cost.and_then(|cost| cost.parse().ok()).unwrap_or_default();
    let has_node = !pods::node(pod).is_empty();
    (has_node, phase, pods::is_ready(pod), cost, Reverse(beside))
}

/// Ready for a shorter time, restarted more often, younger. Ages of the same order of magnitude are the same:
/// then chance decides, so that not always the same place loses its pods.
fn age(pod: &Pod, now: Timestamp) -> impl Ord + use<> {
    let ready = pods::ready_since(pod).map(|since| magnitude(since, now));
    let made = pod.creation_timestamp();
    let made = made.map(|made| magnitude(made.0, now));
    (ready, Reverse(restarts(pod)), made, pod.uid())
}

/// The binary logarithm of the nanoseconds since then; -1 for what lies ahead.
fn magnitude(since: Timestamp, now: Timestamp) -> i64 {
    let passed = since.duration_until(now).as_nanos();
    u128::try_from(passed)
        .ok()
        .and_then(u128::checked_ilog2)
        .map_or(-1, i64::from)
}

/// The most restarts of a container, and of one that runs beside them.
fn restarts(pod: &Pod) -> (i32, i32) {
    let Some(status) = &pod.status else {
        return (0, 0);
    };
    let of = status.container_statuses.iter().flatten();
    let most = of.map(|it| it.restart_count).max().unwrap_or_default();
    let spec = pod.spec.as_ref();
    let stays = |name: &str| {
        let mut all = spec
            .and_then(|spec| spec.init_containers.as_ref())
            .into_iter()
            .flatten();
        all.any(|it| it.name == name && it.restart_policy.as_deref() == Some("Always"))
    };
    let beside = status.init_container_statuses.iter().flatten();
    let beside = beside
        .filter(|it| stays(&it.name))
        .map(|it| it.restart_count);
    (most, beside.max().unwrap_or_default())
}

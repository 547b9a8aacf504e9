//! ReplicaSet scale-down order: ranks pods so that the least advanced and cheapest to lose are deleted first.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;

use crate::pod_summary::PodSummary;
use crate::pods;

/// The first `count` pods to delete. `related` are all active pods of the same workload.
pub(crate) fn select(
    pods: &[Arc<PodSummary>],
    related: &[Arc<PodSummary>],
    count: usize,
    now: Timestamp,
) -> Vec<Arc<PodSummary>> {
    let mut colocated: HashMap<&str, usize> = HashMap::new();
    for pod in related {
        *colocated.entry(pods::node(pod)).or_default() += 1;
    }
    let mut ranked = pods.to_vec();
    ranked.sort_by_cached_key(|pod| {
        let colocated = colocated.get(pods::node(pod)).copied().unwrap_or_default();
        (rank(pod, colocated), age(pod, now))
    });
    ranked.truncate(count);
    ranked
}

/// The criteria before age, in order: unscheduled, pending, unknown, not ready, lower deletion cost, more related pods
/// on the node.
fn rank(pod: &PodSummary, colocated: usize) -> (bool, u8, bool, i32, Reverse<usize>) {
    let phase = match pods::phase(pod) {
        "Unknown" => 1,
        "Running" => 2,
        _ => 0,
    };
    let cost = pod.annotations.deletion_cost;
    let has_node = !pods::node(pod).is_empty();
    (
        has_node,
        phase,
        pods::is_ready(pod),
        cost,
        Reverse(colocated),
    )
}

/// Ready for a shorter time, restarted more often, younger. Ages are compared on a logarithmic scale and ties are
/// broken by UID, so that deletions spread over nodes and zones.
fn age(pod: &PodSummary, now: Timestamp) -> impl Ord + use<> {
    let ready = pods::ready_since(pod).map(|since| magnitude(since, now));
    let created = pod.creation_timestamp;
    let created = created.map(|created| magnitude(created, now));
    let restarts = (pod.restarts.max_of_containers, pod.restarts.max_of_sidecars);
    (ready, Reverse(restarts), created, pod.uid.clone())
}

/// The binary logarithm of the elapsed nanoseconds; -1 for a future time.
fn magnitude(since: Timestamp, now: Timestamp) -> i64 {
    let passed = since.duration_until(now).as_nanos();
    u128::try_from(passed)
        .ok()
        .and_then(u128::checked_ilog2)
        .map_or(-1, i64::from)
}

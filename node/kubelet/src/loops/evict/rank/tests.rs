use serde_json::json;

use super::{Signal, rank};
use crate::base::pod::is_critical;
use crate::rules::plan::tests::pod;

#[test]
fn pods_rank_by_exceeded_requests_then_priority_then_usage() {
    let of = |priority: i32, requested: &str| {
        pod(json!({ "priority": priority, "containers": [
            { "name": "a", "resources": { "requests": { "memory": requested } } },
        ]}))
    };
    let ranks = [
        rank(&of(5, "100"), Signal::Memory, 90),
        rank(&of(0, "100"), Signal::Memory, 90),
        rank(&of(5, "100"), Signal::Memory, 101),
        rank(&of(0, "100"), Signal::Memory, 101),
        rank(&of(0, "1"), Signal::Memory, 101),
    ];
    assert!(ranks.is_sorted(), "{ranks:?}");
    let ranks = [(5, 900), (0, 0), (0, 1)]
        .map(|(priority, used)| rank(&of(priority, "1"), Signal::Pids, used));
    assert!(ranks.is_sorted(), "{ranks:?}");
}

#[test]
fn system_priority_makes_a_pod_critical() {
    assert!(is_critical(&pod(
        json!({ "priority": 2_000_001_000, "containers": [] })
    )));
    assert!(!is_critical(&pod(
        json!({ "priority": 1_000_000_000, "containers": [] })
    )));
}

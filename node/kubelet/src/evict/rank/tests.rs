use serde_json::json;

use super::{is_critical, rank};
use crate::plan::tests::pod;

#[test]
fn who_exceeds_goes_first_then_who_counts_less_then_who_takes_more() {
    let of = |priority: i32, asked: &str| {
        pod(json!({ "priority": priority, "containers": [
            { "name": "a", "resources": { "requests": { "memory": asked } } },
        ]}))
    };
    let ranks = [
        rank(&of(5, "100"), "memory", 90),
        rank(&of(0, "100"), "memory", 90),
        rank(&of(5, "100"), "memory", 101),
        rank(&of(0, "100"), "memory", 101),
        rank(&of(0, "1"), "memory", 101),
    ];
    assert!(ranks.is_sorted(), "{ranks:?}");
}

#[test]
fn the_system_stays() {
    assert!(is_critical(&pod(
        json!({ "priority": 2_000_001_000, "containers": [] })
    )));
    assert!(!is_critical(&pod(
        json!({ "priority": 1_000_000_000, "containers": [] })
    )));
}

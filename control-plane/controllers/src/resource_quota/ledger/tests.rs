use serde_json::json;

use super::*;

fn pods(count: u32) -> ResourceList {
    resource_list::from_json(&json!({"pods": count}))
}

fn quota(version: &str, used: u32) -> Value {
    json!({"metadata": {"resourceVersion": version}, "status": {"used": {"pods": used}}})
}

#[test]
fn a_recount_keeps_recent_charges_and_releases_deleted_objects() {
    let start = Instant::now();
    let mut ledger = Ledger::default();
    ledger.observe_event(&quota("1", 10), start);
    assert_eq!(ledger.usage(&pods(4), &pods(0)), pods(4));
    ledger.observe(&quota("3", 30), start);
    ledger.observe_event(&quota("2", 20), start);
    assert_eq!(ledger.usage(&pods(12), &pods(0)), pods(30));
    assert_eq!(ledger.usage(&pods(12), &pods(5)), pods(25));
    assert_eq!(ledger.usage(&pods(4), &pods(0)), pods(24));
    assert_eq!(ledger.usage(&pods(40), &pods(5)), pods(40));
    let changes = ledger.begin_recount(start + IN_FLIGHT);
    assert_eq!(ledger.usage(&pods(12), &changes.freed), pods(12));
}

#[test]
fn a_charge_is_held_while_its_write_is_slow_and_no_longer() {
    let start = Instant::now();
    let mut ledger = Ledger::default();
    ledger.observe_event(&quota("1", 0), start);
    ledger.observe_event(&quota("2", 3), start);
    let mut recount = |before, after, counted| {
        ledger.changes.add(&pods(before), &pods(after));
        let changes = ledger.begin_recount(start + Duration::from_secs(20));
        ledger.settle(changes.gained);
        ledger.usage(&pods(counted), &changes.freed)
    };
    assert_eq!(recount(0, 2, 2), pods(3));
    assert_eq!(recount(1, 0, 1), pods(2));
    assert_eq!(recount(0, 1, 2), pods(2));
}

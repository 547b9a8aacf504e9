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
    let freed = ledger.begin_recount(&pods(12), start + IN_FLIGHT);
    assert_eq!(ledger.usage(&pods(12), &freed), pods(12));
}

/// A ledger of ten pods, in which an eleventh has been charged.
fn charged(now: Instant) -> Ledger {
    let mut ledger = Ledger::default();
    ledger.observe(&quota("1", 10), now);
    ledger.observe(&quota("2", 11), now);
    ledger
}

fn recount(ledger: &mut Ledger, count: u32, now: Instant) -> ResourceList {
    let freed = ledger.begin_recount(&pods(count), now);
    ledger.usage(&pods(count), &freed)
}

#[test]
fn a_slow_write_stays_charged_until_it_is_counted() {
    let start = Instant::now();
    let mut ledger = charged(start);
    let late = start + Duration::from_secs(60);
    assert_eq!(recount(&mut ledger, 10, late), pods(11));
    assert_eq!(recount(&mut ledger, 11, late), pods(11));
    assert_eq!(recount(&mut ledger, 10, late), pods(10));
}

#[test]
fn steady_writes_do_not_keep_a_failed_one_charged() {
    let start = Instant::now();
    let mut ledger = charged(start);
    assert_eq!(recount(&mut ledger, 10, start), pods(11));
    let recent = start + MAX_SURPLUS_AGE.saturating_sub(USUAL_DELAY);
    ledger.observe(&quota("3", 12), recent);
    assert_eq!(recount(&mut ledger, 11, recent), pods(12));
    assert_eq!(recount(&mut ledger, 11, start + MAX_SURPLUS_AGE), pods(11));
}

#[test]
fn a_finished_pod_is_released_once() {
    let running = json!({"status": {"phase": "Running"}});
    let finished = json!({"status": {"phase": "Succeeded"}});
    let releases = |old: &Value, new: Option<&Value>| {
        released(&Evaluator::Pods, &quota("1", 1), old, new).contains_key("pods")
    };
    assert!(releases(&running, None));
    assert!(releases(&running, Some(&finished)));
    assert!(!releases(&running, Some(&running)));
    assert!(!releases(&finished, None));
}

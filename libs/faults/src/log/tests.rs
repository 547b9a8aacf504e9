use super::*;

/// The seconds at which a failure that repeats every second is a warning.
fn warnings(grace: Duration, seconds: u64) -> Vec<u64> {
    let (log, start) = (FailureLog::default(), Instant::now());
    let is_warning = |second: &u64| {
        let now = start + Duration::from_secs(*second);
        let due = log.0.lock().record(("sync", "a".to_owned()), grace, now);
        due.is_some()
    };
    (0..seconds).filter(is_warning).collect()
}

#[test]
fn a_persistent_failure_is_a_warning_once_a_minute() {
    assert_eq!(warnings(Duration::ZERO, 130), [0, 60, 120]);
    assert_eq!(warnings(GRACE, 130), [5, 65, 125]);
}

#[test]
fn a_success_ends_the_streak() {
    let (log, start) = (FailureLog::default(), Instant::now());
    for minute in 0..3 {
        let key = ("sync", "a".to_owned());
        let due = log.0.lock().record(key, GRACE, start + INTERVAL * minute);
        assert_eq!(due, None);
        log.clear("sync", "a");
    }
}

#[test]
fn many_failing_objects_take_bounded_log_lines_and_memory() {
    let (log, start) = (FailureLog::default(), Instant::now());
    let mut state = log.0.lock();
    for now in [start, start + INTERVAL] {
        let keys = (0..2 * TRACKED).map(|number| ("sync", number.to_string()));
        let due = keys.filter_map(|key| state.record(key, Duration::ZERO, now));
        assert_eq!(due.count(), BURST as usize);
    }
    assert_eq!(state.streaks.len(), TRACKED);
}

use std::time::Duration;

use super::{Backoff, parse_retry_after};

fn delays(minimum: Duration) -> Vec<u128> {
    let mut backoff = Backoff::default();
    let delays = std::iter::from_fn(|| backoff.next(minimum, 0.0));
    delays.map(|delay| delay.as_millis()).collect()
}

#[test]
fn delays_double_honor_retry_after_and_end() {
    assert_eq!(delays(Duration::ZERO), [250, 500, 1000, 2000, 4000]);
    assert_eq!(
        delays(Duration::from_secs(1)),
        [1000, 1000, 1000, 2000, 4000]
    );
    assert_eq!(delays(Duration::from_secs(25)), [25_000, 25_000]);
    assert!(delays(Duration::from_secs(u64::MAX)).is_empty());
}

#[test]
fn retry_after_is_seconds_or_a_date() {
    let now = "2026-03-01T12:00:00Z".parse().unwrap();
    for (value, seconds) in [
        ("7", Some(7)),
        ("Sun, 01 Mar 2026 12:00:30 GMT", Some(30)),
        ("Sun, 01 Mar 2026 11:00:00 GMT", Some(0)),
        ("-1", None),
        ("soon", None),
    ] {
        let expected = seconds.map(Duration::from_secs);
        assert_eq!(parse_retry_after(value, now), expected, "{value}");
    }
}

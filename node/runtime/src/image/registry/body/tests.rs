use std::time::Duration;

use super::StallDetector;

/// The seconds after which a download at this rate fails, within an hour.
fn fails_after(bytes_per_second: u64) -> Option<u64> {
    let mut stall_detector = StallDetector::default();
    let second = Duration::from_secs(1);
    (1..=3600).find(|_| stall_detector.record(bytes_per_second, second).is_err())
}

#[test]
fn a_trickle_fails_and_a_slow_link_does_not() {
    assert_eq!(fails_after(1), Some(60));
    assert_eq!(fails_after(1000), Some(60));
    assert_eq!(fails_after(2000), None);
}

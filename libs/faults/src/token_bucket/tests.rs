use super::*;

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn the_burst_is_followed_by_the_rate() {
    let start = Instant::now();
    let mut bucket = TokenBucket::new(2.0, 5.0, start);
    let taken = [0, 1, 0, 100].map(|seconds| {
        let now = start + SECOND * seconds;
        (0..10).filter(|_| bucket.try_take(now)).count()
    });
    assert_eq!(taken, [5, 2, 0, 5]);
}

#[test]
fn reservations_wait_in_turn() {
    let now = Instant::now();
    let mut bucket = TokenBucket::new(2.0, 2.0, now);
    let waits = [2.0, 2.0, 4.0].map(|count| bucket.reserve(count, now));
    assert_eq!(waits, [Duration::ZERO, SECOND, SECOND * 3]);
    bucket.set_rate(0.0, now + SECOND * 3);
    assert_eq!(bucket.reserve(1.0, now + SECOND * 9), Duration::MAX);
}

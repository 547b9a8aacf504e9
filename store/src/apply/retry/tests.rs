use super::*;

#[test]
fn the_backoff_grows_up_to_its_maximum() {
    let mut retry = Retry::default();
    let mut now = Instant::now();
    assert!(!retry.is_due(|| now), "nothing has failed");
    for seconds in [1, 2, 4, 8, 16, 32, 60, 60, 60] {
        retry.failed(now);
        let backoff = Duration::from_secs(seconds);
        assert!(!retry.is_due(|| now + backoff - Duration::from_millis(1)));
        now += backoff;
        assert!(retry.is_due(|| now), "not after {seconds} s");
    }
}

#[test]
fn a_success_resets_the_backoff() {
    let mut retry = Retry::default();
    let now = Instant::now();
    let later = || now + Duration::from_secs(100);
    retry.failed(now);
    retry.failed(now);
    retry.succeeded();
    assert!(!retry.is_due(later));
    retry.failed(now);
    assert!(
        retry.is_due(|| now + Duration::from_secs(1)),
        "the backoff restarts at its minimum"
    );
}

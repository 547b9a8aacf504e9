use super::*;

#[test]
fn delays_double_exactly_until_a_reset() {
    let max = Duration::from_secs(1800);
    for min in [10, 50, 125, 1000].map(Duration::from_millis) {
        let mut backoff = Backoff::new(min, max);
        for count in 0..20 {
            assert_eq!(backoff.next_delay(), max.min(min * 2_u32.pow(count)));
        }
        backoff.reset();
        assert_eq!(backoff.delay(), min);
    }
}

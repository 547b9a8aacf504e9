use super::*;

const WORKED: Duration = Duration::from_millis(1);

#[test]
fn only_a_slice_with_concurrent_writes_is_delayed() {
    let mut throttle = Throttle::between_commands(7);
    let delays = [7, 9, 9, 10].map(|writes| throttle.delay(WORKED, writes).as_millis());
    assert_eq!(delays, [0, 4, 0, 4]);
}

#[test]
fn more_cpus_shorten_the_delay() {
    let delay = |processors| Throttle::on(NonZero::new(processors).unwrap(), 0).delay(WORKED, 1);
    let delays = [1, 2, 4, 8, 64].map(|processors| delay(processors).as_millis());
    assert_eq!(delays, [7, 3, 1, 0, 0]);
}

#[test]
fn a_long_wait_is_not_multiplied() {
    let delay = Throttle::between_commands(0).delay(Duration::from_secs(60), 1);
    assert_eq!(delay, DELAY_MAX);
}

use super::Floors;

/// The samples of a period.
const PERIOD: u64 = 100;
const TOLERANCE: u64 = 20;

fn is_growing(value_at: impl Fn(u64) -> u64) -> bool {
    let samples = |start: u64| -> Vec<u64> { (start..start + PERIOD).map(&value_at).collect() };
    let periods = [0, PERIOD, 2 * PERIOD].map(samples);
    Floors::of(&periods).unwrap().is_growing(TOLERANCE)
}

#[test]
fn a_leak_grows_also_below_a_saw_tooth_or_if_it_begins_late() {
    assert!(is_growing(|time| 1_000_000 + time / 4));
    assert!(is_growing(|time| time % 70 * 1_000 + time / 2));
    assert!(is_growing(|time| time.saturating_sub(150) * 2));
}

#[test]
fn a_saw_tooth_of_any_length_and_phase_does_not_grow() {
    for length in 1..=PERIOD {
        for phase in 0..length {
            let saw_tooth = |time: u64| (time + phase) % length * 1_000;
            assert!(!is_growing(saw_tooth), "length {length}, phase {phase}");
        }
    }
}

#[test]
fn a_cache_that_fills_one_step_and_a_dip_do_not_grow() {
    assert!(!is_growing(|time| time.min(PERIOD) * 1_000));
    assert!(!is_growing(|time| if time < 150 { 500 } else { 560 }));
    assert!(!is_growing(|time| if time == 150 { 0 } else { 500 }));
}

#[test]
fn missing_samples_give_no_verdict() {
    assert_eq!(Floors::of(&[vec![1], vec![], vec![1]]), None);
    assert_eq!(Floors::of(&[vec![1], vec![1]]), None);
}

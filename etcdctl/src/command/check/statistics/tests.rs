use super::*;

#[test]
fn errors_are_counted_separately() {
    let seconds = |seconds| Ok(Duration::from_secs(seconds));
    let outcomes = [seconds(1), seconds(3), Err("no".to_owned()), seconds(2)];
    let summed = Statistics::of(&outcomes, Duration::from_secs(2));
    assert_eq!((summed.rate, summed.slowest), (1.5, 3.0));
    assert!((summed.deviation - (2.0_f64 / 3.0).sqrt()).abs() < 1e-9);
    assert_eq!(summed.errors, BTreeMap::from([("no".to_owned(), 1)]));
}

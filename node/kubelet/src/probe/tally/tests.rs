use k8s_openapi::api::core::v1::Probe;

use super::ResultCounter;

#[test]
fn a_verdict_takes_as_many_in_a_row_as_the_probe_says() {
    let probe = Probe {
        success_threshold: Some(2),
        failure_threshold: Some(3),
        ..Probe::default()
    };
    let mut tally = ResultCounter::default();
    let outcomes = [true, true, false, false, true, false, false, false, false];
    let verdicts = outcomes.map(|good| tally.count(good, &probe));
    let expected = [
        None,
        Some(true),
        None,
        None,
        None,
        None,
        None,
        Some(false),
        Some(false),
    ];
    assert_eq!(verdicts, expected);
}

use k8s_openapi::api::core::v1::Probe;

use super::ResultCounter;

#[test]
fn a_result_needs_its_threshold_of_consecutive_probes() {
    let probe = Probe {
        success_threshold: Some(2),
        failure_threshold: Some(3),
        ..Probe::default()
    };
    let mut counter = ResultCounter::default();
    let outcomes = [true, true, false, false, true, false, false, false, false];
    let verdicts = outcomes.map(|success| counter.count(success, &probe));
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

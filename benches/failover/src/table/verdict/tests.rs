use super::*;

fn outcome(measurement: Measurement, name: &str, value: u64) -> Outcome {
    let mut outcome = Outcome {
        injected: true,
        ..Outcome::default()
    };
    outcome.measurements.add(measurement, name, value);
    outcome
}

fn passes(measurement: Measurement, name: &str, ours: u64, theirs: u64) -> bool {
    misses(
        &outcome(measurement, name, ours),
        &outcome(measurement, name, theirs),
    )
    .is_empty()
}

#[test]
fn a_pause_may_exceed_etcds_by_a_fifth_and_100_ms() {
    assert!(passes(Measurement::Pause, "put", 1300, 1000));
    assert!(!passes(Measurement::Pause, "put", 1301, 1000));
}

#[test]
fn nothing_may_be_lost_that_etcd_keeps() {
    for measurement in [
        Measurement::Lost,
        Measurement::Failed,
        Measurement::Overlap,
        Measurement::Dropped,
    ] {
        assert!(!passes(measurement, "client", 1, 0), "{measurement:?}");
        assert!(passes(measurement, "client", 1, 1), "{measurement:?}");
    }
}

#[test]
fn the_faulty_member_may_turn_clients_away_but_not_lose_their_leases() {
    let name = format!("client{AT_FAULTY}");
    assert!(passes(Measurement::Dropped, &name, 3, 0));
    assert!(!passes(Measurement::Lost, &name, 3, 0));
}

#[test]
fn a_missing_warning_and_an_incomplete_row_are_misses() {
    let plain = outcome(Measurement::Done, "put", 1);
    let (mut warned, mut broken) = (plain.clone(), plain.clone());
    warned.warning = Some("slow disk".to_owned());
    broken.error = Some("no leader".to_owned());
    assert_eq!(misses(&plain, &warned).len(), 1);
    assert_eq!(misses(&warned, &plain).len(), 0);
    assert_eq!(misses(&broken, &plain).len(), 1);
    assert_eq!(misses(&plain, &broken).len(), 1);
}

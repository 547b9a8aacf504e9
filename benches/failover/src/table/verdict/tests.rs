use super::*;

fn outcome(figure: Figure, name: &str, value: u64) -> Outcome {
    let mut outcome = Outcome {
        injected: true,
        ..Outcome::default()
    };
    outcome.figures.add(figure, name, value);
    outcome
}

fn passes(figure: Figure, name: &str, ours: u64, theirs: u64) -> bool {
    misses(&outcome(figure, name, ours), &outcome(figure, name, theirs)).is_empty()
}

#[test]
fn a_pause_may_exceed_etcds_by_a_fifth_and_100_ms() {
    assert!(passes(Figure::Pause, "put", 1300, 1000));
    assert!(!passes(Figure::Pause, "put", 1301, 1000));
}

#[test]
fn nothing_may_be_lost_that_etcd_keeps() {
    for figure in [
        Figure::Lost,
        Figure::Failed,
        Figure::Overlap,
        Figure::Dropped,
    ] {
        assert!(!passes(figure, "client", 1, 0), "{figure:?}");
        assert!(passes(figure, "client", 1, 1), "{figure:?}");
    }
}

#[test]
fn the_faulty_member_may_turn_clients_away_but_not_lose_their_leases() {
    let name = format!("client{AT_FAULTY}");
    assert!(passes(Figure::Dropped, &name, 3, 0));
    assert!(!passes(Figure::Lost, &name, 3, 0));
}

#[test]
fn a_missing_warning_and_an_incomplete_row_are_misses() {
    let plain = outcome(Figure::Done, "put", 1);
    let (mut warned, mut broken) = (plain.clone(), plain.clone());
    warned.warning = Some("slow disk".to_owned());
    broken.error = Some("no leader".to_owned());
    assert_eq!(misses(&plain, &warned).len(), 1);
    assert_eq!(misses(&warned, &plain).len(), 0);
    assert_eq!(misses(&broken, &plain).len(), 1);
    assert_eq!(misses(&plain, &broken).len(), 1);
}

use super::*;

#[test]
fn the_transferee_is_a_connected_up_to_date_voter() {
    let other = |matched, is_learner, is_active| Progress {
        matched,
        next: matched + 1,
        is_learner,
        is_active,
    };
    let progress = BTreeMap::from([
        (1, other(9, false, true)),
        (2, other(8, false, true)),
        (3, other(7, false, true)),
        (4, other(9, true, true)),
        (5, other(9, false, false)),
        (6, other(9, false, true)),
    ]);
    // Member 6 is down, but Raft still considers it active.
    assert_eq!(successor(1, &progress, |id| id != 6), Some(2));
    assert_eq!(successor(1, &progress, |id| id == 3), Some(3));
    assert_eq!(successor(1, &progress, |_| false), None);
}

use bytes::Bytes;

use super::Quorum;
use crate::cluster::Conf;

const CONTEXT: Bytes = Bytes::from_static(b"first read");

fn ranked(ids: &[u64]) -> Quorum {
    let mut quorum = Quorum::default();
    quorum.broadcast(&CONTEXT);
    ids.iter().for_each(|id| quorum.responded(*id, &CONTEXT));
    quorum
}

#[test]
fn the_first_voters_to_respond_are_selected() {
    let conf = Conf::of_voters(1..=5);
    assert_eq!(ranked(&[]).select(&conf, 1, None), None);
    assert_eq!(ranked(&[4]).select(&conf, 1, None), None);
    let selected = ranked(&[4, 2, 3, 5]).select(&conf, 1, None);
    assert_eq!(selected, Some(vec![4, 2]));
}

#[test]
fn a_late_response_to_an_earlier_request_does_not_rank_a_member() {
    let mut quorum = ranked(&[3]);
    quorum.reset();
    let next = Bytes::from_static(b"next read");
    quorum.broadcast(&next);
    quorum.responded(3, &CONTEXT);
    quorum.responded(3, &Bytes::new());
    quorum.responded(2, &next);
    let selected = quorum.select(&Conf::of_voters(1..=3), 1, None);
    assert_eq!(selected, Some(vec![2]));
}

#[test]
fn a_requester_confirms_its_own_read_unless_it_is_far_or_a_learner() {
    let mut conf = Conf::of_voters(1..=3);
    conf.learners = vec![9];
    assert_eq!(ranked(&[3, 2]).select(&conf, 1, Some(2)), Some(vec![2]));
    assert_eq!(ranked(&[3]).select(&conf, 1, Some(2)), Some(vec![3, 2]));
    assert_eq!(ranked(&[9, 3]).select(&conf, 1, Some(9)), Some(vec![3, 9]));
}

#[test]
fn a_joint_configuration_selects_all() {
    let mut conf = Conf::of_voters(1..=3);
    conf.voters_outgoing = vec![1, 2, 4];
    assert_eq!(ranked(&[2, 3]).select(&conf, 1, None), None);
}

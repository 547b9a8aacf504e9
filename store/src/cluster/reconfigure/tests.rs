//! Tests that raft-rs and this module derive the same configuration from the same changes.

use raft::eraftpb::{ConfChangeSingle, ConfChangeType};
use raft::{Changer, ProgressTracker};
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng};

use super::*;

/// The number of successive changes.
const STEPS: usize = 200;
const SEEDS: u64 = 200;
/// IDs are drawn from `1..=IDS`: few, so that changes collide.
const IDS: u64 = 6;

fn singles(changes: &[Change]) -> Vec<ConfChangeSingle> {
    let single = |change: &Change| {
        let (kind, node_id) = match *change {
            Change::AddVoter(id) => (ConfChangeType::AddNode, id),
            Change::AddLearner(id) => (ConfChangeType::AddLearnerNode, id),
            Change::Remove(id) => (ConfChangeType::RemoveNode, id),
        };
        let mut single = ConfChangeSingle {
            node_id,
            ..Default::default()
        };
        single.set_change_type(kind);
        single
    };
    changes.iter().map(single).collect()
}

fn conf_of_tracker(tracker: &ProgressTracker) -> Conf {
    let state = tracker.conf().to_conf_state();
    let sorted = |mut ids: Vec<u64>| {
        ids.sort_unstable();
        ids
    };
    Conf {
        voters: sorted(state.voters),
        learners: sorted(state.learners),
        voters_outgoing: sorted(state.voters_outgoing),
        learners_next: sorted(state.learners_next),
        auto_leave: state.auto_leave,
    }
}

fn draw(rng: &mut StdRng) -> Vec<Change> {
    let count = rng.random_range(1..=4);
    let change = |_| {
        let id = rng.random_range(1..=IDS);
        match rng.random_range(0..3) {
            0 => Change::AddVoter(id),
            1 => Change::AddLearner(id),
            _ => Change::Remove(id),
        }
    };
    (0..count).map(change).collect()
}

#[test]
fn raft_and_our_table_agree() {
    let (mut rejected, mut joint) = (0, 0);
    for seed in 0..SEEDS {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut tracker = ProgressTracker::new(8);
        let mut conf = Conf::default();
        for step in 0..STEPS {
            let changes = draw(&mut rng);
            let (raft, ours) = match rng.random_bool(0.4) {
                true => (Changer::new(&tracker).leave_joint(), conf.leave()),
                false if changes.len() > 1 => (
                    Changer::new(&tracker).enter_joint(true, &singles(&changes)),
                    conf.change(&changes),
                ),
                false => (
                    Changer::new(&tracker).simple(&singles(&changes)),
                    conf.change(&changes),
                ),
            };
            let context = format!("seed {seed}, step {step}: {changes:?} on {conf:?}");
            match (raft, ours) {
                (Ok((configuration, map)), Ok(next)) => {
                    tracker.apply_conf(configuration, map, 1);
                    conf = next;
                    assert_eq!(conf_of_tracker(&tracker), conf, "{context}");
                    joint += usize::from(conf.is_joint());
                }
                (Err(_), Err(_)) => rejected += 1,
                (raft, ours) => panic!("{context}: raft {:?}, ours {ours:?}", raft.err()),
            }
        }
    }
    assert!(rejected > 1_000 && joint > 1_000, "{rejected} {joint}");
}

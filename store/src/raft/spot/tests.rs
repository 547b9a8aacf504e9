use std::time::Instant;

use super::*;
use crate::raft::driver::Standing;

#[test]
fn a_client_alone_with_a_quick_disk_has_its_thread_write() {
    let link = Arc::new(Link::default());
    let metrics = Arc::new(Metrics::new(false).unwrap());
    let spot = Spot::new(link.clone(), metrics.clone());
    let leads = |is_sole_voter| Standing {
        term: 1,
        leader: 1,
        is_leader: true,
        is_sole_voter,
    };
    link.set_standing(leads(true));
    let write = |times, entries, took, answers| {
        for _ in 0..times {
            for _ in 0..answers {
                metrics.requests.observe("Range", true, Instant::now());
            }
            spot.wrote(entries, took);
        }
    };
    write(CALM - 1, 1, QUICK, FEW);
    assert!(!spot.is_here());
    write(1, 1, QUICK, 0);
    assert!(spot.is_here());
    link.set_standing(leads(false));
    assert!(!spot.is_here(), "others wait for it");
    link.set_standing(leads(true));
    let others = [(1, QUICK * 2, 0), (5, QUICK, 0), (1, QUICK, FEW + 1)];
    for (entries, took, answers) in others {
        write(1, entries, took, answers);
        assert!(!spot.is_here());
        write(CALM, 1, QUICK, 0);
        assert!(spot.is_here());
    }
}

#[test]
fn only_a_follower_with_a_quick_disk_writes_where_entries_come() {
    let link = Arc::new(Link::default());
    let spot = Spot::new(link.clone(), Arc::new(Metrics::new(false).unwrap()));
    let table = [
        (false, QUICK, true),
        (false, QUICK * 2, false),
        (true, QUICK, false),
    ];
    for (is_leader, took, expected) in table {
        link.set_standing(Standing {
            term: 1,
            leader: 1,
            is_leader,
            is_sole_voter: false,
        });
        spot.wrote(1, took);
        assert_eq!(spot.is_with_entries(), expected, "{is_leader}, {took:?}");
    }
}

use std::time::Instant;

use super::*;
use crate::raft::driver::LeaderStatus;

#[test]
fn low_load_and_a_fast_disk_enable_inline_writes() {
    let link = Arc::new(Link::default());
    let metrics = Arc::new(Metrics::new(false).unwrap());
    let fast_path = FastPath::new(link.clone(), metrics.clone());
    let leads = |is_sole_voter| LeaderStatus {
        term: 1,
        leader: 1,
        is_leader: true,
        is_sole_voter,
    };
    link.set_leader_status(leads(true));
    let write = |times, entries, took, completions| {
        for _ in 0..times {
            for _ in 0..completions {
                metrics.requests.observe("Range", true, Instant::now());
            }
            fast_path.wrote(entries, took);
        }
    };
    write(
        LOW_LOAD_STREAK_MIN - 1,
        1,
        INLINE_LATENCY_MAX,
        LOW_LOAD_BATCH_MAX,
    );
    assert!(!fast_path.should_write_inline());
    write(1, 1, INLINE_LATENCY_MAX, 0);
    assert!(fast_path.should_write_inline());
    link.set_leader_status(leads(false));
    assert!(!fast_path.should_write_inline(), "others wait for it");
    link.set_leader_status(leads(true));
    let others = [
        (1, INLINE_LATENCY_MAX * 2, 0),
        (5, INLINE_LATENCY_MAX, 0),
        (1, INLINE_LATENCY_MAX, LOW_LOAD_BATCH_MAX + 1),
    ];
    for (entries, took, completions) in others {
        write(1, entries, took, completions);
        assert!(!fast_path.should_write_inline());
        write(LOW_LOAD_STREAK_MIN, 1, INLINE_LATENCY_MAX, 0);
        assert!(fast_path.should_write_inline());
    }
}

#[test]
fn only_a_follower_with_a_fast_disk_writes_on_the_peer_thread() {
    let link = Arc::new(Link::default());
    let fast_path = FastPath::new(link.clone(), Arc::new(Metrics::new(false).unwrap()));
    let table = [
        (false, INLINE_LATENCY_MAX, true),
        (false, INLINE_LATENCY_MAX * 2, false),
        (true, INLINE_LATENCY_MAX, false),
    ];
    for (is_leader, took, expected) in table {
        link.set_leader_status(LeaderStatus {
            term: 1,
            leader: 1,
            is_leader,
            is_sole_voter: false,
        });
        fast_path.wrote(1, took);
        assert_eq!(
            fast_path.should_write_on_peer_thread(),
            expected,
            "{is_leader}, {took:?}"
        );
    }
}

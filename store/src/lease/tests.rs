use bytes::Bytes;

use super::{CheckpointRef, Deadlines, DueProposal, Error, LeaseRef, Renewal, TTL_MAX, Table};

fn key(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

fn lease(id: i64) -> LeaseRef {
    LeaseRef { id, granted: 5 }
}

fn checkpoint_ref(number: u64) -> CheckpointRef {
    CheckpointRef {
        lease: lease(1),
        number,
    }
}

#[test]
fn a_grant_is_rejected_with_the_reason() {
    let mut table = Table::default();
    assert_eq!(table.grant(1, 5, 10), Ok(()));
    assert_eq!(table.grant(1, 5, 10), Err(Error::Exists));
    assert_eq!(table.grant(0, 5, 10), Err(Error::NotFound));
    assert_eq!(table.grant(2, 5, TTL_MAX + 1), Err(Error::TtlTooLarge));
    assert_eq!(table.grant(-2, 5, TTL_MAX), Ok(()));
}

#[test]
fn a_key_is_attached_to_its_latest_lease() {
    let mut table = Table::default();
    table.grant(1, 5, 10).unwrap();
    table.grant(2, 5, 10).unwrap();
    table.attach(&key("b"), 1);
    table.attach(&key("a"), 1);
    table.attach(&key("c"), 1);
    table.attach(&key("c"), 2);
    table.attach(&key("b"), 0);
    assert_eq!(table.revoke(1), Ok(vec![key("a")]));
    assert_eq!(table.revoke(1), Err(Error::NotFound));
    table.detach(&key("c"));
    assert_eq!(table.revoke(2), Ok(vec![]));
}

#[test]
fn revoked_keys_are_sorted() {
    let mut table = Table::default();
    table.grant(1, 5, 10).unwrap();
    for text in ["c", "a", "b"] {
        table.attach(&key(text), 1);
    }
    assert_eq!(table.revoke(1), Ok(vec![key("a"), key("b"), key("c")]));
}

#[test]
fn a_timely_renewal_needs_no_proposal() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(1), 60, 60, 0);
    let mut now = 0;
    for _ in 0..100 {
        now += 20_000;
        assert_eq!(deadlines.due(now, 10), []);
        assert_eq!(deadlines.renew(1, None, now), Renewal::Renewed(60));
    }
}

#[test]
fn a_lease_is_checkpointed_at_each_halving_and_then_expires() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(1), 64, 64, 0);
    let mut checkpoint_ref = Vec::new();
    for now in 0..64_000 {
        for due in deadlines.due(now, 10) {
            match due {
                DueProposal::Checkpoint(lease_ref, left) if lease_ref == lease(1) => {
                    let exact = (64_000 - now) as i64;
                    assert!(left * 1000 >= exact, "a checkpoint made the lease shorter");
                    checkpoint_ref.push(left);
                }
                other => panic!("{other:?} after {now} ms of 64 s"),
            }
        }
    }
    assert_eq!(checkpoint_ref, [32, 16, 8, 4, 2]);
    assert_eq!(deadlines.due(64_000, 10), [DueProposal::Expire(lease(1))]);
    assert_eq!(deadlines.due(99_000, 10), [], "an end is proposed once");
    assert!(deadlines.is_expiring(lease(1)));
    assert_eq!(deadlines.renew(1, None, 99_000), Renewal::Ending);
    deadlines.retry(lease(1), 99_500);
    assert_eq!(deadlines.due(99_500, 10), [DueProposal::Expire(lease(1))]);
}

#[test]
fn renewing_a_checkpointed_lease_needs_a_log_entry() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(1), 60, 60, 0);
    assert_eq!(deadlines.due(31_000, 10).len(), 1);
    assert_eq!(
        deadlines.renew(1, None, 32_000),
        Renewal::TakeBack(checkpoint_ref(1))
    );
    assert_eq!(deadlines.seconds_left(1, 32_000), Some(28));
    assert_eq!(
        deadlines.renew(1, Some(checkpoint_ref(1)), 32_000),
        Renewal::Renewed(60)
    );
    assert_eq!(deadlines.renew(1, None, 32_000), Renewal::Renewed(60));
    assert_eq!(deadlines.seconds_left(1, 32_000), Some(60));
}

#[test]
fn a_checkpoint_made_while_another_is_cleared_is_cleared_too() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(1), 60, 60, 0);
    assert_eq!(
        deadlines.due(30_000, 10),
        [DueProposal::Checkpoint(lease(1), 30)]
    );
    assert_eq!(
        deadlines.renew(1, None, 44_000),
        Renewal::TakeBack(checkpoint_ref(1))
    );
    assert_eq!(
        deadlines.due(45_000, 10),
        [DueProposal::Checkpoint(lease(1), 15)]
    );
    assert_eq!(
        deadlines.renew(1, Some(checkpoint_ref(1)), 46_000),
        Renewal::TakeBack(checkpoint_ref(2))
    );
    // Another renewal wins; the next checkpoint is not the one that was cleared.
    assert_eq!(
        deadlines.renew(1, Some(checkpoint_ref(2)), 47_000),
        Renewal::Renewed(60)
    );
    assert_eq!(
        deadlines.due(77_000, 10),
        [DueProposal::Checkpoint(lease(1), 30)]
    );
    assert_eq!(
        deadlines.renew(1, Some(checkpoint_ref(2)), 78_000),
        Renewal::TakeBack(checkpoint_ref(3))
    );
}

#[test]
fn a_regranted_lease_is_not_expiring() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(1), 10, 10, 0);
    assert_eq!(deadlines.due(10_000, 10), [DueProposal::Expire(lease(1))]);
    assert_eq!(deadlines.renew(2, None, 0), Renewal::Unknown);
    deadlines.remove(1);
    assert!(!deadlines.is_expiring(lease(1)));
    let regranted = LeaseRef { id: 1, granted: 6 };
    deadlines.insert(regranted, 10, 10, 10_000);
    assert!(!deadlines.is_expiring(regranted));
    deadlines.retry(lease(1), 10_500);
    assert_eq!(deadlines.due(10_600, 10), [], "the end of another");
    assert_eq!(
        deadlines.due(15_000, 10),
        [DueProposal::Checkpoint(regranted, 5)]
    );
    assert_eq!(deadlines.due(20_000, 10), [DueProposal::Expire(regranted)]);
    assert!(!deadlines.is_expiring(lease(1)), "another of that id is");
    deadlines.retry(lease(1), 20_500);
    assert!(
        deadlines.is_expiring(regranted),
        "only its own end is due again"
    );
}

#[test]
fn clearing_a_checkpoint_does_not_affect_a_regranted_lease() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(1), 60, 60, 0);
    assert_eq!(deadlines.due(30_000, 10).len(), 1);
    assert_eq!(
        deadlines.renew(1, None, 31_000),
        Renewal::TakeBack(checkpoint_ref(1))
    );
    // While the proposal is in flight, the lease is revoked, granted again, and ages.
    let regranted = LeaseRef { id: 1, granted: 6 };
    deadlines.remove(1);
    deadlines.insert(regranted, 60, 60, 32_000);
    assert_eq!(
        deadlines.due(62_000, 10),
        [DueProposal::Checkpoint(regranted, 30)]
    );
    let own = CheckpointRef {
        lease: regranted,
        number: 1,
    };
    let found = deadlines.renew(1, Some(checkpoint_ref(1)), 63_000);
    assert_eq!(found, Renewal::TakeBack(own));
}

#[test]
fn a_checkpoint_applies_only_to_its_grant() {
    let mut table = Table::default();
    table.grant(1, 5, 60).unwrap();
    table.checkpoint(1, 5, 30);
    assert_eq!(table.get(1).unwrap().seconds_left(), 30);
    table.revoke(1).unwrap();
    table.grant(1, 6, 60).unwrap();
    table.checkpoint(1, 5, 15);
    assert_eq!(table.get(1).unwrap().seconds_left(), 60);
}

#[test]
fn a_new_leader_keeps_the_remaining_ttl() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(1), 60, 20, 5_000);
    assert_eq!(
        deadlines.renew(1, None, 5_000),
        Renewal::TakeBack(checkpoint_ref(0))
    );
    assert_eq!(deadlines.seconds_left(1, 5_000), Some(20));
    assert_eq!(deadlines.due(25_000, 10), [DueProposal::Expire(lease(1))]);
}

#[test]
fn renewals_do_not_grow_the_heap() {
    let mut deadlines = Deadlines::default();
    for id in 0..10 {
        deadlines.insert(lease(id), 3_600, 3_600, 0);
    }
    for now in 0..100_000 {
        deadlines.renew((now % 10) as i64, None, now);
    }
    assert!(deadlines.due_queue_len() <= 64 + 4 * 10 + 1);
}

#[test]
fn leases_are_listed_by_expiry() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(5), 30, 30, 0);
    deadlines.insert(lease(6), 10, 10, 0);
    deadlines.insert(lease(7), 20, 20, 0);
    assert_eq!(deadlines.by_expiry(), [6, 7, 5]);
    deadlines.remove(7);
    assert_eq!(deadlines.by_expiry(), [6, 5]);
}

#[test]
fn a_lease_does_not_expire_while_its_renewal_waits_for_a_quorum() {
    let mut deadlines = Deadlines::default();
    deadlines.insert(lease(1), 2, 2, 0);
    deadlines.insert(lease(2), 1, 1, 0);
    deadlines.extend(1, 1_900);
    deadlines.extend(2, 1_900);
    assert_eq!(deadlines.renew(1, None, 2_500), Renewal::Renewed(2));
    assert_eq!(deadlines.renew(2, None, 2_500), Renewal::Ending);
}

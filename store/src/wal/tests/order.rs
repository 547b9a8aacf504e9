//! Batches that break the order of the log are rejected, and leave no trace.

use super::*;

fn assert_rejects(prepare: &[Batch], bad: Batch) {
    let disk = MemoryDisk::new();
    let mut wal = create(&disk);
    for batch in prepare {
        wal.append(batch).expect("append");
    }
    let before = disk.written_bytes();
    let rejected = wal.append(&bad);
    assert!(matches!(rejected, Err(Error::Order { .. })), "{rejected:?}");
    assert_eq!(disk.written_bytes(), before);
    let next = wal.last_index() + 1;
    wal.append(&entries(next..=next, 9, 1))
        .expect("the log is still usable");
    open(&disk).expect("open");
}

#[test]
fn gaps_are_rejected() {
    assert_rejects(&[], entries(2..=2, 1, 1));
    assert_rejects(&[], entries(0..=0, 1, 1));
    assert_rejects(&[entries(1..=3, 1, 1)], entries(5..=5, 1, 1));
    let mut batch = entries(4..=4, 1, 1);
    batch.entries.push(entry(6, 1, 1));
    assert_rejects(&[entries(1..=3, 1, 1)], batch);
    assert_rejects(&[], entries(u64::MAX..=u64::MAX, 1, 1));
}

#[test]
fn entries_covered_by_a_snapshot_are_rejected() {
    assert_rejects(
        &[entries(1..=5, 1, 1), checkpoint(3, 1)],
        entries(3..=3, 2, 1),
    );
    assert_rejects(&[checkpoint(30, 1)], entries(30..=30, 2, 1));
    assert_rejects(&[checkpoint(30, 1)], entries(32..=32, 2, 1));
}

#[test]
fn decreasing_terms_are_rejected() {
    assert_rejects(&[entries(1..=5, 3, 1)], entries(6..=6, 2, 1));
}

#[test]
fn decreasing_marks_are_rejected() {
    assert_rejects(&[entries(1..=5, 1, 1), checkpoint(4, 1)], checkpoint(3, 1));
    assert_rejects(&[], checkpoint(0, 0));
    assert_rejects(&[], checkpoint(u64::MAX, 1));
}

#[test]
fn a_commit_past_the_end_is_rejected() {
    assert_rejects(&[entries(1..=5, 1, 1)], hard_state(1, 0, 6));
    assert_rejects(
        &[entries(1..=5, 1, 1), hard_state(1, 0, 5)],
        entries(3..=3, 2, 1),
    );
}

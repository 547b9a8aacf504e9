use jiff::{SignedDuration, Timestamp};

use super::*;
use crate::operations::backup::file::tests::manifest;

#[test]
fn a_store_without_a_ledger_adopts_once_what_fits_its_history() {
    let data_dir = tempfile::tempdir().unwrap();
    let directory = data_dir.path().join(DIRECTORY);
    fs::create_dir_all(&directory).unwrap();
    let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
    let snapshot = |hours, raft_index| {
        let mut manifest = manifest();
        manifest.created = now + SignedDuration::from_hours(hours);
        manifest.store.raft_index = raft_index;
        Local {
            path: "unused".into(),
            manifest,
        }
    };
    let all = [snapshot(-1, 5), snapshot(1, 5), snapshot(2, 50)];
    let held = |ledger: &Ledger| {
        all.each_ref()
            .map(|it| ledger.contains(&it.manifest.name()))
    };
    let mut ledger = Ledger::open(data_dir.path(), &all, 10).unwrap();
    let knows_birth = directory.metadata().unwrap().created().is_ok();
    assert_eq!(held(&ledger), [false, knows_birth, false]);
    ledger.add(all[0].manifest.name(), 1);
    ledger.save().unwrap();
    let reopened = Ledger::open(data_dir.path(), &all, 100).unwrap();
    assert_eq!(held(&reopened), [true, knows_birth, false]);
}

#[test]
fn a_snapshot_is_missed_only_within_the_retention() {
    let data_dir = tempfile::tempdir().unwrap();
    let mut ledger = Ledger::open(data_dir.path(), &[], 0).unwrap();
    let names = [0, 1, 2].map(|hours| {
        let mut manifest = manifest();
        manifest.created += SignedDuration::from_hours(hours);
        manifest.name()
    });
    for name in &names {
        ledger.add(name.clone(), 2);
    }
    assert!(!ledger.are_last_among(2, &names[2..]));
    assert!(ledger.are_last_among(2, &names[1..]));
    assert!(ledger.are_last_among(5, &names));
}

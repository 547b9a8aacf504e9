//! Version 1 of what volume backups send and store. The samples never change, since every later release must read them.

use std::fs;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::*;
use crate::operations::volume_backup::order::{Inspection, Order, Restored, Saved};
use crate::operations::volume_backup::restore;
use crate::state::data_dir::MEMBER;

fn samples(name: &str) -> Value {
    let all: Value = serde_json::from_str(include_str!("version-1.json")).unwrap();
    all[name].clone()
}

fn assert_round_trip<T: DeserializeOwned + Serialize>(name: &str) {
    let read: Vec<T> = serde_json::from_value(samples(name)).unwrap();
    assert_eq!(serde_json::to_value(read).unwrap(), samples(name));
}

#[test]
fn orders_and_outcomes_are_read_and_written_unchanged() {
    assert_round_trip::<Order>("orders");
    assert_round_trip::<Result<Inspection, String>>("inspections");
    assert_round_trip::<Result<Vec<Result<Option<Saved>, String>>, String>>("saves");
    assert_round_trip::<Result<Restored, String>>("restores");
}

#[test]
fn the_jobs_of_an_unfinished_restore_are_read_whole() {
    let directory = tempfile::tempdir().unwrap();
    let member = directory.path().join(MEMBER);
    fs::create_dir_all(&member).unwrap();
    fs::write(member.join("pintle.restores"), samples("jobs").to_string()).unwrap();
    let jobs = restore::pending(directory.path()).unwrap();
    assert_eq!(serde_json::to_value(jobs).unwrap(), samples("jobs"));
}

#[test]
fn the_tags_of_a_backup_are_read_and_written_unchanged() {
    let listed: Listed = serde_json::from_value(samples("listed")).unwrap();
    let stored = listed.tags.clone();
    let backup = Backup::of("volumes/pvc-1", listed).unwrap();
    assert_eq!(backup.label(), "shop/db");
    assert_eq!(backup.number, 1);

    let content = Content::Volume {
        directory: "pvc-1".to_owned(),
        record: backup.record.unwrap(),
        generation: backup.generation,
    };
    let mut written = tags(
        &backup.repository,
        &[],
        &backup.snapshot,
        backup.epoch,
        &content,
    );
    written.push(format!("{SYNCED}{}", backup.synced));
    assert_eq!(written, stored);
}

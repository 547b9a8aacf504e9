//! Tests of selecting the current checkpoint. Startup from it is tested in `member/open/tests.rs`.

use std::fs;
use std::path::Path;

use super::*;

fn make(member: &Path, names: &[&str]) {
    for name in names {
        fs::create_dir_all(member.join(name).join("blobs")).unwrap();
        fs::write(member.join(name).join("db"), name).unwrap();
    }
}

fn left(member: &Path) -> Vec<String> {
    let entries = fs::read_dir(member).unwrap();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

/// Returns the selected one of checkpoints with these applied indexes; `None` is unreadable.
fn chosen(found: &[(&str, Option<u64>)], mark: u64) -> String {
    let dir = tempfile::tempdir().unwrap();
    let member = dir.path();
    let names: Vec<&str> = found.iter().map(|(name, _)| *name).collect();
    make(member, &names);
    make(
        member,
        &["incoming", "removed-sled", "wal", "sled-1", "sledge"],
    );
    let applied = |path: &Path| {
        let name = path.file_name().unwrap().to_str().unwrap();
        found.iter().find(|(known, _)| *known == name).unwrap().1
    };
    let current = current(member, mark, applied).unwrap();
    remove_others(member, &current).unwrap();
    let name = current.file_name().unwrap().to_str().unwrap().to_owned();
    let mut expected = vec!["sled-1".to_owned(), "sledge".to_owned(), "wal".to_owned()];
    if current.exists() {
        expected.push(name.clone());
        expected.sort();
    }
    assert_eq!(left(member), expected);
    name
}

#[test]
fn the_snapshot_mark_selects_the_checkpoint() {
    let (ten, twenty) = ("sled-000000000000000a", "sled-0000000000000014");
    assert_eq!(chosen(&[], 0), "sled");
    assert_eq!(chosen(&[("sled", Some(5))], 0), "sled");
    // Received, but not yet recorded in the WAL.
    assert_eq!(chosen(&[(ten, Some(10))], 0), "sled");
    assert_eq!(chosen(&[("sled", Some(5)), (ten, Some(10))], 5), "sled");
    // Recorded in the WAL.
    assert_eq!(chosen(&[("sled", Some(5)), (ten, Some(10))], 10), ten);
    assert_eq!(chosen(&[(ten, Some(17))], 17), ten);
    // A second snapshot, recorded or not.
    assert_eq!(chosen(&[(ten, Some(17)), (twenty, Some(20))], 17), ten);
    assert_eq!(chosen(&[(ten, Some(17)), (twenty, Some(20))], 20), twenty);
    // Received and never installed: the log went past it.
    assert_eq!(chosen(&[("sled", Some(15)), (ten, Some(10))], 15), "sled");
    assert_eq!(chosen(&[("sled", Some(15)), (ten, None)], 15), "sled");
    // None reaches the mark, so startup must report the newest.
    assert_eq!(chosen(&[("sled", Some(5)), (ten, Some(10))], 15), ten);
}

#[test]
fn nothing_is_published_twice() {
    let dir = tempfile::tempdir().unwrap();
    let staging = DiskStaging::new(dir.path());
    drop(staging.begin().unwrap());
    make(dir.path(), &["incoming"]);
    let path = staging.publish(10).unwrap();
    assert_eq!(left(dir.path()), ["sled-000000000000000a"]);
    make(dir.path(), &["incoming"]);
    assert!(matches!(staging.publish(10), Err(Error::Exists(_))));
    staging.abandon();
    staging.discard(&path);
    assert!(left(dir.path()).is_empty());
}

#[test]
fn foreign_files_outlive_their_checkpoint_in_place() {
    let dir = tempfile::tempdir().unwrap();
    let member = dir.path();
    let (ten, twenty) = ("sled-000000000000000a", "sled-0000000000000014");
    let obsolete = ["incoming", "removed-sled", "sled", twenty];
    make(member, &obsolete);
    make(member, &[ten, "removed-by-me"]);
    let foreign = obsolete.map(|name| member.join(name).join("blobs/notes"));
    for path in &foreign {
        fs::write(path, "mine").unwrap();
    }
    remove_others(member, &member.join(ten)).unwrap();
    for (name, path) in obsolete.iter().zip(&foreign) {
        assert_eq!(left(&member.join(name)), ["blobs"]);
        assert_eq!(fs::read(path).unwrap(), b"mine");
    }
    assert!(member.join("removed-by-me/db").exists());
    let chosen = current(member, 30, |path| panic!("{path:?} was opened"));
    assert_eq!(chosen.unwrap(), member.join(ten));
}

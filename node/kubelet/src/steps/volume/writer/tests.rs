#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use jiff::Timestamp;

use super::write;
use crate::steps::volume::payload::{File, Payload};

fn files(list: &[(&str, &str)]) -> Payload {
    let file = |text: &str| File {
        data: text.as_bytes().to_vec(),
        mode: 0o640,
        user: None,
    };
    list.iter()
        .map(|(path, text)| ((*path).to_owned(), file(text)))
        .collect()
}

fn names(volume_dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(volume_dir).unwrap();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| !name.starts_with("..1"))
        .collect();
    names.sort();
    names
}

#[test]
fn files_are_updated_atomically() {
    let volume_dir = tempfile::tempdir().unwrap();
    let volume_dir = volume_dir.path();
    let at = |second| Timestamp::from_second(second).unwrap();
    assert!(
        write(
            volume_dir,
            &files(&[("a", "1"), ("deep/b", "2")]),
            None,
            at(1)
        )
        .unwrap()
    );
    assert_eq!(names(volume_dir), ["..data", "a", "deep"]);
    assert_eq!(fs::read_to_string(volume_dir.join("deep/b")).unwrap(), "2");
    let mode = fs::metadata(volume_dir.join("a"))
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o640);
    let first = fs::read_link(volume_dir.join("..data")).unwrap();

    assert!(
        !write(
            volume_dir,
            &files(&[("a", "1"), ("deep/b", "2")]),
            None,
            at(2)
        )
        .unwrap()
    );
    assert_eq!(fs::read_link(volume_dir.join("..data")).unwrap(), first);

    assert!(write(volume_dir, &files(&[("a", "new"), ("c", "3")]), None, at(3)).unwrap());
    assert_eq!(names(volume_dir), ["..data", "a", "c"]);
    assert_eq!(fs::read_to_string(volume_dir.join("a")).unwrap(), "new");
    assert!(!volume_dir.join(first).exists());
}

#[test]
fn escaping_paths_are_rejected() {
    let volume_dir = tempfile::tempdir().unwrap();
    for path in ["", "/etc/passwd", "../x", "a/../../x", "..data"] {
        let written = write(
            volume_dir.path(),
            &files(&[(path, "")]),
            None,
            Timestamp::UNIX_EPOCH,
        );
        assert!(written.is_err(), "{path:?}");
    }
}

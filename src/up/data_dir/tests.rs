use std::fs;
use std::path::Path;

use super::{create, exists, purge};
use crate::up::lock::Lock;

fn touch(directory: &Path, files: &[&str]) {
    for file in files {
        let path = directory.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, file).unwrap();
    }
}

/// Leaves what a start leaves.
fn start(directory: &Path) {
    create(directory).unwrap();
    Lock::take(directory).unwrap();
    let files = [
        "pki/ca.crt",
        "store/member/lock",
        "logs/a_b_c/0.log",
        "admin.kubeconfig",
    ];
    touch(directory, &files);
}

#[test]
fn a_purge_removes_a_directory_that_holds_only_the_cluster() {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("My Projects/data");
    start(&directory);
    start(&directory);
    assert_eq!(purge(&directory).unwrap(), [""; 0]);
    assert!(!directory.exists());
}

#[test]
fn a_purge_keeps_the_files_of_the_user() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let before = ["logs/app.log", "store/shop.py", "notes.txt"];
    touch(directory, &before);
    start(directory);
    touch(directory, &["backup.db"]);
    start(directory);
    assert_eq!(
        purge(directory).unwrap(),
        ["backup.db", "logs", "notes.txt", "store"]
    );
    for file in before {
        assert_eq!(fs::read_to_string(directory.join(file)).unwrap(), file);
    }
}

#[test]
fn another_program_s_ca_does_not_make_a_data_directory() {
    let directory = tempfile::tempdir().unwrap();
    touch(directory.path(), &["pki/ca.crt"]);
    assert!(!exists(directory.path()));
    start(directory.path());
    assert!(exists(directory.path()));
}

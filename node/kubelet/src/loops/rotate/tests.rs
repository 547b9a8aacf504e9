#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs;

use jiff::Timestamp;

use super::rename_with_timestamp;

const FILES: usize = 5;

#[test]
fn rotation_keeps_the_newest_files() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("0.log");
    fs::write(directory.path().join("1.log"), "of a later run").unwrap();
    for second in 0..7 {
        fs::write(&file, second.to_string()).unwrap();
        rename_with_timestamp(&file, FILES, Timestamp::from_second(second).unwrap()).unwrap();
    }
    let mut names: Vec<String> = fs::read_dir(directory.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    assert_eq!(names.len(), FILES);
    assert_eq!(names[0], "0.log.19700101-000003");
    assert_eq!(names[3], "0.log.19700101-000006");
    assert_eq!(names[4], "1.log");
}

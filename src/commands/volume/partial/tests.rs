#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::io::Write as _;

use super::*;

#[test]
fn a_file_has_no_name_until_it_is_finished() {
    let directory = tempfile::tempdir().unwrap();
    let target = directory.path().join("archive");
    let count = || directory.path().read_dir().unwrap().count();
    let mut partial = Partial::create(&target).unwrap();
    partial.file.write_all(b"rows").unwrap();
    assert_eq!(count(), usize::from(partial.temporary.is_some()));
    partial.finish().unwrap();
    assert_eq!(std::fs::read(&target).unwrap(), b"rows");
    assert_eq!(count(), 1);
}

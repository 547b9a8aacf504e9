use std::fs;

use super::*;

#[test]
fn a_path_longer_than_path_max_hides_nothing() {
    let scratch = tempfile::tempdir().unwrap();
    let mut directory = fs::File::open(scratch.path()).unwrap();
    for _ in 0..20 {
        let next = crate::path_of(&directory).join("d".repeat(250));
        fs::create_dir(&next).unwrap();
        directory = fs::File::open(next).unwrap();
    }
    let [file, twin] = ["file", "twin"].map(|name| crate::path_of(&directory).join(name));
    fs::write(&file, "text").unwrap();
    fs::hard_link(file, twin).unwrap();
    assert_eq!(usage(scratch.path()).unwrap().inodes, 22);
}

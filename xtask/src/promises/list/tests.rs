use tempfile::NamedTempFile;

use super::*;

fn list(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    file
}

#[test]
fn extending_announces_new_entries_and_keeps_reporting_lost_ones() {
    let file = list("a: kept() lost()\na::Lost\n");
    let mut offered = Offered::default();
    offered.add("a", "kept()");
    offered.add("a", "new()");
    let before = differences(file.path(), &offered).unwrap();
    assert!(before[0].ends_with(&format!("{GONE}\na: lost()\na::Lost\n")));
    assert!(before[1].ends_with(&format!("{NEW}\na: new()\n")));

    extend(file.path(), &offered).unwrap();
    assert_eq!(differences(file.path(), &offered).unwrap(), before[..1]);
}

#[test]
fn a_deleted_list_is_not_regenerated() {
    let directory = tempfile::tempdir().unwrap();
    assert!(extend(&directory.path().join("list"), &Offered::default()).is_err());
}

use super::DiskBudget;

#[test]
fn bytes_and_inodes_are_counted() {
    let directory = tempfile::tempdir().unwrap();
    let mut budget = DiskBudget::of(directory.path()).unwrap();
    budget.inode().unwrap();
    budget.bytes(10_000).unwrap();
    assert_eq!(budget.used(), (4096 + 2048 + 10_000, 2));
}

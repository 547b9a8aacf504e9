use rustix::fs::statvfs;

use super::{DiskBudget, check_free_space};

#[test]
fn a_reserve_stays_free() {
    let mut disk = statvfs("/").unwrap();
    (disk.f_frsize, disk.f_blocks, disk.f_files) = (4096, 1_000_000, 1_000_000);
    for (free, files, expected) in [
        (500_000, 500_000, true),
        (50_001, 500_000, true),
        (50_000, 500_000, false),
        (500_000, 10_000, false),
    ] {
        (disk.f_bavail, disk.f_favail) = (free, files);
        assert_eq!(check_free_space(&disk).is_ok(), expected, "{free} {files}");
    }
    // A large disk reserves only 1 GiB, and no inodes if it does not count them.
    (disk.f_blocks, disk.f_files) = (1 << 40, 0);
    (disk.f_bavail, disk.f_favail) = ((1 << 18) + 1, 0);
    assert!(check_free_space(&disk).is_ok());
    disk.f_bavail -= 1;
    assert!(check_free_space(&disk).is_err());
}

#[test]
fn bytes_and_inodes_are_counted() {
    let directory = tempfile::tempdir().unwrap();
    let mut budget = DiskBudget::of(directory.path()).unwrap();
    budget.inode().unwrap();
    budget.bytes(10_000).unwrap();
    assert_eq!(budget.used(), (4096 + 2048 + 10_000, 2));
}

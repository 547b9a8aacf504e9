//! The free space that no image or import may take, because other processes need it, the store among them.

use std::fs::File;
use std::io::{self, Read};

use rustix::fs::{StatVfs, fstatvfs};

/// How much may be written between two checks. It is small against the reserve of the smallest disk.
pub const CHECK_INTERVAL: u64 = 1 << 20;

/// Fails unless 5% of the disk that has this file, or at least 1 GiB, is free.
///
/// # Errors
/// [`io::ErrorKind::StorageFull`], or the disk cannot be examined.
pub fn check_reserve(file: &File) -> io::Result<()> {
    if has_reserve(&fstatvfs(file)?) {
        return Ok(());
    }
    let text = "no space left on device outside the reserved space";
    Err(io::Error::new(io::ErrorKind::StorageFull, text))
}

/// As [`io::copy`], but stops at the reserve.
///
/// # Errors
/// As [`io::copy`] and [`check_reserve`].
pub fn copy(from: &mut impl Read, to: &mut File) -> io::Result<u64> {
    let mut total = 0;
    loop {
        check_reserve(to)?;
        match io::copy(&mut from.take(CHECK_INTERVAL), to)? {
            0 => return Ok(total),
            copied => total += copied,
        }
    }
}

fn has_reserve(disk: &StatVfs) -> bool {
    let reserve = (disk.f_blocks / 20).min((1 << 30) / disk.f_frsize.max(1));
    // File systems without a fixed size or number of inodes report 0.
    (disk.f_blocks == 0 || disk.f_bavail > reserve)
        && (disk.f_files == 0 || disk.f_favail > disk.f_files / 100)
}

#[test]
fn a_reserve_stays_free() {
    let mut disk = rustix::fs::statvfs("/").unwrap();
    (disk.f_frsize, disk.f_blocks, disk.f_files) = (4096, 1_000_000, 1_000_000);
    for (free, files, expected) in [
        (500_000, 500_000, true),
        (50_001, 500_000, true),
        (50_000, 500_000, false),
        (500_000, 10_000, false),
    ] {
        (disk.f_bavail, disk.f_favail) = (free, files);
        assert_eq!(has_reserve(&disk), expected, "{free} {files}");
    }
    // A large disk reserves only 1 GiB, and no inodes if it does not count them.
    (disk.f_blocks, disk.f_files) = (1 << 40, 0);
    (disk.f_bavail, disk.f_favail) = ((1 << 18) + 1, 0);
    assert!(has_reserve(&disk));
    disk.f_bavail -= 1;
    assert!(!has_reserve(&disk));
}

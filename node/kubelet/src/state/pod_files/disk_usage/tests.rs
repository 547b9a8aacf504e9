use std::fs;

use super::*;

const MIB: i64 = 1 << 20;

/// Random, so that no file system compresses it.
fn write_mebibyte(path: &Path) {
    let mut data = vec![0_u8; 1 << 20];
    rand::fill(data.as_mut_slice());
    fs::write(path, data).unwrap();
    fs::File::open(path).unwrap().sync_all().unwrap();
}

#[test]
fn links_and_holes_take_no_space() {
    let root = tempfile::tempdir().unwrap();
    let volume = root.path().join("volume");
    assert_eq!(disk_usage(&volume).unwrap(), 0);
    fs::create_dir_all(volume.join("a/b")).unwrap();
    write_mebibyte(&volume.join("a/b/file"));
    write_mebibyte(&root.path().join("outside"));
    fs::hard_link(volume.join("a/b/file"), volume.join("link")).unwrap();
    std::os::unix::fs::symlink(root.path(), volume.join("up")).unwrap();
    let sparse = fs::File::create(volume.join("sparse")).unwrap();
    sparse.set_len(1 << 30).unwrap();
    let used = disk_usage(&volume).unwrap();
    assert!((MIB..2 * MIB).contains(&used), "{used}");
}

#[test]
fn depth_hides_nothing() {
    let root = tempfile::tempdir().unwrap();
    fs::create_dir_all(root.path().join("d/".repeat(beneath::USAGE_DEPTH_MAX))).unwrap();
    assert_eq!(disk_usage(root.path()).unwrap(), i64::MAX);
}

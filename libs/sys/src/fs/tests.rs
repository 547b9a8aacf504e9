use std::fs;
use std::os::unix::fs::symlink;

use rustix::mount::mount_bind;

use super::*;
use crate::testing::{file, in_mount_namespace, tmpfs};

#[test]
fn removes_a_tree_without_following_symlinks() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let kept = file(root.join("outside/kept"));
    file(root.join("tree/a/b/c"));
    file(root.join("tree/d/e"));
    symlink(root.join("outside"), root.join("tree/a/link")).unwrap();
    symlink(root.join("outside"), root.join("link")).unwrap();
    assert!(remove_contents(&root.join("link/")).is_err());
    for name in ["tree", "link/", "missing", "missing/too"] {
        remove_tree(&root.join(name)).unwrap();
    }
    assert_eq!(fs::read_dir(root).unwrap().count(), 1);
    assert!(kept.exists());
    assert!(remove_tree(&root.join("outside/..")).is_err());
}

#[test]
fn removes_a_tree_deeper_than_the_longest_path() {
    in_mount_namespace(|root| {
        let mut directory = rustix::fs::open(root, DIRECTORY, Mode::empty()).unwrap();
        for _ in 0..5_000 {
            rustix::fs::mkdirat(&directory, "d", Mode::RWXU).unwrap();
            directory = rustix::fs::openat(&directory, "d", DIRECTORY, Mode::empty()).unwrap();
        }
        drop(directory);
        remove_tree(&root.join("d")).unwrap();
        assert!(!root.join("d").exists());
    });
}

#[test]
fn stops_at_bind_mounts_of_the_same_file_system() {
    in_mount_namespace(|root| {
        let kept = file(root.join("outside/kept"));
        fs::create_dir_all(root.join("one/a/mounted")).unwrap();
        mount_bind(root.join("outside"), root.join("one/a/mounted")).unwrap();
        mount_bind(&kept, file(root.join("two/mounted"))).unwrap();
        for (tree, point) in [
            ("one", "one/a/mounted"),
            ("one/a/mounted", "one/a/mounted"),
            ("two", "two/mounted"),
        ] {
            let point = root.join(point);
            let error = remove_tree(&root.join(tree)).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::ResourceBusy);
            let expected = format!("failed to remove {}: it is a mount point", point.display());
            assert_eq!(error.to_string(), expected);
            assert!(is_mount_point(&point).unwrap());
            assert_eq!(fs::read_to_string(&kept).unwrap(), "data");
        }
        assert!(!is_mount_point(&root.join("one")).unwrap());
        assert!(!is_mount_point(&root.join("missing/too")).unwrap());
    });
}

#[test]
fn empties_a_mount_point_but_not_the_mounts_in_it() {
    in_mount_namespace(|root| {
        let disk = tmpfs(root.join("disk"));
        file(disk.join("a/b"));
        remove_contents(&disk).unwrap();
        assert_eq!(fs::read_dir(&disk).unwrap().count(), 0);
        let kept = file(tmpfs(disk.join("inner")).join("kept"));
        assert!(remove_contents(&disk).is_err());
        assert!(kept.exists());
    });
}

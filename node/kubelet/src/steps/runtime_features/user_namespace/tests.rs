use std::fs;
use std::path::Path;

use super::{allocate, get};

fn first_id(root: &Path, uid: &str, subordinate: &str) -> Option<u32> {
    let namespace = allocate(root, uid, subordinate).ok()?;
    Some(namespace.uids[0].host_id)
}

#[test]
fn a_range_belongs_to_one_pod_until_its_directory_is_removed() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let first = |uid: &str| first_id(root, uid, "kubelet:655360:140000\n");
    assert_eq!(get(root, "a").unwrap(), None);
    let (a, b) = (first("a"), first("b"));
    assert_eq!((a.min(b), a.max(b)), (Some(655_360), Some(720_896)));
    assert_eq!((first("a"), first("c")), (a, None));
    assert_eq!(get(root, "b").unwrap().map(|it| it.gids[0].host_id), b);
    fs::remove_dir_all(root.join("pods/a")).unwrap();
    assert_eq!(first("c"), a);

    fs::write(root.join("pods/b/userns"), "{").unwrap();
    let error = allocate(root, "e", "").unwrap_err().to_string();
    assert!(error.contains("pods/b/userns"), "{error}");
}

#[test]
fn the_next_pod_does_not_get_the_range_that_was_just_freed() {
    let root = tempfile::tempdir().unwrap();
    let a = first_id(root.path(), "a", "").unwrap();
    fs::remove_dir_all(root.path().join("pods/a")).unwrap();
    assert_ne!(first_id(root.path(), "b", "").unwrap(), a);
}

#[test]
fn subordinate_ids_of_other_users_are_not_used() {
    let root = tempfile::tempdir().unwrap();
    let subordinate = "ann:100000:65536\nnonsense\nkubelet:0:262144\n";
    assert_eq!(first_id(root.path(), "a", subordinate), Some(196_608));
    assert_eq!(first_id(root.path(), "b", subordinate), None);
    assert_eq!(first_id(root.path(), "b", "kubelet:0:10"), None);
}

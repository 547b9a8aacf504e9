use std::fs;

use super::{allocate, get};

#[test]
fn a_range_belongs_to_one_pod_until_its_directory_is_removed() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let first = |uid: &str| allocate(root, uid, "").unwrap().uids[0].host_id;
    assert_eq!(get(root, "a").unwrap(), None);
    assert_eq!(["a", "b", "a"].map(first), [65_536, 131_072, 65_536]);
    assert_eq!(get(root, "b").unwrap().unwrap().gids[0].host_id, 131_072);
    fs::remove_dir_all(root.join("pods/a")).unwrap();
    assert_eq!(["c", "d"].map(first), [65_536, 196_608]);

    fs::write(root.join("pods/b/userns"), "{").unwrap();
    let error = allocate(root, "e", "").unwrap_err().to_string();
    assert!(error.contains("pods/b/userns"), "{error}");
}

#[test]
fn subordinate_ids_of_other_users_are_not_used() {
    let root = tempfile::tempdir().unwrap();
    let first = |uid: &str, subordinate: &str| {
        let namespace = allocate(root.path(), uid, subordinate);
        namespace.ok().map(|namespace| namespace.uids[0].host_id)
    };
    assert_eq!(first("a", "ann:100000:65536\nnonsense\n"), Some(196_608));
    let own = "kubelet:655360:100000\n";
    assert_eq!(first("b", own), Some(655_360));
    assert_eq!(first("c", own), None);
}

//! Tests of new, existing, locked and foreign data directories.

use super::*;

#[test]
fn a_new_directory_is_owner_only() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("a").join("b");
    let dir = DataDir::open(&path, None).unwrap();
    assert!(!dir.is_initialized());
    assert_eq!(loose_mode(&path), None);
    assert_eq!(loose_mode(&path.join("member")), None);
}

#[test]
fn the_directory_is_locked_until_dropped() {
    let root = tempfile::tempdir().unwrap();
    let first = DataDir::open(root.path(), None).unwrap();
    let error = DataDir::open(root.path(), None).unwrap_err();
    assert!(matches!(error, Error::Locked { .. }), "{error}");
    assert!(
        error.to_string().contains("in use by another process"),
        "{error}"
    );
    drop(first);
    DataDir::open(root.path(), None).unwrap();
}

#[test]
fn a_directory_with_a_log_is_initialized() {
    let root = tempfile::tempdir().unwrap();
    let wal = DataDir::open(root.path(), None).unwrap().wal();
    fs::create_dir(&wal).unwrap();
    fs::write(wal.join("0000000000000001.wal"), b"").unwrap();
    assert!(DataDir::open(root.path(), None).unwrap().is_initialized());
}

#[test]
fn an_etcd_data_directory_is_rejected_untouched() {
    for file in ["snap/db", "wal/0000000000000000-0000000000000000.wal"] {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("member").join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, b"data").unwrap();
        let text = DataDir::open(root.path(), None).unwrap_err().to_string();
        assert!(text.contains(path.to_str().unwrap()), "{text}");
        assert!(text.contains("etcdutl snapshot restore"), "{text}");
        assert_eq!(fs::read(&path).unwrap(), b"data");
        assert!(!root.path().join("member/lock").exists());
    }
}

#[test]
fn the_error_names_a_directory_that_cannot_be_created() {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("file");
    fs::write(&file, b"").unwrap();
    let text = DataDir::open(&file.join("x"), None)
        .unwrap_err()
        .to_string();
    assert!(text.starts_with("cannot access data directory: "), "{text}");
    assert!(text.ends_with("not a directory"), "{text}");
}

#[test]
fn loose_permissions_are_reported() {
    let root = tempfile::tempdir().unwrap();
    fs::set_permissions(root.path(), fs::Permissions::from_mode(0o755)).unwrap();
    assert!(loose_mode(root.path()).unwrap().contains("0755"));
}

#[test]
fn a_separate_wal_directory_is_locked_and_required() {
    let (data, log) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let wal = log.path().join("wal");
    let first = DataDir::open(data.path(), Some(&wal)).unwrap();
    assert_eq!((first.wal(), first.is_initialized()), (wal.clone(), false));
    let other = tempfile::tempdir().unwrap();
    let locked = DataDir::open(other.path(), Some(&wal)).unwrap_err();
    assert!(
        locked.to_string().contains("is in use by another process"),
        "{locked}"
    );
    drop(first);
    std::fs::write(wal.join("0000000000000000.wal"), "").unwrap();
    record_wal_location(&data.path().join("member"), Some(&wal)).unwrap();
    assert!(
        DataDir::open(data.path(), Some(&wal))
            .unwrap()
            .is_initialized()
    );
    // Without the flag, or with another directory, the member would be taken for a new one.
    for elsewhere in [None, Some(log.path().join("other"))] {
        let missed = DataDir::open(data.path(), elsewhere.as_deref()).unwrap_err();
        assert!(
            missed.to_string().contains("whose WAL is not in"),
            "{missed}"
        );
    }
}

#[test]
fn configured_paths_in_the_directory_are_not_foreign() {
    for inside in ["logs/wal", ""] {
        let root = tempfile::tempdir().unwrap();
        let wal = root.path().join(inside);
        fs::create_dir_all(&wal).unwrap();
        fs::create_dir_all(root.path().join("fixtures/peer")).unwrap();
        fs::write(wal.join("0000000000000000.wal"), "").unwrap();
        fs::write(wal.join("notes"), "").unwrap();
        drop(DataDir::open(root.path(), Some(&wal)).unwrap());
        let dir = DataDir::open(root.path(), Some(&wal)).unwrap();
        assert_eq!(dir.foreign(), [wal.join("notes")]);
    }
}

#[test]
fn a_foreign_file_does_not_make_a_directory_initialized() {
    let root = tempfile::tempdir().unwrap();
    let wal = root.path().join("member/wal");
    fs::create_dir_all(&wal).unwrap();
    for name in ["notes.wal", "my-notes.wal"] {
        fs::write(wal.join(name), "").unwrap();
    }
    assert!(!DataDir::open(root.path(), None).unwrap().is_initialized());
}

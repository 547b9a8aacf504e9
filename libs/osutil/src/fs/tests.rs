use super::*;

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().mode() & 0o777
}

#[test]
fn only_missing_directories_become_private() {
    let root = tempfile::tempdir().unwrap();
    let before = mode(root.path());
    let path = root.path().join("a/b");
    assert_eq!(missing_ancestors(&path), [&path, &root.path().join("a")]);
    create_private_dir(&path).unwrap();
    create_private_dir(&path).unwrap();
    sync_ancestors(&path).unwrap();
    assert_eq!((mode(&path), mode(parent(&path))), (0o700, 0o700));
    assert_eq!(mode(root.path()), before);
}

#[test]
fn a_file_is_replaced_despite_the_leftover_of_a_crash() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("key");
    fs::write(&path, "old").unwrap();
    fs::write(root.path().join("key.new"), "torn and longer").unwrap();
    write_private(&path, b"new").unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"new");
    assert_eq!(mode(&path), 0o600);
    assert_eq!(fs::read_dir(root.path()).unwrap().count(), 1);
}

#[test]
fn the_parent_of_a_bare_name_is_the_working_directory() {
    assert_eq!(parent(Path::new("name")), Path::new("."));
    assert_eq!(parent(Path::new("/")), Path::new("/"));
}

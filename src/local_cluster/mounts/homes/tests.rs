use std::fs;
use std::os::unix::fs::symlink;

use super::*;

#[test]
fn a_directory_that_nodes_need_is_never_hidden() {
    let paths = ["/", "/usr", "/usr/sbin", "/var", "/var/lib", "/nonexistent"].map(Path::new);
    assert_eq!(Homes::among(&paths).iter().next(), None);
}

#[test]
fn a_node_is_shown_parts_of_a_home_but_never_all_of_it() {
    let scratch = tempfile::tempdir().unwrap();
    let root = scratch.path().canonicalize().unwrap();
    let home = root.join("disk/me");
    fs::create_dir_all(home.join("shop/certs")).unwrap();
    symlink("disk/me", root.join("me")).unwrap();
    symlink("shop", home.join("current")).unwrap();
    symlink(".", home.join("itself")).unwrap();
    let homes = Homes::among(&[&root.join("me")]);
    for (path, expected) in [
        ("me/shop/certs", Some("shop/certs")),
        ("me/shop/certs/..", Some("shop")),
        ("me/current/certs", Some("current/certs")),
        ("me/shop/..", None),
        ("me/itself", None),
        ("me/missing", None),
        ("disk", None),
    ] {
        let expected = expected.map(|it| home.join(it));
        assert_eq!(homes.locate(&root.join(path)), expected, "{path}");
    }
}

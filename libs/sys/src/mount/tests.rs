use std::os::unix::ffi::OsStrExt as _;

use rustix::mount::{mount_bind, mount_change};

use super::*;
use crate::testing::{file, in_mount_namespace, tmpfs};

#[test]
fn parses_escapes_optional_fields_and_paths_that_are_not_utf8() {
    let text = b"30 29 0:26 / /a\\040b\\011c\\012d\\134040\xff rw shared:1 master:2 - tmpfs - rw\n\
                 malformed\n\
                 31 29 0:27 / /e rw - fuse.x\\040y none rw\n";
    let mounts = parse(text);
    let found: Vec<_> = mounts
        .iter()
        .map(|mount| (mount.point.as_os_str().as_bytes(), mount.fs_type.as_str()))
        .collect();
    let expected: [(&[u8], &str); 2] = [(b"/a b\tc\nd\\040\xff", "tmpfs"), (b"/e", "fuse.x y")];
    assert_eq!(found, expected);
    let propagation = |mount: &Mount| (mount.is_shared, mount.is_slave);
    assert_eq!(propagation(&mounts[0]), (true, true));
    assert_eq!(propagation(&mounts[1]), (false, false));
}

#[test]
fn unmounts_nested_stacked_and_covered_mounts_strictly_below() {
    in_mount_namespace(|root| {
        let data = tmpfs(root.join("data"));
        let sibling = tmpfs(root.join("data2"));
        tmpfs(data.join("a\nb/covered"));
        tmpfs(data.join("a\nb"));
        tmpfs(data.join("a\nb"));
        tmpfs(data.join("a\nb/nested"));
        mount_bind(file(sibling.join("file")), file(data.join("file"))).unwrap();
        std::os::unix::fs::symlink(&data, root.join("link")).unwrap();
        unmount_below(&root.join("link")).unwrap();
        unmount_below(&root.join("missing")).unwrap();
        assert_eq!(points_below(root).unwrap(), [data, sibling].into());
    });
}

#[test]
fn unmounting_a_shared_bind_mount_leaves_the_mounts_below_its_source() {
    in_mount_namespace(|root| {
        mount_change(root, MountPropagationFlags::SHARED).unwrap();
        for name in ["source", "data/bound"] {
            fs::create_dir_all(root.join(name)).unwrap();
        }
        mount_bind(root.join("source"), root.join("data/bound")).unwrap();
        let disk = tmpfs(root.join("source/disk"));
        assert_eq!(points_below(&root.join("data")).unwrap().len(), 2);
        unmount_below(&root.join("data")).unwrap();
        assert_eq!(points_below(root).unwrap(), [disk].into());
    });
}

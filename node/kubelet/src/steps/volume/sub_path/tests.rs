use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;

#[test]
fn a_sub_path_is_created_in_the_volume_with_its_mode() {
    let [volume, outside] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let volume = volume.path();
    fs::set_permissions(volume, fs::Permissions::from_mode(0o2777)).unwrap();
    symlink(outside.path(), volume.join("out")).unwrap();
    open_or_create(volume, Path::new("a/b")).unwrap();
    let created = fs::metadata(volume.join("a/b")).unwrap();
    assert_eq!(created.permissions().mode() & 0o7777, 0o2777);
    let error = open_or_create(volume, Path::new("out/new")).unwrap_err();
    assert_eq!(error, rustix::io::Errno::XDEV);
    assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0);
}

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use super::*;

#[test]
fn a_shared_volume_gets_only_its_first_fs_group() {
    let volume = tempfile::tempdir().unwrap();
    let key = volume.path().join("key");
    let restrict = || fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    let found = || fs::metadata(&key).map(|it| (it.gid(), it.mode() & 0o777));
    let fs_group = |group, always| FsGroup { group, always };
    fs::write(&key, "").unwrap();
    restrict();
    fs_group(70, true).apply_shared(volume.path()).unwrap();
    assert_eq!(found().unwrap(), (70, 0o660));

    restrict();
    fs_group(70, true).apply_shared(volume.path()).unwrap();
    fs_group(71, true).apply_shared(volume.path()).unwrap();
    fs_group(70, false).apply(volume.path()).unwrap();
    assert_eq!(found().unwrap(), (70, 0o600));
    fs_group(70, true).apply(volume.path()).unwrap();
    assert_eq!(found().unwrap(), (70, 0o660));
}

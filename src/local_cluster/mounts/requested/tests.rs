use std::os::unix::fs::symlink;

use super::{Mount, Path, check_source, check_target};

#[test]
fn no_mount_is_where_a_node_deletes_files() {
    for path in [
        "/",
        "/etc/",
        "/var/lib",
        "/var/lib/pintle/volumes",
        "/var/log",
        "/run",
    ] {
        assert!(check_target(Path::new(path)).is_err(), "{path}");
    }
    for path in [
        "/data",
        "/etc/ssl",
        "/var/lib/pintle-x",
        "/var/log/audit",
        "/run/udev",
    ] {
        assert!(check_target(Path::new(path)).is_ok(), "{path}");
    }
}

#[test]
fn no_mount_comes_from_the_state_directory() {
    let directory = tempfile::tempdir().unwrap();
    let state_dir = directory.path().join("clusters");
    std::fs::create_dir(&state_dir).unwrap();
    symlink(&state_dir, directory.path().join("link")).unwrap();
    let is_accepted = |name: &str| {
        let mount = format!("{}/{name}:/data", directory.path().display());
        check_source(&mount.parse::<Mount>().unwrap(), &state_dir).is_ok()
    };
    assert!(!is_accepted("clusters/dev/data"));
    assert!(!is_accepted("link/dev/data"));
    assert!(is_accepted("clusters-data"));
}

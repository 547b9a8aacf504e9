use super::{Path, is_of_system};

#[test]
fn the_hosts_system_is_not_a_clusters_data() {
    for path in [
        "/",
        "/usr",
        "/usr/lib/modules",
        "/dev/mapper",
        "/home/me",
        "/tmp",
        "/var",
    ] {
        assert!(is_of_system(Path::new(path)), "{path}");
    }
    for path in [
        "/data",
        "/mnt/data",
        "/home/me/shop",
        "/tmp/rows",
        "/run/media/me/disk",
    ] {
        assert!(!is_of_system(Path::new(path)), "{path}");
    }
}

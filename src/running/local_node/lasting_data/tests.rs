use proto::cri::Mount;

use super::Purge;

#[test]
fn only_writable_mounts_of_what_stays_are_spared() {
    let purge = Purge {
        data_dir: "/data".into(),
        deleted_volumes: vec!["pvc-gone".to_owned()],
    };
    let spares = |path: &str, readonly| {
        let mount = Mount {
            host_path: path.replace("POD", "/var/lib/kubelet/pods/uid"),
            readonly,
            ..Mount::default()
        };
        purge.spares(&mount, "uid")
    };
    for lasting in [
        "/srv/database",
        "/data/volumes/pvc-kept/data",
        "POD/volumes/kubernetes.io~local-volume/pvc-kept",
        "POD/volumes/kubernetes.io~csi/disk/mount",
        "POD/volumes/kubernetes.io~nfs/share",
        "POD/volume-subpaths/data/main/0",
    ] {
        assert!(spares(lasting, false), "{lasting}");
        assert!(!spares(lasting, true), "{lasting}");
    }
    for purged in [
        "",
        "/data/volumes/pvc-gone/data",
        "POD/volumes/kubernetes.io~local-volume/pvc-gone",
        "POD/volumes/kubernetes.io~empty-dir/scratch",
        "POD/etc-hosts",
        "POD/containers/main/1234",
    ] {
        assert!(!spares(purged, false), "{purged}");
    }
}

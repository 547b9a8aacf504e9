#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use rustix::mount::MountPropagationFlags;
use rustix::thread::UnshareFlags;

use super::*;
use crate::steps::volume::payload::{File, Payload};
use crate::steps::volume::{mounts, sub_path, writer};

/// Runs `test` on a thread with its own mount namespace, in a directory whose path has a space.
pub(crate) fn in_mount_namespace(test: impl FnOnce(&Path) + Send) {
    let directory = tempfile::Builder::new().prefix("a b").tempdir().unwrap();
    let root = directory.path().canonicalize().unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            sys::process::unshare(UnshareFlags::NEWNS).unwrap();
            let private = MountPropagationFlags::PRIVATE | MountPropagationFlags::REC;
            rustix::mount::mount_change("/", private).unwrap();
            test(&root);
        });
    });
}

#[test]
fn removing_a_pod_behind_a_symlink_keeps_the_files_of_its_sub_paths() {
    in_mount_namespace(|root| {
        let volume = root.join("volume");
        fs::create_dir_all(volume.join("part")).unwrap();
        fs::write(volume.join("part/file"), "data").unwrap();
        fs::create_dir_all(root.join("real/pod/memory")).unwrap();
        std::os::unix::fs::symlink("real", root.join("kubelet")).unwrap();
        let pod = root.join("kubelet/pod");
        let open = |path| sub_path::open_or_create(&volume, Path::new(path)).unwrap();
        // Each container restart repeats these.
        for _ in 0..2 {
            memory(&pod.join("memory"), None).unwrap();
            // A container may have replaced a file with a directory.
            bind(&open("part/file"), &pod.join("sub/0")).unwrap();
            bind(&open("part"), &pod.join("sub/0")).unwrap();
            bind(&open("part/file"), &pod.join("sub/1")).unwrap();
        }
        let table = sys::mount::table().unwrap();
        let ours = table.iter().filter(|mount| mount.point.starts_with(root));
        assert_eq!(ours.count(), 3);
        remove(&pod).unwrap();
        assert!(!pod.exists());
        assert_eq!(
            fs::read_to_string(volume.join("part/file")).unwrap(),
            "data"
        );
    });
}

#[test]
fn writes_that_fail_on_a_full_disk_leave_the_previous_files() {
    in_mount_namespace(|root| {
        memory(root, Some(256 << 10)).unwrap();
        let (volume, hosts) = (root.join("volume"), root.join("etc-hosts"));
        let write = |size: usize, second: i64| {
            let file = File {
                data: vec![b'x'; size],
                mode: 0o644,
                user: None,
            };
            let payload: Payload = [("key".to_owned(), file)].into();
            let now = jiff::Timestamp::from_second(second).unwrap();
            writer::write(&volume, &payload, None, now)
        };
        fs::create_dir(&volume).unwrap();
        write(1, 1).unwrap();
        mounts::overwrite(&hosts, "127.0.0.1 localhost\n").unwrap();
        let error = write(1 << 20, 2).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        // The key, `..data`, and the one directory that it points to.
        assert_eq!(fs::read_dir(&volume).unwrap().count(), 3);
        assert_eq!(fs::read(volume.join("key")).unwrap(), b"x");
        fs::write(root.join("fill"), vec![1; 1 << 20]).unwrap_err();
        mounts::overwrite(&hosts, "::1 localhost\n").unwrap();
        assert_eq!(fs::read_to_string(&hosts).unwrap(), "::1 localhost\n");
    });
}

#[test]
fn the_mount_points_of_nested_volumes_outlast_an_update() {
    let scratch = tempfile::tempdir().unwrap();
    let [volume, file] = ["volume", "file"].map(|name| scratch.path().join(name));
    fs::create_dir(&volume).unwrap();
    fs::write(&file, "").unwrap();
    let mount = |source: &Path, target: &str| proto::cri::Mount {
        host_path: source.display().to_string(),
        container_path: target.to_owned(),
        ..proto::cri::Mount::default()
    };
    let all = [
        mount(&volume, "/etc/app/"),
        mount(scratch.path(), "/etc/app/conf.d/extra"),
        mount(&file, "/etc/app/token"),
        mount(&file, "/etc/application"),
    ];
    mounts::create_nested_mount_points(&all[0], &all).unwrap();
    assert_eq!(fs::read_dir(&volume).unwrap().count(), 2);
    writer::write(&volume, &Payload::new(), None, jiff::Timestamp::UNIX_EPOCH).unwrap();
    assert!(volume.join("conf.d/extra").is_dir() && volume.join("token").is_file());
}

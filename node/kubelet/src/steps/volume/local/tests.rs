#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::os::unix::fs::FileExt as _;

use super::*;
use crate::host::pod_dir::remove;
use crate::steps::volume::mount::tests::in_mount_namespace;

/// A loop device over a new file.
struct Device(PathBuf);

impl Device {
    fn new(file: &Path) -> Self {
        fs::File::create(file).unwrap().set_len(16 << 20).unwrap();
        let mut losetup = command("losetup").into_std();
        let output = losetup.args(["-f", "--show"]).arg(file).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        Self(String::from_utf8(output.stdout).unwrap().trim().into())
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        let mut losetup = command("losetup").into_std();
        drop(losetup.arg("-d").arg(&self.0).status());
    }
}

fn volume(path: &Path) -> LocalVolume<'_> {
    LocalVolume {
        path,
        fs_type: "",
        mount_options: &[],
        is_read_only: false,
    }
}

fn set_up(volume: &LocalVolume<'_>, target: &Path) -> Result<PathBuf, String> {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_all().build().unwrap();
    let result = runtime.block_on(volume.set_up(target));
    result
        .map(|()| target.to_owned())
        .map_err(|error| error.to_string())
}

#[test]
fn an_exclusive_volume_has_one_pod_until_its_volumes_are_removed() {
    in_mount_namespace(|root| {
        assert!(hold(root, "a", "v").unwrap());
        assert!(hold(root, "a", "v").unwrap());
        assert!(!hold(root, "b", "v").unwrap());
        assert!(hold(root, "b", "other").unwrap());
        remove(&root.join("pods/a/volumes")).unwrap();
        assert!(hold(root, "b", "v").unwrap());
        assert!(!hold(root, "a", "v").unwrap());

        let data = root.join("data");
        fs::create_dir(&data).unwrap();
        set_up(&volume(&data), &target(root, "old", "mounted")).unwrap();
        assert!(!hold(root, "a", "mounted").unwrap());
        remove(&root.join("pods/old")).unwrap();
        assert!(hold(root, "a", "mounted").unwrap());
    });
}

#[test]
fn a_blank_device_is_formatted_once_and_shared_by_pods() {
    in_mount_namespace(|root| {
        let device = Device::new(&root.join("disk"));
        let mut volume = volume(&device.0);
        let first = set_up(&volume, &root.join("a/v")).unwrap();
        fs::write(first.join("file"), "data").unwrap();
        set_up(&volume, &first).unwrap();
        let second = set_up(&volume, &root.join("b/v")).unwrap();
        assert_eq!(fs::read(second.join("file")).unwrap(), b"data");
        remove(&root.join("a")).unwrap();
        remove(&root.join("b")).unwrap();

        volume.fs_type = "vfat";
        let error = set_up(&volume, &root.join("c/v")).unwrap_err();
        assert!(error.starts_with("mount failed"), "{error}");
        volume.fs_type = "ext4";
        let third = set_up(&volume, &root.join("c/v")).unwrap();
        assert_eq!(fs::read(third.join("file")).unwrap(), b"data");
        remove(&root.join("c")).unwrap();
    });
}

#[test]
fn a_device_is_not_formatted_if_it_is_read_only_or_partitioned() {
    in_mount_namespace(|root| {
        let device = Device::new(&root.join("disk"));
        let (mut volume, target) = (volume(&device.0), root.join("v"));
        volume.is_read_only = true;
        assert!(set_up(&volume, &target).unwrap_err().contains("read-only"));
        volume.is_read_only = false;
        volume.fs_type = "../x";
        assert!(set_up(&volume, &target).unwrap_err().contains("fsType"));
        volume.fs_type = "";

        // An MBR with one Linux partition.
        let disk = fs::File::options().write(true).open(&device.0).unwrap();
        let entry = [0, 0, 0, 0, 0x83, 0, 0, 0, 0, 8, 0, 0, 0, 8, 0, 0];
        disk.write_all_at(&entry, 446).unwrap();
        disk.write_all_at(&[0x55, 0xaa], 510).unwrap();
        disk.sync_all().unwrap();
        let before = fs::read(&device.0).unwrap();
        assert!(set_up(&volume, &target).unwrap_err().contains("partition"));
        assert!(fs::read(&device.0).unwrap() == before);
    });
}

#[test]
fn a_directory_is_mounted_for_the_pod_and_gets_its_mount_options() {
    in_mount_namespace(|root| {
        let (real, link, target) = (
            root.join("real"),
            root.join("link"),
            target(root, "uid", "pv"),
        );
        fs::create_dir(&real).unwrap();
        std::os::unix::fs::symlink("real", &link).unwrap();
        let mut volume = volume(&link);
        set_up(&volume, &target).unwrap();
        fs::write(target.join("kept"), "").unwrap();
        assert!(is_mounted_by_a_pod(root, "pv") && !is_mounted_by_a_pod(root, "other"));
        remove(&target).unwrap();
        assert!(real.join("kept").exists() && !is_mounted_by_a_pod(root, "pv"));
        let options = ["ro".to_owned()];
        volume.mount_options = &options;
        set_up(&volume, &target).unwrap();
        let error = fs::write(target.join("file"), "").unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ReadOnlyFilesystem);
        remove(&target).unwrap();
    });
}

//! `local` PersistentVolumes in `Filesystem` mode: a directory, or a block device that is formatted at its first use.
//!
//! Each is mounted in the directory of every pod that uses it, where backup agents look for it.

pub(super) mod expand;

use std::fs;
use std::io::{self, Read as _};
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use tokio::sync::Mutex;

use super::program::{command, output, run};
use crate::host::pod_dir::{HELD_VOLUMES, LOCAL_VOLUMES};

/// Two pods that start together must not both find a device blank.
static FORMATTING: Mutex<()> = Mutex::const_new(());
/// Nor may they both find a `ReadWriteOncePod` volume unused.
static HOLDING: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

/// Where a pod mounts a PersistentVolume. `root` is the kubelet's directory.
pub(super) fn target(root: &Path, pod_uid: &str, volume: &str) -> PathBuf {
    let pod = super::pod_folder(root, pod_uid);
    pod.join(LOCAL_VOLUMES).join(volume)
}

/// The [targets](target) at which a PersistentVolume is mounted.
pub(super) fn mounts(root: &Path, volume: &str) -> impl Iterator<Item = PathBuf> {
    let pods = fs::read_dir(root.join("pods")).into_iter().flatten();
    pods.flatten()
        .map(move |pod| target(root, &pod.file_name().to_string_lossy(), volume))
        .filter(|target| sys::fs::is_mount_point(target).unwrap_or(true))
}

/// Makes a pod the only user of a `ReadWriteOncePod` volume until its volumes are removed, or returns false if another is.
///
/// A directory stands for that, since a raw block device has no mount, and no mount outlasts a reboot.
pub(super) fn hold(root: &Path, pod_uid: &str, volume: &str) -> io::Result<bool> {
    let marker = |pod: &Path| pod.join(HELD_VOLUMES).join(volume);
    let own = marker(&super::pod_folder(root, pod_uid));
    let _guard = HOLDING.lock();
    if own.exists() {
        return Ok(true);
    }
    let pods = fs::read_dir(root.join("pods")).into_iter().flatten();
    let is_held = pods.flatten().any(|pod| marker(&pod.path()).exists());
    // The pods of earlier releases have only their mounts.
    if is_held || is_mounted_by_a_pod(root, volume) {
        return Ok(false);
    }
    fs::create_dir_all(own).map(|()| true)
}

/// Whether a pod of the kubelet with the directory `root` has mounted the `local` PersistentVolume named `volume`.
#[must_use]
pub fn is_mounted_by_a_pod(root: &Path, volume: &str) -> bool {
    mounts(root, volume).next().is_some()
}

/// The UIDs of the pods that have mounted it.
#[must_use]
pub fn pods_with_mount(root: &Path, volume: &str) -> Vec<String> {
    let pods = root.join("pods");
    let uid = |target: PathBuf| {
        Some(
            target
                .strip_prefix(&pods)
                .ok()?
                .iter()
                .next()?
                .to_str()?
                .to_owned(),
        )
    };
    mounts(root, volume).filter_map(uid).collect()
}

pub(super) struct LocalVolume<'a> {
    pub(super) path: &'a Path,
    /// Empty means ext4 for a blank device, and whatever it has for another.
    pub(super) fs_type: &'a str,
    pub(super) mount_options: &'a [String],
    pub(super) is_read_only: bool,
}

impl LocalVolume<'_> {
    /// Mounts it at `target`, unless something is mounted there.
    pub(super) async fn set_up(&self, target: &Path) -> io::Result<()> {
        let source = self.path.canonicalize()?;
        let is_device = fs::metadata(&source)?.file_type().is_block_device();
        fs::create_dir_all(target)?;
        if sys::fs::is_mount_point(target)? {
            return Ok(());
        }
        if !is_device && self.mount_options.is_empty() {
            return rustix::mount::mount_bind_recursive(&source, target).map_err(|error| {
                io::Error::other(format!("failed to mount {}: {error}", source.display()))
            });
        }
        let mut mount = command("mount");
        if is_device {
            mount.arg("-t").arg(self.format_if_blank(&source).await?);
        } else {
            mount.arg("--bind");
        }
        if !self.mount_options.is_empty() {
            mount.arg("-o").arg(self.mount_options.join(","));
        }
        run(mount.arg(&source).arg(target)).await
    }

    /// Returns the type to mount the device as.
    async fn format_if_blank(&self, device: &Path) -> io::Result<String> {
        let fail = |problem: &str| Err(io::Error::other(format!("{} {problem}", device.display())));
        if !self.fs_type.bytes().all(|it| it.is_ascii_alphanumeric()) {
            return fail(&format!("has an invalid fsType {:?}", self.fs_type));
        }
        let _guard = FORMATTING.lock().await;
        // blkid reports a device that it cannot read as it does a blank one.
        fs::File::open(device)?.read_exact(&mut [0; 512])?;
        let probed = output(command("blkid").args(["-p", "-o", "export"]).arg(device)).await?;
        let tags = String::from_utf8_lossy(&probed.stdout);
        let tag = |name: &str| tags.lines().find_map(|line| line.strip_prefix(name));
        let wanted = Some(self.fs_type).filter(|it| !it.is_empty());
        match (probed.status.code(), tag("TYPE="), tag("PTTYPE=")) {
            (Some(0), Some(found), _) => Ok(wanted.unwrap_or(found).to_owned()),
            (Some(0), None, Some(_)) => fail("has a partition table, and is not formatted"),
            // With 0, blkid has only described the device's own entry in a partition table.
            (Some(0 | 2), None, None) if self.is_read_only => {
                fail("has no file system, and is not formatted for a read-only volume")
            }
            (Some(0 | 2), None, None) => {
                let fs_type = wanted.unwrap_or("ext4");
                let mut mkfs = command(&format!("mkfs.{fs_type}"));
                if fs_type.starts_with("ext") {
                    mkfs.args(["-q", "-m0"]);
                }
                run(mkfs.arg(device)).await?;
                Ok(fs_type.to_owned())
            }
            _ => fail(&format!("could not be probed: blkid {}", probed.status)),
        }
    }
}

#[cfg(test)]
mod tests;

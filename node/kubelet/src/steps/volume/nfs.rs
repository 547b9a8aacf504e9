//! `nfs` volumes, inline and as PersistentVolumes. The host's `mount` mounts each in the directory of every pod that uses it.
//!
//! `fsGroup` is not applied, as in Kubernetes: other machines use the same files.

use std::net::Ipv6Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use k8s_openapi::api::core::v1::NFSVolumeSource;

use super::program;

const TIMEOUT: Duration = Duration::from_secs(40);
/// The program that `mount` needs for NFS.
const HELPER: &str = "/sbin/mount.nfs";

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("invalid NFS server {0:?}: it must be a host name or an IP address")]
    InvalidServer(String),
    #[error("failed to mount {0}: no response within {TIMEOUT:?}")]
    TimedOut(String),
    #[error("failed to mount {0}: the node has no {HELPER}; install nfs-common or nfs-utils ({1})")]
    NoHelper(String, io::Error),
    #[error("failed to mount {0}: {1}")]
    Mount(String, io::Error),
    #[error("failed to mount {0}: mount succeeded without mounting it")]
    NotMounted(String),
    #[error("failed to prepare the mount point: {0}")]
    MountPoint(#[from] io::Error),
}

pub(super) struct NfsVolume<'a> {
    /// The name of the inline volume or of the PersistentVolume.
    pub(super) name: &'a str,
    pub(super) source: &'a NFSVolumeSource,
    pub(super) mount_options: &'a [String],
    pub(super) is_read_only: bool,
}

impl NfsVolume<'_> {
    /// Mounts it in a pod's directory unless it is mounted, and returns the mount point.
    pub(super) async fn set_up(&self, pod: &Path) -> Result<PathBuf, Error> {
        let target = pod.join("volumes/kubernetes.io~nfs").join(self.name);
        // First, because it is the one call that does not wait for the server.
        if sys::fs::is_mount_point(&target)? {
            return Ok(target);
        }
        // `mount` passes the export on to its helper, which would take these for a flag or a mount option.
        let server = &self.source.server;
        if server.starts_with('-')
            || !server
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || "-._:%[]".contains(it))
        {
            return Err(Error::InvalidServer(server.clone()));
        }
        fs::create_dir_all(&target)?;
        let (export, mut mount) = (self.export(), program::command("mount"));
        mount
            .args(["-t", "nfs", "-o", &self.options(), &export])
            .arg(&target);
        match tokio::time::timeout(TIMEOUT, program::run_cancellable(&mut mount)).await {
            Err(_) => Err(Error::TimedOut(export)),
            Ok(Err(error)) if Path::new(HELPER).exists() => Err(Error::Mount(export, error)),
            Ok(Err(error)) => Err(Error::NoHelper(export, error)),
            Ok(Ok(())) if sys::fs::is_mount_point(&target)? => Ok(target),
            Ok(Ok(())) => Err(Error::NotMounted(export)),
        }
    }

    fn export(&self) -> String {
        let NFSVolumeSource { server, path, .. } = self.source;
        match server.parse::<Ipv6Addr>() {
            Ok(_) => format!("[{server}]:{path}"),
            Err(_) => format!("{server}:{path}"),
        }
    }

    /// The kubelet retries, and reports each failure, so `mount` neither retries nor goes on in the background.
    fn options(&self) -> String {
        let given = self.mount_options.iter().flat_map(|it| it.split(','));
        let is_read_only = self.is_read_only || self.source.read_only == Some(true);
        let all = ["retry=0"]
            .into_iter()
            .chain(given.filter(|it| *it != "bg"));
        Vec::from_iter(all.chain(is_read_only.then_some("ro"))).join(",")
    }
}

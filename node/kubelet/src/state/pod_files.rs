//! The disk usage of what a pod can write to in the kubelet's directories: emptyDirs, logs, termination messages and
//! `/etc/hosts`. Other volumes, whose mounts may hang, are never entered.

pub(crate) mod disk_usage;

use std::collections::BTreeMap;
use std::io;
use std::ops::Add;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;

use crate::base::blocking;
use crate::base::pod::PodExt;
use crate::host::pod_dir;
use crate::rules::sandbox;

/// Where a pod's directory has its emptyDirs.
pub(crate) const EMPTY_DIRS: &str = "volumes/kubernetes.io~empty-dir";

/// Disk usage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) bytes: i64,
    pub(crate) inodes: i64,
}

#[derive(Debug, Default)]
pub(crate) struct PodFiles {
    /// The emptyDirs on disk, by volume name.
    pub(crate) volumes: BTreeMap<String, Size>,
    /// By container name.
    pub(crate) logs: BTreeMap<String, Size>,
    rest: Size,
}

impl PodFiles {
    pub(crate) async fn measure(
        root_dir: &Path,
        logs_dir: &Path,
        pod: &Arc<Pod>,
        timeout: Duration,
    ) -> io::Result<Self> {
        let (logs, pod) = (sandbox::log_directory(logs_dir, pod), pod.clone());
        let directory = pod_dir::path(root_dir, pod.uid());
        let walk = move |directory: &Path| {
            let mut files = Self::default();
            for (name, _) in disk_volumes(&pod) {
                let path = directory.join(EMPTY_DIRS).join(name);
                files.volumes.insert(name.clone(), Size::of(&path)?);
            }
            for member in pod.members() {
                let name = &member.container.name;
                files.logs.insert(name.clone(), Size::of(&logs.join(name))?);
            }
            let hosts = rustix::fs::stat(directory.join("etc-hosts"));
            let hosts = hosts.map(|it| Size::new(beneath::allocated(&it), 1));
            files.rest = Size::of(&directory.join("containers"))? + hosts.unwrap_or_default();
            Ok(files)
        };
        blocking::read(directory, timeout, walk).await
    }

    pub(crate) fn total(&self) -> Size {
        let parts = self.volumes.values().chain(self.logs.values());
        parts.copied().fold(self.rest, Size::add)
    }
}

impl Size {
    pub(crate) fn new(bytes: u64, inodes: u64) -> Self {
        let [bytes, inodes] = [bytes, inodes].map(|it| it.try_into().unwrap_or(i64::MAX));
        Self { bytes, inodes }
    }

    /// Zero for a directory that does not exist, and the maximum for one that is too deep to measure.
    pub(crate) fn of(directory: &Path) -> io::Result<Self> {
        match beneath::usage(directory) {
            Ok(usage) => Ok(Self::new(usage.bytes, usage.inodes)),
            Err(beneath::Error::TooDeep(_)) => Ok(Self::new(u64::MAX, u64::MAX)),
            Err(error) => Err(error.into()),
        }
    }
}

impl Add for Size {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_add(other.bytes),
            inodes: self.inodes.saturating_add(other.inodes),
        }
    }
}

/// The name and `sizeLimit` of each emptyDir on disk.
pub(crate) fn disk_volumes(pod: &Pod) -> impl Iterator<Item = (&String, Option<&str>)> {
    pod.spec().volumes.iter().flatten().filter_map(|volume| {
        let source = volume.empty_dir.as_ref()?;
        let is_on_disk = source.medium.as_deref().is_none_or(str::is_empty);
        let limit = source.size_limit.as_ref().map(|limit| limit.0.as_str());
        is_on_disk.then_some((&volume.name, limit))
    })
}

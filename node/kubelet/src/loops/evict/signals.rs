//! Observation of the eviction signals.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use proto::cri;

use crate::base::blocking;
use crate::base::thresholds::Signal;
use crate::host::cgroup;
use crate::host::pressure::{self, Kind};
use crate::state::shared::Shared;

/// A file system or runtime that hangs must not keep memory from being observed.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The value of a signal.
#[derive(Clone, Copy, Debug)]
pub(super) struct Level {
    pub(super) available: i64,
    pub(super) capacity: i64,
}

/// The signals that could be observed.
pub(super) type Levels = BTreeMap<Signal, Level>;

#[derive(Debug, Default)]
pub(super) struct Observer {
    /// Where the runtime keeps images and writable layers.
    image_fs: Option<PathBuf>,
    is_image_fs_separate: bool,
}

impl Observer {
    pub(super) async fn observe(&mut self, shared: &Shared) -> Levels {
        if self.image_fs.is_none() {
            self.image_fs = image_fs(shared).await;
        }
        let mut levels = Levels::new();
        let mut add = |signal, (available, capacity): (i64, i64)| {
            // Some file systems do not count inodes.
            if capacity > 0 {
                levels.insert(
                    signal,
                    Level {
                        available: available.max(0),
                        capacity,
                    },
                );
            }
        };
        let mut devices = Vec::new();
        for (path, bytes, inodes) in [
            (
                Some(&shared.config.root_dir),
                Signal::NodeBytes,
                Signal::NodeInodes,
            ),
            (
                self.image_fs.as_ref(),
                Signal::ImageBytes,
                Signal::ImageInodes,
            ),
        ] {
            let Some(path) = path else { continue };
            let read = |path: &Path| Ok((path.metadata()?.dev(), pressure::file_system(path)?));
            match blocking::read(path.clone(), TIMEOUT, read).await {
                Ok((device, [space, files])) => {
                    devices.push(device);
                    add(bytes, space);
                    add(inodes, files);
                }
                Err(error) => shared
                    .failures
                    .warn("measure a file system", path.display(), error),
            }
        }
        if let [node, image] = devices[..] {
            self.is_image_fs_separate = node != image;
        }
        let within_limit = shared.config.tuning.capacity.available_memory();
        let available = pressure::available_memory().min(within_limit.unwrap_or(i64::MAX));
        add(Signal::Memory, (available, shared.machine.memory));
        add(Signal::Pids, pressure::pids());
        let limit = shared.limits.memory();
        if limit < shared.machine.memory
            && let Some(used) = cgroup::usage::of_all_pods(&shared.config)
        {
            add(Signal::AllocatableMemory, (limit - used, limit));
        }
        levels
    }

    /// Whether images and writable layers count towards a signal.
    pub(super) fn has_layers(&self, signal: Signal) -> bool {
        !self.is_image_fs_separate || matches!(signal, Signal::ImageBytes | Signal::ImageInodes)
    }

    /// Whether logs and volumes count towards a signal.
    pub(super) fn has_pod_files(&self, signal: Signal) -> bool {
        !self.is_image_fs_separate || !self.has_layers(signal)
    }
}

/// The node condition that a signal raises.
pub(super) fn condition(signal: Signal) -> Kind {
    match signal {
        Signal::Memory | Signal::AllocatableMemory => Kind::Memory,
        Signal::Pids => Kind::Processes,
        _ => Kind::Disk,
    }
}

async fn image_fs(shared: &Shared) -> Option<PathBuf> {
    let mut images = shared.cri.images();
    let request = images.image_fs_info(cri::ImageFsInfoRequest::default());
    let response = tokio::time::timeout(TIMEOUT, request).await.ok()?.ok()?;
    let first = response.into_inner().image_filesystems.into_iter().next()?;
    Some(first.fs_id?.mountpoint.into())
}

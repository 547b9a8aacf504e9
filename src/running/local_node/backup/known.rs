//! What a node remembers of the users' directories that it has backed up or restored. All functions block.
//!
//! A path alone does not show whether it has a volume's data: its disk may not be mounted, or a new machine may have stray
//! files there.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use serde::{Deserialize, Serialize};

/// A file for each PV.
pub(super) struct Known(PathBuf);

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Place {
    path: PathBuf,
    mount_point: PathBuf,
}

impl Place {
    fn of(path: &Path) -> std::io::Result<Self> {
        Ok(Self {
            path: fs::canonicalize(path)?,
            mount_point: sys::mount::containing(path)?.point,
        })
    }

    fn read(file: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(file).ok()?).ok()
    }
}

impl Known {
    pub(super) fn of(kubelet_root: &Path) -> Self {
        Self(kubelet_root.join("backed-up"))
    }

    /// Whether the files at `path` are those of this PV.
    pub(super) fn has(&self, volume: &str, path: &Path) -> bool {
        Place::read(&self.0.join(volume))
            .is_some_and(|it| Place::of(path).is_ok_and(|now| now == it))
    }

    /// Notes that they are. Fails if they used to be on a disk that is not mounted now.
    pub(super) fn note(&self, volume: &str, path: &Path) -> anyhow::Result<()> {
        let file = self.0.join(volume);
        let now = Place::of(path).with_context(|| format!("failed to open {}", path.display()))?;
        match Place::read(&file) {
            Some(before) if before == now => Ok(()),
            Some(before)
                if before.path == now.path && before.mount_point.starts_with(&now.mount_point) =>
            {
                bail!(
                    "no disk is mounted at {} any more: mount it, or run `rm {}` on the node if the files have left that disk",
                    before.mount_point.display(),
                    osutil::shell::path(&file)
                )
            }
            _ => {
                super::create_dir(&self.0)?;
                let written = osutil::fs::write_private(&file, &serde_json::to_vec(&now)?);
                written.with_context(|| format!("failed to write {}", file.display()))
            }
        }
    }

    /// Fails if a backup of `path` would leave out a file system that has no backup of its own.
    pub(super) fn check_mounts(&self, path: &Path) -> anyhow::Result<()> {
        let files = fs::read_dir(&self.0)?.flatten();
        let covered = Vec::from_iter(files.filter_map(|it| Some(Place::read(&it.path())?.path)));
        let below = sys::mount::points_below(&fs::canonicalize(path)?)?;
        match below.iter().find(|it| !covered.contains(it)) {
            Some(point) => bail!(
                "the backup would lack the file system that is mounted at {}: give that a PV and a claim of its own",
                point.display()
            ),
            None => Ok(()),
        }
    }
}

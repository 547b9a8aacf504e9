//! The local volumes in a data directory, as a purge sees them: which there are, and which it may delete.

use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

use serde::Deserialize;

use super::VOLUMES;
use super::lifecycle::{Lifecycle, State};

/// Holds the volumes that were deleted recently.
const TRASH: &str = ".trash";
/// The node agent's copy of a few fields of the PersistentVolume.
const DESCRIPTION: &str = "volume.json";

/// A volume's directory, or the trash.
pub(super) struct Volume {
    pub(super) name: String,
    pub(super) path: PathBuf,
    description: Description,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Description {
    reclaim_policy: Option<String>,
    claim: Option<String>,
}

/// Why a purge keeps a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Keep {
    Retained,
    UnknownPolicy,
    OtherServers,
    UnknownCluster,
    SeparateDisk,
    Preexisting,
}

/// Whether a data directory has a volume.
pub(super) fn exist(data_dir: &Path) -> bool {
    list(data_dir).is_ok_and(|found| !found.is_empty())
}

/// The volumes, sorted by name. Other entries of their directory, such as `lost+found`, are not Pintle's.
pub(super) fn list(data_dir: &Path) -> io::Result<Vec<Volume>> {
    let directory = data_dir.join(VOLUMES);
    if !directory.is_dir() {
        return Ok(Vec::new());
    }
    let read = |name: String| {
        let path = directory.join(&name);
        let bytes = fs::read(path.join(DESCRIPTION)).unwrap_or_default();
        let description: Description = serde_json::from_slice(&bytes).unwrap_or_default();
        let is_volume = name == TRASH
            || name.starts_with("pvc-")
            || description.reclaim_policy.is_some()
            || (path.join("disk.img").exists() && path.join("size").exists());
        is_volume.then_some(Volume {
            name,
            path,
            description,
        })
    };
    Ok(super::names(&directory)?
        .into_iter()
        .filter_map(read)
        .collect())
}

/// The volumes, each with the reason to keep it, if there is one.
pub(super) fn review(data_dir: &Path) -> io::Result<Vec<(Volume, Option<Keep>)>> {
    let preexisting = super::preexisting(data_dir)?;
    let of_cluster = match Lifecycle::read(data_dir) {
        Ok(it) if it.has_other_servers() => Some(Keep::OtherServers),
        Ok(it) if it.state() == State::Server && !it.has_lost_store() => None,
        _ => Some(Keep::UnknownCluster),
    };
    let is_elsewhere =
        |path: &Path| io::Result::Ok(path.is_symlink() || sys::fs::is_mount_point(path)?);
    let review = |volume: Volume| {
        let of_policy = match volume.description.reclaim_policy.as_deref() {
            _ if volume.is_trash() => None,
            Some("Delete") => None,
            Some("Retain") => Some(Keep::Retained),
            _ => Some(Keep::UnknownPolicy),
        };
        let is_apart = is_elsewhere(&data_dir.join(VOLUMES))? || is_elsewhere(&volume.path)?;
        let was_there = preexisting.contains(VOLUMES)
            || preexisting.contains(&format!("{VOLUMES}/{}", volume.name));
        let keep = of_policy
            .or(of_cluster)
            .or(is_apart.then_some(Keep::SeparateDisk))
            .or(was_there.then_some(Keep::Preexisting));
        Ok((volume, keep))
    };
    list(data_dir)?.into_iter().map(review).collect()
}

impl Volume {
    pub(super) fn is_trash(&self) -> bool {
        self.name == TRASH
    }
}

impl fmt::Display for Volume {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let claim = self.description.claim.as_deref();
        match claim.filter(|claim| !claim.is_empty()) {
            _ if self.is_trash() => f.write_str("the trash of deleted volumes"),
            Some(claim) => write!(f, "volume {} ({claim})", self.name),
            None => write!(f, "volume {}", self.name),
        }
    }
}

impl fmt::Display for Keep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Retained => "its reclaim policy is Retain, or no PV leads to it",
            Self::UnknownPolicy => "its reclaim policy is unknown",
            Self::OtherServers => "its cluster has a server on another machine",
            Self::UnknownCluster => "its cluster's store is not here",
            Self::SeparateDisk => "it is behind a mount point or a symbolic link",
            Self::Preexisting => "it or its directory is older than the cluster",
        })
    }
}

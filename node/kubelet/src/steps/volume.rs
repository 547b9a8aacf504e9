//! Volume setup: prepares the host directories that a pod's containers mount.
//!
//! ```text
//! <root>/pods/<uid>/volumes/kubernetes.io~configmap/<name>   files of the API ([payload], [writer])
//! <root>/pods/<uid>/volumes/kubernetes.io~empty-dir/<name>
//! <root>/pods/<uid>/volumes/kubernetes.io~csi/<name>/mount   mounted by a driver ([external])
//! <root>/pods/<uid>/volumes/kubernetes.io~local-volume/<pv>  a `local` PersistentVolume ([local])
//! <root>/pods/<uid>/volumes/kubernetes.io~nfs/<name>         an export of an NFS server ([nfs])
//! <root>/pods/<uid>/etc-hosts, containers/<name>/<random>    what [mounts] adds
//! ```
//!
//! The [manager] keeps the state of each volume. Those in the pod's directory are refreshed on every pod sync, and
//! [external] ones are set up once per mount.

mod default_paths;
mod error;
mod external;
mod host_path;
mod local;
pub(crate) mod manager;
mod metrics;
mod mount;
pub(crate) mod mounts;
mod nfs;
pub(crate) mod payload;
mod program;
mod sub_path;
pub(crate) mod writer;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{EmptyDirVolumeSource, Volume};
pub use local::is_mounted_by_a_pod;
pub use local::pods_with_mount;
#[cfg(test)]
pub(crate) use mount::tests::in_mount_namespace;

use crate::base::budget::Budget;
use crate::base::pod::PodExt;
use crate::base::resources;
use crate::host::fs_group;
pub(crate) use crate::host::pod_dir::{VolumeLocation, VolumeLocations, path as pod_folder};
pub use crate::state::pod_files::disk_usage::disk_usage;
use error::Error;
use payload::{Certificates, Payload, Sources};

/// The annotation of a PV on which no pod starts. It would take the empty directory for a new volume.
pub const AWAITS_RESTORE: &str = "pintle.io/awaits-restore";

/// A volume that failed to mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Unmounted {
    /// The name of the volume.
    pub(crate) volume: String,
    /// The message for the event.
    pub(crate) message: String,
}

fn unmounted(volume: &str, cause: &Error) -> Unmounted {
    Unmounted {
        volume: volume.to_owned(),
        message: format!("MountVolume.SetUp failed for volume {volume:?} : {cause}"),
    }
}

fn set_up_volume(
    pod_dir: &Path,
    volume: &Volume,
    sources: &Sources<'_>,
    certificates: Certificates<'_>,
    budget: &mut Budget,
    now: Timestamp,
) -> Result<VolumeLocation, Error> {
    let context = sources.pod.spec().security_context.as_ref();
    let group = context.and_then(|context| context.fs_group);
    let group = group.and_then(|group| u32::try_from(group).ok());
    if let Some(source) = &volume.host_path {
        host_path::check(source)?;
        return Ok(VolumeLocation::Path(source.path.clone().into()));
    }
    if let Some(source) = &volume.image {
        return Ok(VolumeLocation::Image(
            source.reference.clone().unwrap_or_default(),
        ));
    }
    let kind = kind(volume).ok_or(Error::UnsupportedVolume)?;
    let path = pod_dir.join("volumes").join(kind).join(&volume.name);
    let is_new = !path.exists();
    fs::create_dir_all(&path)?;
    if let Some(source) = &volume.empty_dir {
        // After a reboot only the mount point of a tmpfs volume is left.
        let has_medium = source.medium.as_ref().is_some_and(|it| !it.is_empty());
        let is_new = is_new || (has_medium && !sys::fs::is_mount_point(&path)?);
        empty_dir(&path, source, sources, is_new)?;
        if let Some(group) = group.filter(|_| is_new) {
            fs_group::give(&path, group)?;
        }
        return Ok(VolumeLocation::Path(path));
    }
    let mut files: Payload = payload::payload(volume, sources, budget)?.unwrap_or_default();
    files.extend(certificates.files(volume, sources, budget)?);
    let mut mode = ON_DISK;
    if kind != CONFIG_MAP {
        mode = IN_MEMORY;
        // Secrets stay in a tmpfs.
        mount::memory(&path, None)?;
    }
    fs_group::set_directory(&path, mode, group)?;
    writer::write(&path, &files, group, now)?;
    Ok(VolumeLocation::Path(path))
}

/// The directory of a volume whose files have been written before.
fn written(pod_dir: &Path, volume: &Volume) -> Option<VolumeLocation> {
    let path = pod_dir
        .join("volumes")
        .join(kind(volume)?)
        .join(&volume.name);
    (volume.empty_dir.is_none() && writer::is_written(&path)).then_some(VolumeLocation::Path(path))
}

/// The default modes of a volume's directory.
const ON_DISK: u32 = 0o777;
const IN_MEMORY: u32 = 0o1777;

const CONFIG_MAP: &str = "kubernetes.io~configmap";

fn kind(volume: &Volume) -> Option<&'static str> {
    Some(match volume {
        Volume {
            config_map: Some(_),
            ..
        } => CONFIG_MAP,
        Volume {
            secret: Some(_), ..
        } => "kubernetes.io~secret",
        Volume {
            projected: Some(_), ..
        } => "kubernetes.io~projected",
        Volume {
            downward_api: Some(_),
            ..
        } => "kubernetes.io~downward-api",
        Volume {
            empty_dir: Some(_), ..
        } => "kubernetes.io~empty-dir",
        _ => return None,
    })
}

fn empty_dir(
    path: &Path,
    source: &EmptyDirVolumeSource,
    sources: &Sources<'_>,
    is_new: bool,
) -> Result<(), Error> {
    match source.medium.as_deref().unwrap_or_default() {
        "" => {}
        "Memory" => {
            let list = source
                .size_limit
                .clone()
                .map(|size| ("memory".to_owned(), size));
            let own = resources::whole(Some(&list.into_iter().collect()), "memory");
            let pod = resources::limits(sources.pod).get("memory").copied();
            let node = resources::whole(Some(sources.allocatable), "memory");
            let size = [own, pod, node].into_iter().flatten().min();
            mount::memory(path, size)?;
        }
        medium if medium.starts_with("HugePages") => {
            let page_size = resources::huge_page_size(sources.pod, medium)?;
            mount::huge_pages(path, page_size)?;
        }
        other => return Err(Error::Invalid(format!("unsupported medium {other:?}"))),
    }
    if is_new {
        let mode = source.mode.and_then(|mode| u32::try_from(mode).ok());
        let default = match source.medium.as_deref() {
            Some("Memory") => IN_MEMORY,
            _ => ON_DISK,
        };
        let mode = fs::Permissions::from_mode(mode.unwrap_or(default));
        fs::set_permissions(path, mode)?;
    }
    Ok(())
}

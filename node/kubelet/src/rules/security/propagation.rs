//! Mount propagation on hosts whose mounts are private, as they are without systemd.
//!
//! Propagation needs a source on a shared mount. The kubelet makes its own emptyDirs shared, and leaves the host's
//! mounts as they are.

use std::io;
use std::path::Path;

use k8s_openapi::api::core::v1::Pod;
use rustix::mount::MountPropagationFlags;

use crate::base::pod::{Member, PodExt as _};
use crate::host::pod_dir::{VolumeLocation, VolumeLocations};

#[derive(Debug, thiserror::Error)]
#[error("failed to make volume {volume:?} a shared mount: {source}")]
pub(crate) struct Error {
    volume: String,
    source: io::Error,
}

/// Prepares the volumes that a container mounts with propagation. Returns a warning for each `HostToContainer` mount
/// that will receive nothing; the runtime refuses such a `Bidirectional` mount itself.
pub(crate) fn prepare(
    pod: &Pod,
    member: &Member<'_>,
    locations: &VolumeLocations,
) -> Result<Vec<String>, Error> {
    let mut warnings = Vec::new();
    for mount in member.container.volume_mounts.iter().flatten() {
        let (name, mode) = (&mount.name, mount.mount_propagation.as_deref());
        if matches!(mode, Some("HostToContainer" | "Bidirectional"))
            && let Some(VolumeLocation::Path(path)) = locations.get(name)
            && let Ok(source) = sys::mount::containing(path)
            && !source.is_shared
        {
            let mut volumes = pod.spec().volumes.iter().flatten();
            if volumes.any(|volume| volume.name == *name && volume.empty_dir.is_some()) {
                share(path).map_err(|source| Error {
                    volume: name.clone(),
                    source,
                })?;
            } else if mode == Some("HostToContainer") && !source.is_slave {
                warnings.push(format!(
                    "mountPropagation of volume {name:?} has no effect: run `mount --make-rshared {}` on the node",
                    osutil::shell::path(&source.point)
                ));
            }
        }
    }
    Ok(warnings)
}

fn share(path: &Path) -> io::Result<()> {
    if !sys::fs::is_mount_point(path)? {
        rustix::mount::mount_bind(path, path)?;
    }
    Ok(rustix::mount::mount_change(
        path,
        MountPropagationFlags::SHARED,
    )?)
}

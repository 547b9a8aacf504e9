//! The parts of a container's mounts that depend on the host's files. These calls can block on a file system that hangs.

use std::io;
use std::path::Path;

use proto::cri::ContainerConfig;
use rustix::fs::Access;

use super::Error;
use crate::plan::mounts::normalize;
use crate::spec::{Mount, Propagation, Source};

/// The mounts that a container gets from its pod, each as a directory and a name.
const OF_POD: [(&str, &str); 4] = [
    ("/dev", "shm"),
    ("/etc", "hostname"),
    ("/etc", "hosts"),
    ("/etc", "resolv.conf"),
];

/// Creates each missing host path as a directory, as other runtimes do.
pub(super) fn create(mounts: &[proto::cri::Mount]) -> Result<(), Error> {
    for mount in mounts {
        let path = Path::new(&mount.host_path);
        if !mount.host_path.is_empty() && !path.exists() {
            crate::mode::create_directories(path).map_err(|error| {
                let cause = match std::fs::read_link(path) {
                    Ok(target) => format!("it is a dangling symlink to {target:?}"),
                    Err(_) => crate::text::os(&error),
                };
                Error::failed(format!("failed to mkdir {path:?}: {cause}"))
            })?;
        }
    }
    Ok(())
}

/// Whether the XFS quota of a local volume may limit a writable mount.
pub(super) fn may_have_quota(mounts: &[proto::cri::Mount]) -> io::Result<bool> {
    for mount in mounts.iter().filter(|it| !it.readonly) {
        match sys::xfs::may_have_volume_quota(Path::new(&mount.host_path)) {
            Ok(true) => return Ok(true),
            // A rootless node may mount what it cannot read, and sets no quotas.
            Err(error) if error.kind() != io::ErrorKind::PermissionDenied => return Err(error),
            _ => {}
        }
    }
    Ok(false)
}

/// Removes those of the pod's own mounts that a volume on `/etc` or `/dev` cannot take.
pub(super) fn omit_unmountable(mounts: &mut Vec<Mount>, config: &ContainerConfig) {
    for (directory, name) in OF_POD {
        let target = Path::new(directory).join(name);
        let is_requested = config
            .mounts
            .iter()
            .any(|it| normalize(&it.container_path) == target);
        let volume = mounts
            .iter()
            .rfind(|it| normalize(&it.target) == Path::new(directory));
        if !is_requested && volume.is_some_and(|volume| !can_mount_in(volume, name)) {
            mounts.retain(|mount| Path::new(&mount.target) != target);
        }
    }
}

fn can_mount_in(volume: &Mount, name: &str) -> bool {
    match &volume.source {
        // The mount would cover the host's own file too.
        Source::Host {
            propagation: Propagation::Bidirectional,
            ..
        } => false,
        Source::Host { path, .. } => {
            let is_writable =
                !volume.read_only && rustix::fs::access(path, Access::WRITE_OK).is_ok();
            // A symlink may lead into a volume that is read-only, or shared with the host.
            let found = path.join(name).symlink_metadata();
            found.map_or(is_writable, |it| !it.is_symlink())
        }
        Source::Image { .. } => false,
        Source::New { .. } | Source::Groups => true,
    }
}

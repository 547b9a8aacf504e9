//! Fallback device confinement (nodev mounts, no `CAP_MKNOD`) for hosts that cannot filter devices by cgroup.

use std::path::PathBuf;

use super::capabilities;
use crate::spec::{Mount, Propagation, Source, Spec};

/// Makes the container's own nodes in `/dev` the only usable ones: its root and volumes are mounted
/// `nodev`, and it loses `CAP_MKNOD`.
///
/// In a user namespace `mknod` is not permitted, so the host's nodes are bind-mounted. They belong to
/// a user outside the namespace, and the container cannot change them.
pub(crate) fn confine_without_filter(spec: &mut Spec, in_user_namespace: bool) {
    spec.devices_anywhere = false;
    for mount in &mut spec.mounts {
        if let Source::Host { devices, .. } = &mut mount.source {
            *devices = false;
        }
    }
    let mknod = capabilities::bit("MKNOD").unwrap_or_default();
    spec.process.capabilities.granted &= !mknod;
    spec.process.capabilities.ambient &= !mknod;
    if in_user_namespace {
        spec.mounts
            .extend(spec.devices.drain(..).map(|device| Mount {
                source: Source::Host {
                    path: PathBuf::from(&device.path),
                    propagation: Propagation::Private,
                    recursive_read_only: false,
                    devices: true,
                },
                target: device.path,
                read_only: false,
                id_mapped: false,
            }));
    }
}

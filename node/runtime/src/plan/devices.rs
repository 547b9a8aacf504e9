//! Fallback device confinement (nodev mounts, no `CAP_MKNOD`) for hosts that cannot filter devices by cgroup.

use std::path::PathBuf;

use super::capabilities;
use crate::spec::{Mount, Propagation, Restrictions, Source, Spec};

/// Makes the container's own nodes in `/dev` the only usable ones: its root and volumes are mounted
/// `nodev`, and it loses `CAP_MKNOD`.
pub(crate) fn confine_without_filter(spec: &mut Spec) {
    spec.devices_anywhere = false;
    for mount in &mut spec.mounts {
        if let Source::Host { devices, .. } = &mut mount.source {
            *devices = false;
        }
    }
    let mknod = capabilities::bit("MKNOD").unwrap_or_default();
    spec.process.capabilities.granted &= !mknod;
    spec.process.capabilities.ambient &= !mknod;
}

/// Bind-mounts the host's nodes, for a user namespace, where `mknod` is not permitted. They belong to a user outside
/// the namespace, and the container cannot change them.
pub(crate) fn bind_from_host(spec: &mut Spec) {
    // The host's would not lead to the container's own terminals.
    let devices = spec.devices.drain(..).filter(|it| it.path != "/dev/ptmx");
    spec.mounts.extend(devices.map(|device| Mount {
        source: Source::Host {
            path: PathBuf::from(&device.path),
            propagation: Propagation::Private,
            recursive_read_only: false,
            devices: true,
        },
        target: device.path,
        read_only: false,
        id_mapped: false,
        restrictions: Restrictions::default(),
    }));
}

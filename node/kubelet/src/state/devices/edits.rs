//! Applies the plugins' `Allocate` responses to a container. In a conflict the pod's spec and the kubelet's own settings
//! win, then the earlier response.

use std::collections::HashSet;

use pluginapi::device::ContainerAllocateResponse;
use proto::cri;

use crate::rules::env::Variables;

/// The responses for one container.
pub(crate) struct Edits(pub(super) Vec<ContainerAllocateResponse>);

impl Edits {
    /// Adds the environment variables, which the container's command may refer to.
    pub(crate) fn add_variables(&self, variables: &mut Variables) {
        for (name, value) in self.0.iter().flat_map(|it| &it.envs) {
            let entry = variables.entry(name.clone());
            entry.or_insert_with(|| value.clone().into_bytes());
        }
    }

    /// Adds the mounts, device nodes, CDI devices and annotations.
    pub(crate) fn apply(self, config: &mut cri::ContainerConfig) {
        let mounts = config.mounts.iter().map(|it| it.container_path.clone());
        let mut mounted: HashSet<String> = mounts.collect();
        let (mut nodes, mut cdi_names) = (HashSet::new(), HashSet::new());
        for response in self.0 {
            for mount in response.mounts {
                if mounted.insert(mount.container_path.clone()) {
                    config.mounts.push(cri::Mount {
                        container_path: mount.container_path,
                        host_path: mount.host_path,
                        readonly: mount.read_only,
                        ..cri::Mount::default()
                    });
                }
            }
            for device in response.devices {
                if nodes.insert(device.container_path.clone()) {
                    config.devices.push(cri::Device {
                        container_path: device.container_path,
                        host_path: device.host_path,
                        permissions: device.permissions,
                    });
                }
            }
            for pluginapi::device::CdiDevice { name } in response.cdi_devices {
                if cdi_names.insert(name.clone()) {
                    config.cdi_devices.push(cri::CdiDevice { name });
                }
            }
            for (key, value) in response.annotations {
                config.annotations.entry(key).or_insert(value);
            }
        }
    }
}

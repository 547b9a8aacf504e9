//! The device manager: advertises the devices of device plugins as extended resources, and assigns them to containers.
//!
//! ```text
//! plugin ─ Register ─▶ registration ─▶ plugin: ListAndWatch ─▶ inventory ─▶ node status
//! pod worker ─▶ allocate: GetPreferredAllocation, Allocate ─▶ inventory ─▶ checkpoint
//!            ─▶ prepare: PreStartContainer ─▶ edits of the container's config
//! ```
//!
//! Invariants: a device belongs to at most one pod, until that pod's containers have stopped. An allocation is on disk
//! before a container uses it. Plugins are called by pod workers, with a timeout, so a broken one delays only the pods
//! that request its resource.
//!
//! Source of the rules and messages: Kubernetes, `pkg/kubelet/cm/devicemanager`.

mod allocate;
mod checkpoint;
mod edits;
mod error;
mod inventory;
mod plugin;
mod registration;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Node, PodStatus};
use parking_lot::Mutex;
use pluginapi::pod_resources::ContainerDevices;
use tokio::sync::watch;

use crate::base::resources::List;
pub(crate) use edits::Edits;
pub(crate) use error::Error;
use inventory::Inventory;
pub(crate) use registration::serve;

/// The device plugins of this node, their devices, and the pods that have them.
pub(crate) struct DeviceManager {
    checkpoint: PathBuf,
    boot_id: String,
    inventory: Mutex<Inventory>,
    /// Signalled when a plugin or a device list changes, and when devices are released.
    changed: watch::Sender<()>,
}

impl DeviceManager {
    /// Restores the allocations from the checkpoint in the kubelet's root directory.
    pub(crate) fn load(root_dir: &Path, boot_id: &str) -> Arc<Self> {
        let checkpoint = root_dir.join(checkpoint::FILE);
        Arc::new(Self {
            inventory: Mutex::new(checkpoint::read(&checkpoint, boot_id)),
            checkpoint,
            boot_id: boot_id.to_owned(),
            changed: watch::Sender::new(()),
        })
    }

    /// Notifies of changes that may affect [`Self::add_resources`].
    pub(crate) fn subscribe(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Adds the device counts to the node's capacity and allocatable resources.
    pub(crate) fn add_resources(&self, capacity: &mut List, allocatable: &mut List) {
        for (name, resource) in &self.inventory.lock().resources {
            let (all, healthy) = resource.counts();
            capacity.insert(name.clone(), all);
            allocatable.insert(name.clone(), healthy);
        }
    }

    /// The node without the resources of device plugins, of which the inventory has newer counts.
    pub(crate) fn without_devices(&self, mut node: Arc<Node>) -> Arc<Node> {
        for name in self.inventory.lock().resources.keys() {
            let status = Arc::make_mut(&mut node).status.get_or_insert_default();
            for list in [&mut status.capacity, &mut status.allocatable] {
                list.get_or_insert_default().remove(name);
            }
        }
        node
    }

    /// Adds the health of a pod's devices to its container statuses.
    pub(crate) fn add_health(&self, uid: &str, status: &mut PodStatus) {
        let inventory = self.inventory.lock();
        let lists = [
            &mut status.init_container_statuses,
            &mut status.container_statuses,
        ];
        for container in lists.into_iter().flatten().flatten() {
            container.allocated_resources_status = inventory.health(uid, &container.name);
        }
    }

    /// The healthy devices, whether or not a pod has them.
    pub(crate) fn allocatable(&self) -> Vec<ContainerDevices> {
        let mut devices = Vec::new();
        for (name, resource) in &self.inventory.lock().resources {
            devices.extend(resource.healthy().map(|id| listed(name, id)));
        }
        devices
    }

    /// The devices that are allocated to a container.
    pub(crate) fn of_container(&self, uid: &str, container: &str) -> Vec<ContainerDevices> {
        let mut devices = Vec::new();
        for allocation in self.inventory.lock().allocations(uid) {
            if allocation.container == container {
                devices.extend(
                    allocation
                        .ids
                        .iter()
                        .map(|id| listed(&allocation.resource, id)),
                );
            }
        }
        devices
    }

    /// Records that a pod was deleted, so that other pods wait for its devices instead of being rejected.
    pub(crate) fn expect_release(&self, uid: &str) {
        if let Some(holder) = self.inventory.lock().pods.get_mut(uid) {
            holder.worker = None;
        }
    }

    /// Frees the devices of the pods that `selects`. Their containers must have stopped.
    pub(crate) fn release(&self, selects: impl Fn(&str) -> bool) {
        // `selects` may take other locks.
        let mut uids: Vec<String> = self.inventory.lock().pods.keys().cloned().collect();
        uids.retain(|uid| selects(uid));
        if uids.is_empty() {
            return;
        }
        let mut inventory = self.inventory.lock();
        inventory.pods.retain(|uid, _| !uids.contains(uid));
        self.save_or_warn(&inventory);
        self.changed.send_replace(());
    }

    fn save(&self, inventory: &Inventory) -> Result<(), Error> {
        checkpoint::write(&self.checkpoint, &self.boot_id, inventory)
            .map_err(|error| Error::Checkpoint(self.checkpoint.clone(), error))
    }

    fn save_or_warn(&self, inventory: &Inventory) {
        if let Err(error) = self.save(inventory) {
            tracing::warn!(
                error = error.to_string(),
                "failed to checkpoint device allocations"
            );
        }
    }
}

/// A device as an entry of the PodResources API.
fn listed(resource: &str, id: &str) -> ContainerDevices {
    ContainerDevices {
        resource_name: resource.to_owned(),
        device_ids: vec![id.to_owned()],
    }
}

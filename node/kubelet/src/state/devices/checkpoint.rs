//! The device checkpoint: the resources of device plugins and the allocations, as a JSON file.
//!
//! Allocations are valid for one boot. After a reboot no container has a device, and the paths in a plugin's responses
//! may be stale, so devices are allocated again. The file is outside the directory that plugins can write to.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::inventory::{Allocation, Holder, Inventory, Resource};

/// The file name in the kubelet's root directory.
pub(super) const FILE: &str = "device-allocations.json";

#[derive(Default, Serialize, Deserialize)]
struct Checkpoint {
    boot_id: String,
    /// The capacity of each resource.
    resources: BTreeMap<String, usize>,
    /// By pod UID.
    pods: BTreeMap<String, Vec<Allocation>>,
}

/// Reads the checkpoint. A damaged one is skipped, so that the node still runs pods.
pub(super) fn read(path: &Path, boot_id: &str) -> Inventory {
    let parsed = std::fs::read(path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    let mut checkpoint: Checkpoint = parsed.unwrap_or_else(|error| {
        if error.kind() != io::ErrorKind::NotFound {
            tracing::warn!(path = %path.display(), %error, "failed to read device allocations: recreate the pods that have devices");
        }
        Checkpoint::default()
    });
    if checkpoint.boot_id != boot_id {
        checkpoint.pods.clear();
    }
    let holder = |allocations| Holder {
        allocations,
        worker: None,
    };
    Inventory {
        resources: (checkpoint.resources.into_iter())
            .map(|(name, capacity)| (name, Resource::new(capacity)))
            .collect(),
        pods: (checkpoint.pods.into_iter())
            .map(|(uid, allocations)| (uid, holder(allocations)))
            .collect(),
    }
}

pub(super) fn write(path: &Path, boot_id: &str, inventory: &Inventory) -> io::Result<()> {
    let checkpoint = Checkpoint {
        boot_id: boot_id.to_owned(),
        resources: (inventory.resources.iter())
            .map(|(name, resource)| (name.clone(), resource.capacity))
            .collect(),
        pods: (inventory.pods.iter())
            .map(|(uid, holder)| (uid.clone(), holder.allocations.clone()))
            .collect(),
    };
    osutil::fs::write_private(path, &serde_json::to_vec(&checkpoint)?)
}

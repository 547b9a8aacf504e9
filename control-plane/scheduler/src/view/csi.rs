//! The scheduler's views of CSI objects.

use std::collections::HashMap;

use api::selector::LabelSelector;
use k8s_openapi::api::core::v1::PersistentVolume;
use k8s_openapi::api::storage::v1::{CSIDriver, CSINode, CSIStorageCapacity};

use super::{Labels, selector, selects};

/// A CSI volume. Several PVs can name the same one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Handle {
    pub(crate) driver: String,
    pub(crate) id: String,
}

impl Handle {
    pub(crate) fn of(volume: &PersistentVolume) -> Option<Self> {
        let source = volume.spec.as_ref()?.csi.as_ref()?;
        Some(Self {
            driver: source.driver.clone(),
            id: source.volume_handle.clone(),
        })
    }
}

/// A CSINode: the drivers on a node, each with the number of volumes that it can attach, if that is limited.
pub(crate) type Limits = HashMap<String, Option<usize>>;

pub(crate) fn limits(node: CSINode) -> Limits {
    let limits = node.spec.drivers.into_iter().map(|driver| {
        let count = driver.allocatable.and_then(|it| it.count);
        (
            driver.name,
            count.map(|it| usize::try_from(it).unwrap_or(0)),
        )
    });
    limits.collect()
}

/// A CSIDriver.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Driver {
    /// `storageCapacity`.
    pub(crate) reports_capacity: bool,
    /// `preventPodSchedulingIfMissing`.
    pub(crate) must_be_installed: bool,
}

impl From<CSIDriver> for Driver {
    fn from(driver: CSIDriver) -> Self {
        Self {
            reports_capacity: driver.spec.storage_capacity == Some(true),
            must_be_installed: driver.spec.prevent_pod_scheduling_if_missing == Some(true),
        }
    }
}

/// A CSIStorageCapacity.
#[derive(Clone, Debug)]
pub(crate) struct Capacity {
    class: String,
    nodes: LabelSelector,
    /// The size of the largest volume that can be provisioned, in bytes.
    largest: Option<i64>,
}

impl From<CSIStorageCapacity> for Capacity {
    fn from(capacity: CSIStorageCapacity) -> Self {
        let largest = capacity.maximum_volume_size.or(capacity.capacity);
        let largest = largest.and_then(|it| api::quantity::Quantity::parse(&it.0).ok());
        Self {
            class: capacity.storage_class_name,
            nodes: selector(capacity.node_topology.as_ref()),
            largest: largest.map(|it| it.value()),
        }
    }
}

impl Capacity {
    /// Whether a volume of this class and size can be provisioned for a node with these labels.
    pub(crate) fn fits(&self, class: &str, size: i64, node: &Labels) -> bool {
        self.class == class && self.largest >= Some(size) && selects(&self.nodes, node)
    }
}

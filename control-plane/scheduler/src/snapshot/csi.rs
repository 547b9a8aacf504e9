//! The scheduler's cache of what CSI drivers have published.

use std::collections::HashMap;

use crate::view::Labels;
use crate::view::csi::{Capacity, Driver, Handle, Limits};
use crate::view::storage::Class;

#[derive(Debug, Default)]
pub(crate) struct Csi {
    /// By the name of the PV.
    pub(crate) handles: HashMap<String, Handle>,
    /// By the name of the node.
    pub(crate) limits: HashMap<String, Limits>,
    pub(crate) drivers: HashMap<String, Driver>,
    /// By namespace and name.
    pub(crate) capacities: HashMap<(String, String), Capacity>,
}

impl Csi {
    /// A driver's settings; the defaults if it has no CSIDriver.
    pub(crate) fn driver(&self, name: &str) -> Driver {
        self.drivers.get(name).copied().unwrap_or_default()
    }

    /// Whether the driver reports enough capacity for a new volume on a node with these labels.
    pub(crate) fn has_capacity(&self, class: &Class, size: i64, node: &Labels) -> bool {
        !self.driver(&class.provisioner).reports_capacity
            || (self.capacities.values()).any(|it| it.fits(&class.name, size, node))
    }
}

//! The scheduler cache: a snapshot of all nodes with their pods' summed requests, updated incrementally.
//!
//! Invariants: the sums of a [`NodeInfo`] are those of its pods; a pod is on at most one node; pods whose node is unknown
//! are set aside until it appears, and count for nothing. Derived data (node order, label values) is built on first
//! use, and invalidated or updated when nodes change.

mod csi;
mod families;
mod images;
mod label_index;
mod node_info;
mod nominated;
mod storage;
#[cfg(test)]
mod tests;
mod topology;
mod workloads;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, OnceLock};

use crate::dra::Devices;
use crate::view::budget::Budget;
use crate::view::{Node, Pod};

pub(crate) use crate::view::namespaces::Namespaces;
pub(crate) use csi::Csi;
pub(crate) use families::Families;
pub use images::Images;
pub use node_info::NodeInfo;
pub(crate) use nominated::Nominated;
pub(crate) use storage::Storage;
pub(crate) use topology::Column;
use topology::Columns;
pub(crate) use workloads::Owner;
pub use workloads::Workloads;

/// The scheduler's cache of nodes, pods and related objects.
#[derive(Debug, Default)]
pub struct Snapshot {
    /// By slot. The slot of a deleted node is reused.
    hosts: Vec<Option<NodeInfo>>,
    slots: HashMap<String, usize>,
    /// All assigned pods, by UID.
    pods: HashMap<Arc<str>, Arc<Pod>>,
    /// The assigned pods whose node is unknown, by node name.
    without_node: HashMap<String, Vec<Arc<Pod>>>,
    order: OnceLock<Vec<usize>>,
    columns: Columns,
    /// Assigned pods, counted by family.
    pub families: Families,
    /// The images on nodes.
    pub images: Images,
    /// The labels of all namespaces.
    pub namespaces: Namespaces,
    /// PVs, PVCs and StorageClasses.
    pub storage: Storage,
    /// The selectors of Services and workload controllers.
    pub workloads: Workloads,
    /// PodDisruptionBudgets, by namespace and name.
    pub budgets: BTreeMap<(String, String), Budget>,
    /// Pods with a nominated node.
    pub nominated: Nominated,
    /// The objects of dynamic resource allocation.
    pub(crate) devices: Devices,
}

impl Snapshot {
    /// How many nodes there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Whether there are no nodes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// A node by its name.
    #[must_use]
    pub fn host(&self, name: &str) -> Option<&NodeInfo> {
        self.at(*self.slots.get(name)?)
    }

    /// The node that a pod is nominated for.
    #[must_use]
    pub(crate) fn nominated_node(&self, pod: &Pod) -> Option<&NodeInfo> {
        self.host(match self.nominated.node(&pod.uid) {
            "" => &pod.nominated,
            known => known,
        })
    }

    /// The node of a slot.
    #[must_use]
    pub fn at(&self, slot: usize) -> Option<&NodeInfo> {
        self.hosts.get(slot)?.as_ref()
    }

    /// Iterates over all nodes, in slot order.
    pub fn hosts(&self) -> impl Iterator<Item = &NodeInfo> {
        self.hosts.iter().flatten()
    }

    /// All node slots in the order of evaluation: round-robin across zones.
    pub(crate) fn node_order(&self) -> &[usize] {
        self.order.get_or_init(|| {
            let mut zones: Vec<Vec<usize>> = Vec::new();
            let mut known = HashMap::new();
            for host in self.hosts() {
                let zone = *known.entry(host.node.zone()).or_insert_with(|| {
                    zones.push(Vec::new());
                    zones.len() - 1
                });
                zones[zone].push(host.slot);
            }
            let longest = zones.iter().map(Vec::len).max().unwrap_or(0);
            let round = |at| zones.iter().filter_map(move |zone| zone.get(at).copied());
            (0..longest).flat_map(round).collect()
        })
    }

    /// The values that a label has on nodes.
    #[must_use]
    pub(crate) fn column(&self, label: &str) -> Arc<Column> {
        self.columns.get(label, self.hosts.len(), || self.hosts())
    }

    /// Adds or updates a node.
    pub fn set_node(&mut self, node: Arc<Node>) {
        let Some(&slot) = self.slots.get(&node.name) else {
            return self.add_node(node);
        };
        let Some(host) = self.hosts[slot].as_mut() else {
            return;
        };
        let old = std::mem::replace(&mut host.node, node.clone());
        if old.images != node.images {
            self.images.remove(slot, &old);
            self.images.add(slot, &node);
        }
        if old.labels != node.labels {
            self.columns.set(slot, Some(&node.labels));
        }
        if old.zone() != node.zone() {
            self.order.take();
        }
    }

    fn add_node(&mut self, node: Arc<Node>) {
        let free = self.hosts.iter().position(Option::is_none);
        let slot = free.unwrap_or_else(|| {
            self.hosts.push(None);
            self.hosts.len() - 1
        });
        self.images.add(slot, &node);
        self.columns.set(slot, Some(&node.labels));
        self.order.take();
        self.slots.insert(node.name.clone(), slot);
        let without_node = self.without_node.remove(&node.name).unwrap_or_default();
        self.hosts[slot] = Some(NodeInfo::new(slot, node));
        for pod in without_node {
            self.put(&pod);
        }
    }

    /// Removes a node. Its pods stay until their own deletion is observed.
    pub(crate) fn remove_node(&mut self, name: &str) {
        let Some(slot) = self.slots.remove(name) else {
            return;
        };
        self.order.take();
        self.columns.set(slot, None);
        let Some(host) = self.hosts[slot].take() else {
            return;
        };
        self.images.remove(slot, &host.node);
        for pod in &host.pods {
            self.families.remove(&pod.family, slot);
        }
        if !host.pods.is_empty() {
            self.without_node.insert(name.to_owned(), host.pods);
        }
    }

    /// Adds or updates an assigned pod.
    pub fn set_pod(&mut self, pod: Arc<Pod>) {
        self.remove_pod(&pod.uid);
        self.storage.uses(&pod, true);
        self.put(&pod);
        self.pods.insert(pod.uid.clone(), pod);
    }

    /// Removes an assigned pod and returns it.
    pub(crate) fn remove_pod(&mut self, uid: &str) -> Option<Arc<Pod>> {
        let pod = self.pods.remove(uid)?;
        self.storage.uses(&pod, false);
        let host = self
            .slots
            .get(&pod.node)
            .and_then(|slot| self.hosts[*slot].as_mut());
        if let Some(host) = host {
            host.remove(uid);
            self.families.remove(&pod.family, host.slot);
        } else if let Some(without_node) = self.without_node.get_mut(&pod.node) {
            without_node.retain(|known| *known.uid != *uid);
            if without_node.is_empty() {
                self.without_node.remove(&pod.node);
            }
        }
        Some(pod)
    }

    /// A pod that has a node.
    #[must_use]
    pub fn pod(&self, uid: &str) -> Option<&Arc<Pod>> {
        self.pods.get(uid)
    }

    fn put(&mut self, pod: &Arc<Pod>) {
        let host = self
            .slots
            .get(&pod.node)
            .and_then(|slot| self.hosts[*slot].as_mut());
        match host {
            Some(host) => {
                host.add(pod.clone());
                self.families.add(&pod.family, host.slot);
            }
            None => self
                .without_node
                .entry(pod.node.clone())
                .or_default()
                .push(pod.clone()),
        }
    }
}

//! Cluster events: changes that may make an unschedulable pod schedulable, and so requeue it.

use crate::view::storage::Claim;
use crate::view::{Node, Pod};

/// A change in the cluster, passed to the plugins' queueing hints.
#[derive(Clone, Copy, Debug)]
pub enum ClusterEvent<'a> {
    /// A node was added.
    NodeAdded(&'a Node),
    /// A node was updated: old, new.
    NodeChanged(&'a Node, &'a Node),
    /// A node was deleted.
    NodeGone(&'a Node),
    /// A pod was assigned to a node.
    PodPlaced(&'a Pod),
    /// An assigned pod was updated: old, new.
    PodChanged(&'a Pod, &'a Pod),
    /// A pod left its node, or released the capacity that was reserved for it.
    PodGone(&'a Pod),
    /// The pending pod itself was updated: old, new.
    Itself(&'a Pod, &'a Pod),
    /// A PVC, PV or StorageClass changed.
    Storage(Storage<'a>),
}

/// A change to a storage object.
#[derive(Clone, Copy, Debug)]
pub enum Storage<'a> {
    /// A PVC was added or updated.
    Claim(&'a Claim),
    /// A PV was added or updated.
    Volume,
    /// A StorageClass was added or updated.
    Class,
}

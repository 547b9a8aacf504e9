//! Cluster events: changes that may make an unschedulable pod schedulable, and so requeue it.

use crate::view::storage::Claim;
use crate::view::{Node, Pod};

/// Something that has happened.
#[derive(Clone, Copy, Debug)]
pub enum News<'a> {
    /// A node has come.
    NodeAdded(&'a Node),
    /// A node is other than before: as it was, as it is.
    NodeChanged(&'a Node, &'a Node),
    /// A node has gone.
    NodeGone(&'a Node),
    /// A pod has got a node.
    PodPlaced(&'a Pod),
    /// A pod with a node is other than before: as it was, as it is.
    PodChanged(&'a Pod, &'a Pod),
    /// A pod has left its node, or the place that was meant for it.
    PodGone(&'a Pod),
    /// The pod that waits is itself other than before: as it was, as it is.
    Itself(&'a Pod, &'a Pod),
    /// Something about volumes.
    Storage(Storage<'a>),
}

/// What has happened about volumes.
#[derive(Clone, Copy, Debug)]
pub enum Storage<'a> {
    /// A claim has come, or is other than before.
    Claim(&'a Claim),
    /// The same of a volume.
    Volume,
    /// The same of a class.
    Class,
}

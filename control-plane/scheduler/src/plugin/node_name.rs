//! The NodeName plugin: restricts a pod with `spec.nodeName` to that node.

use super::{Plugin, Scope, Unschedulable};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::Snapshot;
use crate::view::Pod;

/// Restricts a pod to the node in its `spec.nodeName`.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeName;

impl Plugin for NodeName {
    fn name(&self) -> &'static str {
        "NodeName"
    }

    fn prepare<'a>(&'a self, pod: &'a Pod, _: &'a Snapshot) -> Result<Scope<'a>, Unschedulable> {
        Ok(Scope {
            among: (!pod.node.is_empty()).then(|| vec![pod.node.as_str()]),
            check: None,
        })
    }

    fn helps(&self, _: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        matches!(event, ClusterEvent::NodeAdded(_))
    }
}

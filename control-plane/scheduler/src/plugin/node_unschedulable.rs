//! The NodeUnschedulable plugin: a cordoned node accepts only pods that tolerate the `unschedulable` taint.

use k8s_openapi::api::core::v1::Taint;
use reconcile::taints::is_tolerated;

use super::{Check, Plugin, Scope, Unschedulable};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// Rejects cordoned nodes, unless the pod tolerates the `unschedulable` taint.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeUnschedulable;

impl Plugin for NodeUnschedulable {
    fn name(&self) -> &'static str {
        "NodeUnschedulable"
    }

    fn prepare<'a>(&'a self, pod: &'a Pod, _: &'a Snapshot) -> Result<Scope<'a>, Unschedulable> {
        if tolerates_cordon(pod) {
            return Ok(Scope::default());
        }
        Ok(Scope::each(CordonFilter))
    }

    fn helps(&self, _: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        match event {
            ClusterEvent::NodeAdded(node) => !node.is_unschedulable,
            ClusterEvent::NodeChanged(old, new) => old.is_unschedulable && !new.is_unschedulable,
            ClusterEvent::Itself(_, new) => tolerates_cordon(new),
            _ => false,
        }
    }
}

fn tolerates_cordon(pod: &Pod) -> bool {
    let taint = Taint {
        key: "node.kubernetes.io/unschedulable".to_owned(),
        effect: "NoSchedule".to_owned(),
        ..Taint::default()
    };
    is_tolerated(&pod.tolerations, &taint)
}

#[derive(Clone, Copy)]
struct CordonFilter;

impl<'a> Check<'a> for CordonFilter {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        if host.node.is_unschedulable {
            return Err(Unschedulable::unresolvable("node(s) were unschedulable"));
        }
        Ok(())
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(*self)
    }
}

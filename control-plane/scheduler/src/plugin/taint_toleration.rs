//! The TaintToleration plugin: filters out nodes with taints that the pod does not tolerate, and prefers nodes with
//! fewer untolerated `PreferNoSchedule` taints.

use reconcile::taints::is_tolerated;

use super::{Check, Plugin, Scope, Unschedulable, normalize};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::{Node, Pod};

const PREFER_NO_SCHEDULE: &str = "PreferNoSchedule";

/// Rejects nodes with untolerated taints, and scores by untolerated `PreferNoSchedule` taints.
#[derive(Clone, Copy, Debug)]
pub(super) struct TaintToleration;

impl Plugin for TaintToleration {
    fn name(&self) -> &'static str {
        "TaintToleration"
    }

    fn prepare<'a>(&'a self, pod: &'a Pod, _: &'a Snapshot) -> Result<Scope<'a>, Unschedulable> {
        Ok(Scope::each(Tolerates(pod)))
    }

    fn score(&self, pod: &Pod, _: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let counts = hosts.iter().map(|host| {
            let taints = host
                .node
                .taints
                .iter()
                .filter(|taint| taint.effect == PREFER_NO_SCHEDULE);
            let untolerated = taints
                .filter(|taint| !is_tolerated(&pod.tolerations, taint))
                .count();
            i64::try_from(untolerated).unwrap_or(i64::MAX)
        });
        Some(normalize(counts.collect(), true))
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        match event {
            ClusterEvent::NodeAdded(node) => is_tolerated_by(node, pod),
            ClusterEvent::NodeChanged(old, new) => {
                !is_tolerated_by(old, pod) && is_tolerated_by(new, pod)
            }
            ClusterEvent::Itself(old, new) => old.tolerations.len() != new.tolerations.len(),
            _ => false,
        }
    }
}

#[derive(Clone, Copy)]
struct Tolerates<'a>(&'a Pod);

impl<'a> Check<'a> for Tolerates<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        if is_tolerated_by(&host.node, self.0) {
            return Ok(());
        }
        Err(Unschedulable::unresolvable(
            "node(s) had untolerated taint(s)",
        ))
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(*self)
    }
}

/// Whether the pod tolerates all taints of a node that prevent scheduling.
pub(super) fn is_tolerated_by(node: &Node, pod: &Pod) -> bool {
    let mut taints = node.taints.iter();
    taints.all(|taint| taint.effect == PREFER_NO_SCHEDULE || is_tolerated(&pod.tolerations, taint))
}

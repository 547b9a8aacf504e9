//! The NodeAffinity plugin: `nodeSelector`, and required and preferred node affinity.

use super::{Check, Plugin, Scope, Unschedulable, normalize};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::{Node, Pod, node_affinity};

/// `addedAffinity`: node affinity that applies to all pods of a profile, in addition to their own.
pub(super) type AddedAffinity = node_affinity::NodeAffinity;

/// Filters and scores nodes by `nodeSelector` and node affinity.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeAffinity {
    /// The profile's `addedAffinity`.
    pub(super) added: AddedAffinity,
}

impl Plugin for NodeAffinity {
    fn name(&self) -> &'static str {
        "NodeAffinity"
    }

    fn prepare<'a>(&'a self, pod: &'a Pod, _: &'a Snapshot) -> Result<Scope<'a>, Unschedulable> {
        if pod.node_affinity.takes_all() && self.added.takes_all() {
            return Ok(Scope::default());
        }
        let among = pod.node_affinity.named();
        if among.as_ref().is_some_and(Vec::is_empty) {
            return Err(Unschedulable::lasting("pod affinity terms conflict"));
        }
        Ok(Scope {
            among,
            ..Scope::each(Takes {
                pod: &pod.node_affinity,
                added: &self.added,
            })
        })
    }

    fn score(&self, pod: &Pod, _: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let wishes = || {
            self.added
                .preferred
                .iter()
                .chain(&pod.node_affinity.preferred)
        };
        wishes().next()?;
        let sum = |node: &Node| {
            let met = wishes().filter(|(term, _)| term.matches(&node.name, &node.labels));
            met.map(|(_, weight)| weight).sum()
        };
        Some(normalize(
            hosts.iter().map(|host| sum(&host.node)).collect(),
            false,
        ))
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        let takes = |node: &Node| self.added.takes(node) && pod.node_affinity.takes(node);
        match event {
            ClusterEvent::NodeAdded(node) => takes(node),
            ClusterEvent::NodeChanged(old, new) => !takes(old) && takes(new),
            _ => false,
        }
    }
}

#[derive(Clone, Copy)]
struct Takes<'a> {
    pod: &'a node_affinity::NodeAffinity,
    added: &'a AddedAffinity,
}

impl<'a> Check<'a> for Takes<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        if !self.added.takes(&host.node) {
            let reason = "node(s) didn't match scheduler-enforced node affinity";
            return Err(Unschedulable::lasting(reason));
        }
        if !self.pod.takes(&host.node) {
            let reason = "node(s) didn't match Pod's node affinity/selector";
            return Err(Unschedulable::lasting(reason));
        }
        Ok(())
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(*self)
    }
}

//! The NodeAffinity plugin: `nodeSelector`, and required and preferred node affinity.

use std::sync::Arc;

use super::{Check, Plugin, Scope, Unschedulable, normalize};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{Column, NodeInfo, Snapshot};
use crate::view::{Node, Pod, node_affinity};

/// Building a column reads every node, so a longer `nodeSelector` is compared directly.
const COLUMNS_MAX: usize = 8;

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

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        if pod.node_affinity.matches_all() && self.added.matches_all() {
            return Ok(Scope::default());
        }
        let among = pod.node_affinity.named();
        if among.as_ref().is_some_and(Vec::is_empty) {
            return Err(Unschedulable::unresolvable("pod affinity terms conflict"));
        }
        let column = |(label, value): (&String, &String)| {
            let column = world.column(label);
            let domain = column.domain(value);
            (column, domain)
        };
        let selector = &pod.node_affinity.selector;
        Ok(Scope {
            among,
            ..Scope::each(AffinityFilter {
                selector: (selector.len() <= COLUMNS_MAX)
                    .then(|| selector.iter().map(column).collect()),
                pod: &pod.node_affinity,
                added: &self.added,
            })
        })
    }

    fn score(&self, pod: &Pod, _: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let preferred_terms = || {
            self.added
                .preferred
                .iter()
                .chain(&pod.node_affinity.preferred)
        };
        preferred_terms().next()?;
        let sum = |node: &Node| {
            let met = preferred_terms().filter(|(term, _)| term.matches(&node.name, &node.labels));
            met.map(|(_, weight)| weight).sum()
        };
        Some(normalize(
            hosts.iter().map(|host| sum(&host.node)).collect(),
            false,
        ))
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        let matches = |node: &Node| self.added.matches(node) && pod.node_affinity.matches(node);
        match event {
            ClusterEvent::NodeAdded(node) => matches(node),
            ClusterEvent::NodeChanged(old, new) => !matches(old) && matches(new),
            _ => false,
        }
    }
}

#[derive(Clone)]
struct AffinityFilter<'a> {
    /// The pod's `nodeSelector` as domains, which compare much faster than the labels of hundreds of nodes.
    selector: Option<Vec<(Arc<Column>, Option<usize>)>>,
    pod: &'a node_affinity::NodeAffinity,
    added: &'a AddedAffinity,
}

impl<'a> Check<'a> for AffinityFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        if !self.added.matches(&host.node) {
            let reason = "node(s) didn't match scheduler-enforced node affinity";
            return Err(Unschedulable::unresolvable(reason));
        }
        let is_in = |(column, domain): &(Arc<Column>, Option<usize>)| {
            domain.is_some() && column.value(host.slot) == *domain
        };
        let matches = match &self.selector {
            Some(selector) => selector.iter().all(is_in) && self.pod.matches_terms(&host.node),
            None => self.pod.matches(&host.node),
        };
        if !matches {
            let reason = "node(s) didn't match Pod's node affinity/selector";
            return Err(Unschedulable::unresolvable(reason));
        }
        Ok(())
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(self.clone())
    }
}

//! The PodTopologySpread plugin: spreads pods evenly over topology domains such as zones or nodes.
//!
//! A pod without constraints gets the default ones, as preferences (`ScheduleAnyway`), over the pods of the same
//! Services and owner.

mod filter;
mod score;

use std::borrow::Cow;
use std::sync::Arc;

use api::selector::LabelSelector;

use super::taint_toleration::is_tolerated_by;
use super::{Plugin, Scope, Unschedulable};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{Column, NodeInfo, Snapshot};
use crate::view::spread::Constraint;
use crate::view::{Labels, Node, Pod, selects};

const HOSTNAME: &str = "kubernetes.io/hostname";

/// Filters and scores nodes by topology spread constraints.
#[derive(Clone, Debug)]
pub(crate) struct PodTopologySpread {
    /// The constraints for pods that have none. Their selector is derived for each pod.
    pub(crate) defaults: Vec<Constraint>,
    /// Whether these are the system defaults, under which nodes that lack one of the topology labels count too.
    pub(crate) is_lenient: bool,
}

impl Default for PodTopologySpread {
    fn default() -> Self {
        let schedule_anyway = |topology: &str, max_skew| Constraint {
            max_skew,
            topology: topology.to_owned(),
            is_hard: false,
            selector: LabelSelector::everything(),
            min_domains: 1,
            honors_affinity: true,
            honors_taints: false,
        };
        Self {
            defaults: vec![
                schedule_anyway(HOSTNAME, 3),
                schedule_anyway("topology.kubernetes.io/zone", 5),
            ],
            is_lenient: true,
        }
    }
}

impl Plugin for PodTopologySpread {
    fn name(&self) -> &'static str {
        "PodTopologySpread"
    }

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        let rules = self.rules(pod, world, true);
        if rules.is_empty() {
            return Ok(Scope::default());
        }
        Ok(Scope::each(filter::SpreadFilter::new(pod, world, rules)))
    }

    fn score(&self, pod: &Pod, world: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let rules = self.rules(pod, world, false);
        if rules.is_empty() {
            return None;
        }
        let needs_all = !pod.spread.is_empty() || !self.is_lenient;
        Some(score::score(pod, world, hosts, &rules, needs_all))
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, world: &Snapshot) -> bool {
        let rules = self.rules(pod, world, true);
        let is_near = |other: &Pod| {
            let mut rules = rules.iter();
            other.namespace() == pod.namespace() && rules.any(|it| it.selects(&other.family.labels))
        };
        let has_keys = |node: &Node| {
            let mut rules = rules.iter();
            rules.all(|rule| node.labels.contains_key(&rule.constraint.topology))
        };
        match event {
            ClusterEvent::PodPlaced(other) | ClusterEvent::PodGone(other) => is_near(other),
            ClusterEvent::PodChanged(old, new) => {
                old.family.labels != new.family.labels && (is_near(old) || is_near(new))
            }
            ClusterEvent::Itself(old, new) => {
                old.family.labels != new.family.labels
                    || old.tolerations.len() != new.tolerations.len()
            }
            ClusterEvent::NodeAdded(node) | ClusterEvent::NodeGone(node) => has_keys(node),
            ClusterEvent::NodeChanged(old, new) => {
                (has_keys(old) || has_keys(new))
                    && (old.labels != new.labels || old.taints != new.taints)
            }
            ClusterEvent::Storage(_) => false,
        }
    }
}

impl PodTopologySpread {
    /// The pod's `DoNotSchedule` constraints if `hard`, else its `ScheduleAnyway` ones.
    fn rules<'a>(&'a self, pod: &'a Pod, world: &Snapshot, hard: bool) -> Vec<Rule<'a>> {
        let is_own = !pod.spread.is_empty();
        let constraints = if is_own { &pod.spread } else { &self.defaults };
        let mut wanted = constraints
            .iter()
            .filter(|one| one.is_hard == hard)
            .peekable();
        if wanted.peek().is_none() {
            return Vec::new();
        }
        let default_selector = (!is_own).then(|| world.workloads.default_selector(pod));
        if default_selector
            .as_ref()
            .is_some_and(LabelSelector::is_empty)
        {
            return Vec::new();
        }
        let rule = |constraint: &'a Constraint| Rule {
            constraint,
            selector: match &default_selector {
                Some(default_selector) => Cow::Owned(default_selector.clone()),
                None => Cow::Borrowed(&constraint.selector),
            },
            column: world.column(&constraint.topology),
        };
        wanted.map(rule).collect()
    }
}

/// A constraint, ready for being applied to one pod.
#[derive(Clone)]
struct Rule<'a> {
    constraint: &'a Constraint,
    selector: Cow<'a, LabelSelector>,
    /// The topology domain of each node.
    column: Arc<Column>,
}

impl Rule<'_> {
    fn selects(&self, labels: &Labels) -> bool {
        selects(&self.selector, labels)
    }

    /// Whether pods on a node count for this pod.
    fn honors(&self, pod: &Pod, node: &Node) -> bool {
        let constraint = self.constraint;
        (!constraint.honors_affinity || pod.node_affinity.matches(node))
            && (!constraint.honors_taints || is_tolerated_by(node, pod))
    }

    /// Visits the node slots that have matching pods, with their counts.
    fn each_counted(&self, pod: &Pod, world: &Snapshot, mut visit: impl FnMut(usize, i64)) {
        for (family, slot_counts) in world.families.selected(pod.namespace(), &self.selector) {
            if !family.is_leaving {
                for (slot, count) in slot_counts {
                    visit(*slot, i64::from(*count));
                }
            }
        }
    }
}

/// Whether a node has the topology label of every constraint.
fn has_all_keys(rules: &[Rule<'_>], slot: usize) -> bool {
    rules.iter().all(|rule| rule.column.value(slot).is_some())
}

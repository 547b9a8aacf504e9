//! The InterPodAffinity plugin: pod affinity and anti-affinity within the topology domains of a node label.
//!
//! Terms apply in both directions: an existing pod's anti-affinity can exclude the incoming pod.

mod filter;
mod score;

use super::{Plugin, Scope, Unschedulable};
use crate::cluster_event::ClusterEvent;
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::affinity::{Family, Term};
use crate::view::{Node, Pod};

/// Filters and scores nodes by pod affinity and anti-affinity.
#[derive(Clone, Debug)]
pub(crate) struct InterPodAffinity {
    /// `hardPodAffinityWeight`: the score weight of existing pods' required affinity terms.
    pub(crate) hard_weight: i64,
    /// `ignorePreferredTermsOfExistingPods`: skips existing pods' preferred terms if the incoming pod has none.
    pub(crate) ignores_others: bool,
}

impl Default for InterPodAffinity {
    fn default() -> Self {
        Self {
            hard_weight: 1,
            ignores_others: false,
        }
    }
}

impl Plugin for InterPodAffinity {
    fn name(&self) -> &'static str {
        "InterPodAffinity"
    }

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        Ok(match filter::AffinityFilter::new(pod, world) {
            Some(check) => Scope::each(check),
            None => Scope::default(),
        })
    }

    fn score(&self, pod: &Pod, world: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        score::score(self, pod, world, hosts)
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, world: &Snapshot) -> bool {
        let terms = &pod.family.terms;
        let selects = |term: &Term, other: &Family| term.selects(other, &world.namespaces);
        let is_wanted = |other: &Pod| {
            !terms.near.is_empty() && terms.near.iter().all(|term| selects(term, &other.family))
        };
        let conflicts = |other: &Pod| {
            let by_own = terms.apart.iter().any(|term| selects(term, &other.family));
            by_own
                || other
                    .family
                    .terms
                    .apart
                    .iter()
                    .any(|term| selects(term, &pod.family))
        };
        let moved = |old: &Node, new: &Node| {
            let mut all = terms.near.iter().chain(&terms.apart);
            all.any(|term| old.labels.get(&term.topology) != new.labels.get(&term.topology))
        };
        match event {
            ClusterEvent::PodPlaced(other) => is_wanted(other),
            ClusterEvent::PodGone(other) => conflicts(other),
            ClusterEvent::PodChanged(old, new) => {
                (!is_wanted(old) && is_wanted(new)) || (conflicts(old) && !conflicts(new))
            }
            ClusterEvent::Itself(old, new) => old.family.labels != new.family.labels,
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::NodeChanged(old, new) => moved(old, new),
            ClusterEvent::NodeGone(_) | ClusterEvent::Storage(_) => false,
        }
    }
}

//! Reduces the memory of pods in the scheduler's cache.

use std::collections::HashSet;
use std::sync::Arc;

use super::Pod;
use super::affinity::Family;
use super::node_affinity::NodeAffinity;

/// Makes replicas share their [`Family`], and removes from assigned pods what only their own scheduling needs.
#[derive(Default)]
pub(crate) struct Compactor {
    families: HashSet<Arc<Family>>,
    /// The size at which unused families are removed.
    limit: usize,
}

impl Compactor {
    pub(crate) fn compact(&mut self, mut pod: Pod) -> Pod {
        if let Some(family) = self.families.get(&pod.family) {
            pod.family = family.clone();
        } else {
            if self.families.len() >= self.limit {
                self.families.retain(|it| Arc::strong_count(it) > 1);
                self.limit = 2 * self.families.len() + 64;
            }
            self.families.insert(pod.family.clone());
        }
        if !pod.node.is_empty() {
            (pod.tolerations, pod.spread, pod.images) = Default::default();
            pod.node_affinity = NodeAffinity::read(None, None);
            (pod.scheduled, pod.owner) = (None, None);
        }
        pod
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::fixture::pod;

    #[test]
    fn replicas_share_a_family_and_assigned_pods_lose_their_tolerations() {
        let mut compactor = Compactor::default();
        let mut compact = |name, node| {
            let spec = json!({"nodeName": node, "tolerations": [{"operator": "Exists"}]});
            compactor.compact(pod(name, spec))
        };
        let (pending, assigned) = (compact("a", ""), compact("b", "n"));
        assert!(Arc::ptr_eq(&pending.family, &assigned.family));
        assert_eq!(pending.tolerations.len(), 1);
        assert!(assigned.tolerations.is_empty());
    }

    #[test]
    fn unused_families_are_removed() {
        let mut compactor = Compactor::default();
        for number in 0..1000 {
            let mut pod = pod("a", json!({}));
            Arc::make_mut(&mut pod.family).namespace = number.to_string();
            compactor.compact(pod);
        }
        assert!(compactor.families.len() <= 64);
    }
}

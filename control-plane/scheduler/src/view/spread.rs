//! Parsed `topologySpreadConstraints`.

use api::selector::LabelSelector;
use k8s_openapi::api::core::v1::TopologySpreadConstraint;

use super::{Labels, selector, with_keys};

/// A topology spread constraint.
#[derive(Clone, Debug)]
pub struct Constraint {
    /// `maxSkew`: by how many pods topology domains may differ.
    pub max_skew: i64,
    /// `topologyKey`: the node label whose values are the domains.
    pub topology: String,
    /// Whether it is `DoNotSchedule` rather than `ScheduleAnyway`.
    pub is_hard: bool,
    /// Which pods are counted.
    pub selector: LabelSelector,
    /// `minDomains`: with fewer domains, the global minimum counts as 0.
    pub min_domains: usize,
    /// Whether `nodeAffinityPolicy` is `Honor`.
    pub honors_affinity: bool,
    /// Whether `nodeTaintsPolicy` is `Honor`.
    pub honors_taints: bool,
}

impl Constraint {
    /// Parses a constraint of a pod with these labels.
    #[must_use]
    pub fn read(written: &TopologySpreadConstraint, labels: &Labels) -> Self {
        let keys = written.match_label_keys.as_deref().unwrap_or_default();
        let wanted = written.label_selector.as_ref();
        let selector = match keys {
            [] => selector(wanted),
            keys => selector(with_keys(wanted, keys, "In", labels).as_ref()),
        };
        let honors = |policy: &Option<String>, default: bool| match policy.as_deref() {
            Some(policy) => policy == "Honor",
            None => default,
        };
        Self {
            max_skew: written.max_skew.into(),
            topology: written.topology_key.clone(),
            is_hard: written.when_unsatisfiable == "DoNotSchedule",
            selector,
            min_domains: usize::try_from(written.min_domains.unwrap_or(1)).unwrap_or(0),
            honors_affinity: honors(&written.node_affinity_policy, true),
            honors_taints: honors(&written.node_taints_policy, false),
        }
    }
}

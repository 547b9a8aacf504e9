//! The scheduler's view of a PodDisruptionBudget, for preemption.

use std::collections::BTreeSet;

use api::selector::LabelSelector;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;

use super::{Pod, selector, selects};

/// A PodDisruptionBudget.
#[derive(Clone, Debug)]
pub struct Budget {
    /// The namespace of it and its pods.
    pub namespace: String,
    selector: LabelSelector,
    /// `status.disruptionsAllowed`.
    pub allowed: i64,
    /// The names in `status.disruptedPods`, which are already accounted for.
    gone: BTreeSet<String>,
}

impl From<PodDisruptionBudget> for Budget {
    fn from(budget: PodDisruptionBudget) -> Self {
        let status = budget.status.unwrap_or_default();
        let written = budget.spec.and_then(|spec| spec.selector);
        Self {
            namespace: budget.metadata.namespace.unwrap_or_default(),
            selector: selector(written.as_ref()),
            allowed: status.disruptions_allowed.unwrap_or_default().into(),
            gone: status
                .disrupted_pods
                .into_iter()
                .flatten()
                .map(|(name, _)| name)
                .collect(),
        }
    }
}

impl Budget {
    /// Whether evicting a pod counts against this PDB.
    #[must_use]
    pub fn counts(&self, pod: &Pod) -> bool {
        let family = &pod.family;
        family.namespace == self.namespace
            && selects(&self.selector, &family.labels)
            && !self.gone.contains(&pod.name)
    }
}

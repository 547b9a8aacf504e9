//! DaemonSet node eligibility (node selector, affinity, taints), and the tolerations and node affinity of daemon pods.

#[cfg(test)]
mod tests;

use k8s_openapi::api::apps::v1::{DaemonSet, DaemonSetSpec};
use k8s_openapi::api::core::v1::{
    Node, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, Pod, PodSpec, PodTemplateSpec,
    Toleration,
};
use kube::ResourceExt;
use reconcile::node_affinity;
use reconcile::taints::is_tolerated;

use crate::history;
use crate::nodes::{self, NO_EXECUTE, NO_SCHEDULE};

/// The node condition taints that daemon pods tolerate, since a daemon may be what fixes the condition.
const TOLERATED_TAINTS: [(&str, &str); 6] = [
    ("node.kubernetes.io/not-ready", NO_EXECUTE),
    ("node.kubernetes.io/unreachable", NO_EXECUTE),
    ("node.kubernetes.io/disk-pressure", NO_SCHEDULE),
    ("node.kubernetes.io/memory-pressure", NO_SCHEDULE),
    ("node.kubernetes.io/pid-pressure", NO_SCHEDULE),
    ("node.kubernetes.io/unschedulable", NO_SCHEDULE),
];
const NO_NETWORK: &str = "node.kubernetes.io/network-unavailable";
const GENERATION: &str = "deprecated.daemonset.template.generation";

/// A node's eligibility for a daemon pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fit {
    /// The pod should run there.
    Runs,
    /// No new pod should be scheduled there, but a running one may stay.
    Stays,
    /// The pod should not run there.
    Not,
}

/// Decides whether a pod with this spec should run on a node.
#[must_use]
pub(crate) fn fit(spec: &PodSpec, node: &Node) -> Fit {
    let only = spec.node_name.as_deref().filter(|name| !name.is_empty());
    if only.is_some_and(|name| name != node.name_any()) || !node_affinity::allows(spec, node) {
        return Fit::Not;
    }
    if nodes::taints(node).is_empty() {
        return Fit::Runs;
    }
    let tolerations = tolerations(spec);
    let untolerated = |effect: &str| {
        let mut taints = nodes::taints(node)
            .iter()
            .filter(|taint| taint.effect == effect);
        taints.any(|taint| !is_tolerated(&tolerations, taint))
    };
    if untolerated(NO_EXECUTE) {
        Fit::Not
    } else if untolerated(NO_SCHEDULE) {
        Fit::Stays
    } else {
        Fit::Runs
    }
}

/// The tolerations of a daemon's pods.
fn tolerations(spec: &PodSpec) -> Vec<Toleration> {
    let mut all = spec.tolerations.clone().unwrap_or_default();
    let own = TOLERATED_TAINTS.into_iter();
    let own = own.chain((spec.host_network == Some(true)).then_some((NO_NETWORK, NO_SCHEDULE)));
    for (key, effect) in own {
        let toleration = Toleration {
            effect: Some(effect.to_owned()),
            key: Some(key.to_owned()),
            operator: Some("Exists".to_owned()),
            ..Toleration::default()
        };
        // It replaces an equal toleration that has `tolerationSeconds`.
        let is_same = |it: &Toleration| {
            (&it.key, &it.effect, &it.operator)
                == (&toleration.key, &toleration.effect, &toleration.operator)
        };
        match all.iter_mut().find(|it| is_same(it)) {
            Some(known) => *known = toleration,
            None => all.push(toleration),
        }
    }
    all
}

/// The pod template of a DaemonSet, labeled with the revision's hash.
#[must_use]
pub(crate) fn template(set: &DaemonSet, spec: &DaemonSetSpec, hash: &str) -> PodTemplateSpec {
    let mut template = spec.template.clone();
    let labels = template
        .metadata
        .get_or_insert_default()
        .labels
        .get_or_insert_default();
    labels.insert(history::HASH.to_owned(), hash.to_owned());
    if let Some(generation) = set.annotations().get(GENERATION) {
        labels.insert("pod-template-generation".to_owned(), generation.clone());
    }
    let pod = template.spec.get_or_insert_default();
    pod.tolerations = Some(tolerations(pod));
    template
}

/// Pins a pod to a node by node affinity.
pub(crate) fn bind(pod: &mut Pod, node: &str) {
    let spec = pod.spec.get_or_insert_default();
    let affinity = spec
        .affinity
        .get_or_insert_default()
        .node_affinity
        .get_or_insert_default();
    affinity.required_during_scheduling_ignored_during_execution = Some(NodeSelector {
        node_selector_terms: vec![NodeSelectorTerm {
            match_expressions: None,
            match_fields: Some(vec![NodeSelectorRequirement {
                key: "metadata.name".to_owned(),
                operator: "In".to_owned(),
                values: Some(vec![node.to_owned()]),
            }]),
        }],
    });
}

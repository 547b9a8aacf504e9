//! Matches a pod's `nodeSelector` and required node affinity against a node.
//!
//! Source of the rules: Kubernetes, `k8s.io/component-helpers/scheduling/corev1/nodeaffinity`.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Node, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, PodSpec,
};
use kube::ResourceExt;

/// Whether a node matches a pod's `nodeSelector` and required node affinity.
#[must_use]
pub fn allows(spec: &PodSpec, node: &Node) -> bool {
    let labels = node.labels();
    let mut chosen = spec.node_selector.iter().flatten();
    let affinity = spec
        .affinity
        .as_ref()
        .and_then(|it| it.node_affinity.as_ref());
    let required = affinity.and_then(|it| {
        it.required_during_scheduling_ignored_during_execution
            .as_ref()
    });
    chosen.all(|(key, value)| labels.get(key) == Some(value))
        && required.is_none_or(|selector| selects(selector, node))
}

/// Whether any term matches a node. An empty term matches none.
#[must_use]
pub fn selects(selector: &NodeSelector, node: &Node) -> bool {
    let fields = BTreeMap::from([("metadata.name".to_owned(), node.name_any())]);
    let holds = |term: &NodeSelectorTerm| {
        let (labels, names) = (term.match_expressions.iter(), term.match_fields.iter());
        let (mut labels, mut names) = (labels.flatten().peekable(), names.flatten().peekable());
        (labels.peek().is_some() || names.peek().is_some())
            && labels.all(|requirement| is_met(requirement, node.labels()))
            && names.all(|requirement| is_met(requirement, &fields))
    };
    selector.node_selector_terms.iter().any(holds)
}

fn is_met(requirement: &NodeSelectorRequirement, values: &BTreeMap<String, String>) -> bool {
    let value = values.get(&requirement.key);
    let wanted = requirement.values.as_deref().unwrap_or_default();
    let number = |text: &String| text.parse::<i64>().ok();
    let numbers = || value.and_then(number).zip(wanted.first().and_then(number));
    match requirement.operator.as_str() {
        "In" => value.is_some_and(|value| wanted.contains(value)),
        "NotIn" => value.is_none_or(|value| !wanted.contains(value)),
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => numbers().is_some_and(|(value, wanted)| value > wanted),
        "Lt" => numbers().is_some_and(|(value, wanted)| value < wanted),
        _ => false,
    }
}

//! ResourceQuota scopes: which pods and PVCs of a namespace a quota applies to.

use serde_json::Value;

use crate::unstructured::{items, text};
use crate::validate::pod::qos_class;

/// An item of a quota's `scopes` or `scopeSelector`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Scope<'a> {
    name: &'a str,
    operator: &'a str,
    values: Vec<&'a str>,
}

/// The scopes of a quota; an object must match all of them.
pub(super) fn of(quota: &Value) -> Vec<Scope<'_>> {
    let spec = &quota["spec"];
    let plain = items(&spec["scopes"]).iter().map(|name| Scope {
        name: text(name),
        operator: "Exists",
        values: Vec::new(),
    });
    let selected = items(&spec["scopeSelector"]["matchExpressions"])
        .iter()
        .map(|term| Scope {
            name: text(&term["scopeName"]),
            operator: text(&term["operator"]),
            values: items(&term["values"]).iter().map(text).collect(),
        });
    plain.chain(selected).collect()
}

/// Whether a pod is in the scope `Terminating`: it has an active deadline.
pub(super) fn is_terminating(pod: &Value) -> bool {
    let deadline = pod["spec"]["activeDeadlineSeconds"].as_i64();
    deadline.is_some_and(|seconds| seconds >= 0)
}

/// Whether a pod's QoS class is `BestEffort`.
fn is_best_effort(pod: &Value) -> bool {
    match text(&pod["status"]["qosClass"]) {
        "" => qos_class(&pod["spec"]) == "BestEffort",
        class => class == "BestEffort",
    }
}

/// Whether a pod has an affinity or anti-affinity term for other namespaces.
fn crosses_namespaces(pod: &Value) -> bool {
    let crosses = |term: &Value| {
        !items(&term["namespaces"]).is_empty() || term["namespaceSelector"].is_object()
    };
    ["podAffinity", "podAntiAffinity"].iter().any(|kind| {
        let of = &pod["spec"]["affinity"][*kind];
        items(&of["requiredDuringSchedulingIgnoredDuringExecution"])
            .iter()
            .any(crosses)
            || items(&of["preferredDuringSchedulingIgnoredDuringExecution"])
                .iter()
                .any(|weighted| crosses(&weighted["podAffinityTerm"]))
    })
}

impl Scope<'_> {
    /// Whether any of `names`, or their absence, satisfies the scope's operator.
    fn selects(&self, names: &[&str]) -> bool {
        let is_listed = |name: &&str| self.values.contains(name);
        match self.operator {
            "Exists" => !names.is_empty(),
            "DoesNotExist" => names.is_empty(),
            "In" => names.iter().any(is_listed),
            "NotIn" => names.is_empty() || !names.iter().all(is_listed),
            _ => false,
        }
    }

    pub(super) fn matches_pod(&self, pod: &Value) -> bool {
        match self.name {
            "Terminating" => is_terminating(pod),
            "NotTerminating" => !is_terminating(pod),
            "BestEffort" => is_best_effort(pod),
            "NotBestEffort" => !is_best_effort(pod),
            "PriorityClass" => {
                let name = text(&pod["spec"]["priorityClassName"]);
                let names = [name];
                self.selects(if name.is_empty() { &[] } else { &names })
            }
            "CrossNamespacePodAffinity" => crosses_namespaces(pod),
            _ => false,
        }
    }

    pub(super) fn matches_pvc(&self, claim: &Value) -> bool {
        let names = [
            &claim["spec"]["volumeAttributesClassName"],
            &claim["status"]["currentVolumeAttributesClassName"],
            &claim["status"]["modifyVolumeStatus"]["targetVolumeAttributesClassName"],
        ];
        let names = names.into_iter().map(text);
        let names: Vec<&str> = names.filter(|name| !name.is_empty()).collect();
        self.name == "VolumeAttributesClass" && self.selects(&names)
    }
}

//! Maps node conditions to `NoSchedule` and `NoExecute` taints.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Node, Taint};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::nodes::{self, NO_EXECUTE, NO_SCHEDULE};

pub(super) const NOT_READY: &str = "node.kubernetes.io/not-ready";
pub(super) const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";
/// The type and status of each node condition that causes a taint, and the taint's key.
const CONDITION_TAINTS: [(&str, &str, &str); 6] = [
    ("Ready", "False", NOT_READY),
    ("Ready", "Unknown", UNREACHABLE),
    (
        "MemoryPressure",
        "True",
        "node.kubernetes.io/memory-pressure",
    ),
    ("DiskPressure", "True", "node.kubernetes.io/disk-pressure"),
    (
        "NetworkUnavailable",
        "True",
        "node.kubernetes.io/network-unavailable",
    ),
    ("PIDPressure", "True", "node.kubernetes.io/pid-pressure"),
];
/// Deprecated labels that tools still read, and the labels that they mirror.
const OLD_LABELS: [(&str, &str); 2] = [
    ("kubernetes.io/os", "beta.kubernetes.io/os"),
    ("kubernetes.io/arch", "beta.kubernetes.io/arch"),
];

/// The desired taints of a node, if they differ from its current ones: `NoSchedule` for each bad condition, and no
/// `NoExecute` for readiness once it is ready again.
#[must_use]
pub(crate) fn by_conditions(node: &Node, now: Timestamp) -> Option<Vec<Taint>> {
    let mut wanted: Vec<&str> = CONDITION_TAINTS
        .iter()
        .filter(|(kind, status, _)| {
            nodes::condition(node, kind).is_some_and(|condition| condition.status == *status)
        })
        .map(|(_, _, key)| *key)
        .collect();
    let is_cordoned = node.spec.as_ref().and_then(|spec| spec.unschedulable) == Some(true);
    wanted.extend(is_cordoned.then_some(UNSCHEDULABLE));
    let is_own = |key: &str| key == UNSCHEDULABLE || CONDITION_TAINTS.iter().any(|it| it.2 == key);
    let is_ready = nodes::ready(node) == Some("True");
    let known = nodes::taints(node);
    let mut taints: Vec<Taint> = known
        .iter()
        .filter(|taint| match taint.effect.as_str() {
            NO_SCHEDULE => !is_own(&taint.key) || wanted.contains(&taint.key.as_str()),
            NO_EXECUTE => !(is_ready && [NOT_READY, UNREACHABLE].contains(&taint.key.as_str())),
            _ => true,
        })
        .cloned()
        .collect();
    for key in wanted {
        if !has(&taints, key, NO_SCHEDULE) {
            taints.push(taint(key, NO_SCHEDULE, now));
        }
    }
    (taints != known).then_some(taints)
}

/// The node's taints with the `NoExecute` taint for not-ready or unreachable added; `None` if it has it.
#[must_use]
pub(crate) fn with_no_execute(node: &Node, now: Timestamp) -> Option<Vec<Taint>> {
    let (key, other) = match nodes::ready(node)? {
        "False" => (NOT_READY, UNREACHABLE),
        "Unknown" => (UNREACHABLE, NOT_READY),
        _ => return None,
    };
    let mut taints = nodes::taints(node).to_vec();
    if has(&taints, key, NO_EXECUTE) {
        return None;
    }
    taints.retain(|taint| taint.key != other || taint.effect != NO_EXECUTE);
    taints.push(taint(key, NO_EXECUTE, now));
    Some(taints)
}

/// The node's taints without those `NoExecute` taints; `None` if it has neither.
#[must_use]
pub(crate) fn without_no_execute(node: &Node) -> Option<Vec<Taint>> {
    let known = nodes::taints(node);
    let mut taints = known.to_vec();
    taints.retain(|it| ![NOT_READY, UNREACHABLE].contains(&&*it.key) || it.effect != NO_EXECUTE);
    (taints.len() != known.len()).then_some(taints)
}

/// Whether the node has the not-ready or the unreachable `NoExecute` taint.
#[must_use]
pub(crate) fn has_no_execute(node: &Node) -> bool {
    let taints = nodes::taints(node);
    has(taints, NOT_READY, NO_EXECUTE) || has(taints, UNREACHABLE, NO_EXECUTE)
}

fn has(taints: &[Taint], key: &str, effect: &str) -> bool {
    taints
        .iter()
        .any(|taint| taint.key == key && taint.effect == effect)
}

fn taint(key: &str, effect: &str, now: Timestamp) -> Taint {
    Taint {
        effect: effect.to_owned(),
        key: key.to_owned(),
        time_added: Some(Time(now)),
        value: None,
    }
}

/// Old labels that are missing or have another value than the new ones.
#[must_use]
pub(crate) fn old_labels(labels: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let wanted = OLD_LABELS.iter().filter_map(|(new, old)| {
        let value = labels.get(*new)?;
        (labels.get(*old) != Some(value)).then(|| ((*old).to_owned(), value.clone()))
    });
    wanted.collect()
}

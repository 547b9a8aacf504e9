//! Deployment revision numbers, and the other annotations that a Deployment sets on its ReplicaSets.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};
use kube::ResourceExt;

use super::bounds;

/// The revision of a set, and of the deployment: that of its newest set.
pub(super) const REVISION: &str = "deployment.kubernetes.io/revision";
/// The earlier revisions of a ReplicaSet that was rolled back to.
const HISTORY: &str = "deployment.kubernetes.io/revision-history";
/// The Deployment's replicas when the ReplicaSet was last scaled. A different number is a scaling event.
pub(super) const DESIRED: &str = "deployment.kubernetes.io/desired-replicas";
/// Those replicas plus `maxSurge`.
pub(super) const MAX: &str = "deployment.kubernetes.io/max-replicas";
/// The annotations that are not copied from the Deployment.
const NOT_COPIED: [&str; 6] = [
    "kubectl.kubernetes.io/last-applied-configuration",
    REVISION,
    HISTORY,
    DESIRED,
    MAX,
    "deprecated.deployment.rollback.to",
];
/// The longest history, in characters.
const MAX_HISTORY_LENGTH: usize = 2000;

/// The revision of a set; 0 if it has none.
pub(super) fn of(set: &ReplicaSet) -> i64 {
    number(set, REVISION)
}

/// The number in an annotation; 0 if there is none.
pub(super) fn number(set: &ReplicaSet, annotation: &str) -> i64 {
    let text = set.annotations().get(annotation);
    text.and_then(|text| text.parse().ok()).unwrap_or_default()
}

/// The annotations of the newest set of a deployment: those of the deployment, and its revision.
pub(super) fn annotations(
    deployment: &Deployment,
    set: &ReplicaSet,
    revision: i64,
) -> BTreeMap<String, String> {
    let mut all = set.annotations().clone();
    for (key, value) in deployment.annotations() {
        if !NOT_COPIED.contains(&key.as_str()) {
            all.insert(key.clone(), value.clone());
        }
    }
    let old = all.get(REVISION).cloned();
    if of(set) < revision {
        all.insert(REVISION.to_owned(), revision.to_string());
        if let Some(old) = old {
            let history = history(all.get(HISTORY).map_or("", String::as_str), &old);
            all.insert(HISTORY.to_owned(), history);
        }
    }
    all
}

/// The history with one more revision, without the first ones if it gets too long.
fn history(known: &str, old: &str) -> String {
    let mut known = known;
    while !known.is_empty() && known.len() + 1 + old.len() > MAX_HISTORY_LENGTH {
        known = known.split_once(',').map_or("", |(_, rest)| rest);
    }
    if known.is_empty() {
        old.to_owned()
    } else {
        format!("{known},{old}")
    }
}

/// The ReplicaSet with new replicas and replica annotations; `None` if it needs no update. With `always`, a change of
/// the annotations alone is an update too.
pub(super) fn resized(
    deployment: &Deployment,
    set: &ReplicaSet,
    size: i32,
    always: bool,
) -> Option<ReplicaSet> {
    if !always && bounds::size(set) == size {
        return None;
    }
    let mut changed = set.clone();
    changed.spec.replicas = Some(size);
    let annotations = changed.annotations_mut();
    let wanted = bounds::wanted(deployment);
    annotations.insert(DESIRED.to_owned(), wanted.to_string());
    let most = wanted + bounds::max_surge(deployment);
    annotations.insert(MAX.to_owned(), most.to_string());
    (changed != *set).then_some(changed)
}

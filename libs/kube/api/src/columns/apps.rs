//! Table columns of workloads: ReplicationController, ReplicaSet, Deployment, StatefulSet, DaemonSet,
//! ControllerRevision and PodDisruptionBudget.

use serde_json::Value;

use super::column::Cell::{Int, Json, Labels, With};
use super::column::{AGE, CONTAINERS, IMAGES, NAME, SELECTOR, Spec, integer, text};
use super::get::{Get as _, shown};
use super::labels;

#[rustfmt::skip]
pub(super) const REPLICATION_CONTROLLER: &[Spec] = &[
    NAME,
    integer("Desired", Int("spec.replicas"), "The desired number of replicas."),
    integer("Current", Int("status.replicas"), "The current number of replicas."),
    integer("Ready", Int("status.readyReplicas"), "How many pods are ready."),
    AGE,
    CONTAINERS,
    IMAGES,
    SELECTOR.showing(Labels("spec.selector")),
];

#[rustfmt::skip]
pub(super) const REPLICA_SET: &[Spec] = &[
    NAME,
    integer("Desired", Json(|it| it.int_or("spec.replicas", 1).into()), "The desired number of replicas."),
    integer("Current", Int("status.replicas"), "The current number of replicas."),
    integer("Ready", Int("status.readyReplicas"), "How many pods are ready."),
    AGE,
    CONTAINERS,
    IMAGES,
    SELECTOR,
];

#[rustfmt::skip]
pub(super) const DEPLOYMENT: &[Spec] = &[
    NAME,
    text("Ready", With(ready), "How many of the desired pods are ready."),
    text("Up-to-date", Int("status.updatedReplicas"), "How many pods are of the newest template."),
    text("Available", Int("status.availableReplicas"), "How many pods have been ready for long enough."),
    AGE,
    CONTAINERS,
    IMAGES,
    SELECTOR.showing(With(|it| labels::plain(it.at("spec.selector")))),
];

#[rustfmt::skip]
pub(super) const STATEFUL_SET: &[Spec] = &[
    NAME,
    text("Ready", With(ready), "How many of the desired pods are ready."),
    AGE,
    CONTAINERS,
    IMAGES,
];

#[rustfmt::skip]
pub(super) const DAEMON_SET: &[Spec] = &[
    NAME,
    integer("Desired", Int("status.desiredNumberScheduled"), "How many nodes should have a pod."),
    integer("Current", Int("status.currentNumberScheduled"), "How many of these nodes have one."),
    integer("Ready", Int("status.numberReady"), "How many of these pods are ready."),
    integer("Up-to-date", Int("status.updatedNumberScheduled"), "How many of these pods are of the newest template."),
    integer("Available", Int("status.numberAvailable"), "How many of these pods have been ready for long enough."),
    text("Node Selector", Labels("spec.template.spec.nodeSelector"), "The node selector."),
    AGE,
    CONTAINERS,
    IMAGES,
    SELECTOR,
];

#[rustfmt::skip]
pub(super) const REVISION: &[Spec] = &[
    NAME,
    text("Controller", With(controller), "The controller that owns the revision."),
    text("Revision", Int("revision"), "The number of the revision."),
    AGE,
];

#[rustfmt::skip]
pub(super) const DISRUPTION_BUDGET: &[Spec] = &[
    NAME,
    text("Min Available", With(|it| bound(it, "spec.minAvailable")), "How many pods must stay available."),
    text("Max Unavailable", With(|it| bound(it, "spec.maxUnavailable")), "How many pods may be unavailable."),
    integer("Allowed Disruptions", Int("status.disruptionsAllowed"), "How many pods may be evicted now."),
    AGE,
];

fn ready(workload: &Value) -> String {
    let ready = workload.int("status.readyReplicas");
    format!("{ready}/{}", workload.int_or("spec.replicas", 1))
}

/// The controlling owner, as in `daemonset.apps/a`.
fn controller(revision: &Value) -> String {
    let owners = revision.list("metadata.ownerReferences");
    let Some(owner) = owners.iter().find(|it| it.is("controller")) else {
        return "<none>".into();
    };
    let kind = owner.text("kind").to_lowercase();
    let name = owner.text("name");
    match owner.text("apiVersion").split_once('/') {
        Some((group, _)) => format!("{kind}.{}/{name}", group.to_lowercase()),
        None if kind.is_empty() => name.to_owned(),
        None => format!("{kind}/{name}"),
    }
}

fn bound(budget: &Value, path: &str) -> String {
    match budget.at(path) {
        Value::Null => "N/A".into(),
        bound => shown(bound),
    }
}

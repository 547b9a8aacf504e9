//! Table columns of Dynamic Resource Allocation (DRA) kinds, such as ResourceClaim and ResourceSlice.

use serde_json::Value;

use super::column::Cell::{SinceOr, Text, With};
use super::column::{AGE, NAME, Spec, text};
use super::get::Get as _;

#[rustfmt::skip]
pub(super) const CLAIM: &[Spec] = &[
    NAME,
    text("State", With(state), "Whether the claim has devices, and is in use."),
    AGE,
];

#[rustfmt::skip]
pub(super) const SLICE: &[Spec] = &[
    NAME,
    text("Node", Text("spec.nodeName"), "The node that has the devices."),
    text("Driver", Text("spec.driver"), "The driver of the devices."),
    text("Pool", Text("spec.pool.name"), "The pool that the devices belong to."),
    AGE,
];

#[rustfmt::skip]
pub(super) const TAINT_RULE: &[Spec] = &[
    NAME,
    text("Key", Text("spec.taint.key"), "The key of the taint."),
    text("Value", Text("spec.taint.value"), "The value of the taint."),
    text("Effect", Text("spec.taint.effect"), "What the taint does to pods."),
    text("TimeAdded", SinceOr("spec.taint.timeAdded", ""), "The time since the taint was added."),
    AGE,
];

fn state(claim: &Value) -> String {
    let is_terminating = claim.has("metadata.deletionTimestamp");
    let mut states = Vec::new();
    if is_terminating {
        states.push("deleted");
    }
    if claim.has("status.allocation") {
        states.push("allocated");
        if !claim.list("status.reservedFor").is_empty() {
            states.push("reserved");
        }
    } else if !is_terminating {
        states.push("pending");
    }
    states.join(",")
}

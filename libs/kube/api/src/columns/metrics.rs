//! Table columns of NodeMetrics and PodMetrics, matching metrics-server (`pkg/api/table.go`).

use serde_json::Value;

use super::column::Cell::{Text, With};
use super::column::{NAME, Spec, text};
use super::get::Get as _;
use crate::quantity::Quantity;

#[rustfmt::skip]
pub(super) const NODE: &[Spec] = &[
    NAME,
    text("cpu", With(|it| it.quantity("usage.cpu")), "CPU usage, averaged over the window."),
    text("memory", With(|it| it.quantity("usage.memory")), "The memory in use at the end of the window."),
    text("Window", Text("window"), "The window over which CPU usage was measured."),
];

#[rustfmt::skip]
pub(super) const POD: &[Spec] = &[
    NAME,
    text("cpu", With(|it| sum(it, "usage.cpu")), "CPU usage, averaged over the window."),
    text("memory", With(|it| sum(it, "usage.memory")), "The memory in use at the end of the window."),
    text("Window", Text("window"), "The window over which CPU usage was measured."),
];

/// The total usage of all containers.
fn sum(object: &Value, path: &str) -> String {
    let mut sum = Quantity::default();
    let containers = object.list("containers").iter();
    for used in containers.filter_map(|it| Quantity::parse(it.text(path)).ok()) {
        sum.add(&used);
    }
    sum.to_string()
}

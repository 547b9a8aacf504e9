//! Table columns of NodeMetrics and PodMetrics, matching metrics-server (`pkg/api/table.go`).

use serde_json::Value;

use super::column::{NAME, text};
use super::get::Get as _;
use super::{Builtin, Column};
use crate::quantity::Quantity;

pub(super) fn kind(kind: &str) -> Option<&'static Builtin> {
    match kind {
        "NodeMetrics" => Some(&NODE),
        "PodMetrics" => Some(&POD),
        _ => None,
    }
}

const COLUMNS: [Column; 4] = [
    NAME,
    text("cpu", "CPU usage, averaged over the window."),
    text("memory", "The memory in use at the end of the window."),
    text("Window", "The window over which CPU usage was measured."),
];

static NODE: Builtin = Builtin {
    columns: &COLUMNS,
    cells: |object, _| {
        vec![
            object.name(),
            object.quantity("usage.cpu").into(),
            object.quantity("usage.memory").into(),
            object.cell("window"),
        ]
    },
    conditions: None,
};

static POD: Builtin = Builtin {
    columns: &COLUMNS,
    cells: |object, _| {
        vec![
            object.name(),
            sum(object, "usage.cpu").into(),
            sum(object, "usage.memory").into(),
            object.cell("window"),
        ]
    },
    conditions: None,
};

/// The total usage of all containers.
fn sum(object: &Value, path: &str) -> String {
    let mut sum = Quantity::default();
    let containers = object.list("containers").iter();
    for used in containers.filter_map(|it| Quantity::parse(it.text(path)).ok()) {
        sum.add(&used);
    }
    sum.to_string()
}

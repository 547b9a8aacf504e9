//! Decides which node ports a write of a Service has to reserve.

use std::collections::{HashMap, HashSet};

use api::unstructured::{int, items};
use serde_json::Value;

use super::{can_have_node_ports, needs_health_check, needs_ports};

/// One node port to reserve.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Need {
    /// The requested number, or 0 for any.
    pub(super) number: i64,
    /// The indexes in `spec.ports` that get it. Empty for `healthCheckNodePort`.
    pub(super) ports: Vec<usize>,
}

/// Returns what a spec needs, given the stored spec or null.
pub(super) fn needs(spec: &Value, before: &Value) -> Vec<Need> {
    let mut needs = match (can_have_node_ports(spec), before.is_null()) {
        (false, _) => Vec::new(),
        (true, true) => on_create(spec),
        (true, false) => on_update(spec, before),
    };
    if needs_health_check(spec) && !needs_health_check(before) {
        needs.push(Need {
            number: int(&spec["healthCheckNodePort"]),
            ports: Vec::new(),
        });
    }
    needs
}

/// The ports that have, or are to get, a node port.
fn exposed(spec: &Value) -> impl Iterator<Item = (usize, &Value, i64)> {
    let ports = items(&spec["ports"]).iter().enumerate();
    let ports = ports.map(|(at, port)| (at, port, int(&port["nodePort"])));
    ports.filter(|(_, _, number)| *number != 0 || needs_ports(spec))
}

/// Ports of one number, such as TCP and UDP 53, share a node port unless they request different ones.
fn on_create(spec: &Value) -> Vec<Need> {
    let mut requested = HashMap::new();
    for (_, port, number) in exposed(spec).filter(|(_, _, number)| *number != 0) {
        requested.entry(int(&port["port"])).or_insert(number);
    }
    let mut needs: Vec<Need> = Vec::new();
    let mut shared = HashMap::new();
    for (at, port, number) in exposed(spec) {
        let port = int(&port["port"]);
        let number = match number {
            0 => requested.get(&port).copied().unwrap_or(0),
            number => number,
        };
        let need = *shared.entry((port, number)).or_insert_with(|| {
            let ports = Vec::new();
            needs.push(Need { number, ports });
            needs.len() - 1
        });
        needs[need].ports.push(at);
    }
    needs
}

/// Each port without a node port gets its own. Numbers that the Service already holds stay reserved.
fn on_update(spec: &Value, before: &Value) -> Vec<Need> {
    let stored = items(&before["ports"]).iter();
    let mut held: HashSet<i64> = stored.map(|it| int(&it["nodePort"])).collect();
    let missing = exposed(spec).filter(|(_, _, number)| *number == 0 || held.insert(*number));
    let need = |(at, _, number)| Need {
        number,
        ports: vec![at],
    };
    missing.map(need).collect()
}

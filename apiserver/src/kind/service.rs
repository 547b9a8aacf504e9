//! Services: the addresses and ports that they get.
//!
//! ```text
//! rules ─▶ prepare   what a client leaves out stays as it was; what another type cannot have goes
//! store ─▶ claim     families, addresses (IPAddress objects), ports (a bitmap in the store)
//!            │
//!            ├── the write has happened ─▶ settle: what the service does not have any more is free
//!            └── it has not             ─▶ undo: what was claimed is free again
//! repair ─▶ what crashed between the two
//! ```
//!
//! Source: upstream's `pkg/registry/core/service` (`storage/alloc.go`, `ipallocator`, `portallocator`).

mod addresses;
mod claim;
mod ports;
mod prepare;
mod publish;
mod range;
mod repair;

pub use claim::{Claims, claim, release};
pub use prepare::{prepare_create, prepare_update};
pub use publish::{Reconciler, run, run_with};
pub use range::{Cidr, Ranges};

use api::validate::tree::{items, text};
use serde_json::Value;

use crate::registry::Endpoint;

/// Whether an endpoint is that of services.
#[must_use]
pub fn is_service(endpoint: &Endpoint) -> bool {
    (&*endpoint.group, &*endpoint.plural) == ("", "services")
}

fn is_headless(spec: &Value) -> bool {
    text(&spec["clusterIP"]) == "None"
}

fn needs_address(spec: &Value) -> bool {
    matches!(
        text(&spec["type"]),
        "ClusterIP" | "NodePort" | "LoadBalancer"
    )
}

fn needs_ports(spec: &Value) -> bool {
    match text(&spec["type"]) {
        "NodePort" => true,
        "LoadBalancer" => spec["allocateLoadBalancerNodePorts"] != false,
        _ => false,
    }
}

fn needs_health_check(spec: &Value) -> bool {
    text(&spec["type"]) == "LoadBalancer" && text(&spec["externalTrafficPolicy"]) == "Local"
}

/// The addresses that a service has been given.
fn held(spec: &Value) -> impl Iterator<Item = &str> {
    items(&spec["clusterIPs"])
        .iter()
        .map(text)
        .filter(|ip| *ip != "None" && !ip.is_empty())
}

/// The ports on nodes that a service has been given.
fn held_ports(spec: &Value) -> Vec<u16> {
    let ports = items(&spec["ports"]).iter().map(|port| &port["nodePort"]);
    let all = ports.chain([&spec["healthCheckNodePort"]]);
    let mut numbers: Vec<u16> = all
        .filter_map(|number| u16::try_from(number.as_u64()?).ok())
        .filter(|number| *number != 0)
        .collect();
    // One number may serve several protocols.
    numbers.sort_unstable();
    numbers.dedup();
    numbers
}

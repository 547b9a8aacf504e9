//! The Service strategy: allocation of ClusterIPs and node ports.
//!
//! ```text
//! strategy ─▶ prepare   keeps allocated values that an update omits; drops fields that the new type cannot have
//! store ────▶ claim     allocates IP families, ClusterIPs (IPAddress objects), node ports (a bitmap in the store)
//!               │
//!               ├── the write succeeded ─▶ settle: releases what the Service no longer uses
//!               └── the write failed    ─▶ undo: releases what was just allocated
//! repair ───▶ fixes what a crash between the two left behind
//! ```
//!
//! Source: Kubernetes' `pkg/registry/core/service` (`storage/alloc.go`, `ipallocator`, `portallocator`).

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

use crate::registry::ServedResource;

/// Whether an endpoint is that of services.
#[must_use]
pub fn is_service(endpoint: &ServedResource) -> bool {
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

/// Returns a Service's allocated ClusterIPs.
fn held(spec: &Value) -> impl Iterator<Item = &str> {
    items(&spec["clusterIPs"])
        .iter()
        .map(text)
        .filter(|ip| *ip != "None" && !ip.is_empty())
}

/// Returns a Service's allocated node ports.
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

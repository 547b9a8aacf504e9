//! The Service strategy: allocation of ClusterIPs and node ports.
//!
//! ```text
//! prepare    keeps the allocated values that an update omits
//! families   completes ipFamilyPolicy and ipFamilies
//! allocator  reserves ClusterIPs (IPAddress objects) and node ports (a bitmap in the store)
//! prepare    drops the fields that a new type cannot have
//! validation, admission, the write
//!   ├── succeeded ─▶ releases what the Service no longer uses
//!   └── failed    ─▶ releases what was just reserved
//! ```
//!
//! `controllers::service_repair` releases what a crash in between left behind.

pub(crate) mod addresses;
mod allocator;
mod families;
mod node_ports;
pub(crate) mod ports;
mod prepare;

pub(crate) use crate::service_range::{Cidr, Ranges};

use api::unstructured::{items, text};
use serde_json::Value;

use super::deletion::Deletion;
use super::strategy::{Allocator, Strategy, Subresource};

pub(super) const SERVICE: Strategy = Strategy {
    create_on_update: true,
    allocator: Some(Allocator {
        reserve: |io, new, old| Box::pin(allocator::reserve(io, new, old)),
        release: |io, service, except| Box::pin(allocator::release(io, service, except)),
    }),
    prepare_update: |_, new, old| prepare::drop_type_dependents(new, old),
    subresources: &[Subresource::STATUS],
    deletion: Deletion::RETURNS_OBJECT,
    ..Strategy::DEFAULT
};

fn is_headless(spec: &Value) -> bool {
    text(&spec["clusterIP"]) == "None"
}

fn needs_address(spec: &Value) -> bool {
    spec["type"] != "ExternalName"
}

fn can_have_node_ports(spec: &Value) -> bool {
    matches!(text(&spec["type"]), "NodePort" | "LoadBalancer")
}

/// Whether the ports that name no node port get one.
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
pub(crate) fn held(spec: &Value) -> impl Iterator<Item = &str> {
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
    // One port may be used for several protocols.
    numbers.sort_unstable();
    numbers.dedup();
    numbers
}

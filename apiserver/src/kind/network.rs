//! Strategies of Endpoints, EndpointSlice and the kinds of `networking.k8s.io`.

use api::unstructured::items;
use api::validate::name;
use serde_json::Value;

use super::strategy::{SPEC, Strategy, Subresource, increment_generation, items_mut};

const HOSTNAME: &str = "kubernetes.io/hostname";

pub(super) const ENDPOINTS: Strategy = Strategy {
    create_on_update: true,
    needs_baseline: false,
    ..Strategy::DEFAULT
};

pub(super) const ENDPOINT_SLICE: Strategy = Strategy {
    generation: Some(&["/addressType", "/endpoints", "/ports", "/metadata/labels"]),
    needs_baseline: false,
    prepare_create: |_, new| drop_topology(new, &Value::Null),
    prepare_update: |_, new, old| {
        if new["endpoints"] != old["endpoints"] {
            increment_generation(new, old);
            drop_topology(new, old);
        }
    },
    ..Strategy::DEFAULT
};

pub(super) const INGRESS: Strategy = Strategy::SPEC_AND_STATUS;

pub(super) const IP_ADDRESS: Strategy = Strategy {
    generate_name: str::to_owned,
    ..Strategy::DEFAULT
};

/// IngressClass and NetworkPolicy.
pub(super) const SPEC_ONLY: Strategy = Strategy {
    generation: SPEC,
    ..Strategy::DEFAULT
};

pub(super) const SERVICE_CIDR: Strategy = Strategy {
    subresources: &[Subresource::STATUS_ONLY],
    ..Strategy::DEFAULT
};

/// Drops `deprecatedTopology`, which v1 cannot write. A node name that was stored in it moves to `nodeName`.
fn drop_topology(new: &mut Value, old: &Value) {
    let is_stored = |node: &str| {
        let mut endpoints = items(&old["endpoints"]).iter();
        endpoints.any(|it| it["deprecatedTopology"][HOSTNAME] == node)
    };
    for endpoint in items_mut(new, "/endpoints").filter_map(Value::as_object_mut) {
        let topology = endpoint.remove("deprecatedTopology").unwrap_or_default();
        if let Some(node) = topology[HOSTNAME].as_str()
            && is_stored(node)
            && name::is_subdomain_name(node, false).is_empty()
        {
            endpoint.entry("nodeName").or_insert_with(|| node.into());
        }
    }
}

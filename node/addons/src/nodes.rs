//! What the controllers need to know of Nodes.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Node;
use serde::de::DeserializeOwned;

/// Marks the Node of a server. A worker cannot give itself this label.
pub const SERVER_LABEL: &str = "node-role.kubernetes.io/control-plane";
const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// A Node, without the fields that change with every heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeInfo {
    /// Its ExternalIP, or else its InternalIP.
    pub address: Option<String>,
    /// Whether it is Ready.
    pub is_ready: bool,
    /// Whether it has the label that excludes it from load balancers.
    pub is_excluded: bool,
    /// The annotations under `pintle.io/`.
    pub reports: BTreeMap<String, String>,
}

impl NodeInfo {
    /// Reduces a Node.
    #[must_use]
    pub fn of(node: Node) -> Self {
        let status = node.status.unwrap_or_default();
        let addresses = status.addresses.unwrap_or_default();
        let find = |kind: &str| addresses.iter().find(|it| it.type_ == kind);
        let address = find("ExternalIP").or_else(|| find("InternalIP"));
        let mut conditions = status.conditions.iter().flatten();
        let mut reports = node.metadata.annotations.unwrap_or_default();
        reports.retain(|key, _| key.starts_with("pintle.io/"));
        Self {
            address: address.map(|it| it.address.clone()),
            is_ready: conditions.any(|it| it.type_ == "Ready" && it.status == "True"),
            is_excluded: node
                .metadata
                .labels
                .is_some_and(|it| it.contains_key(EXCLUDED)),
            reports,
        }
    }

    /// As [`Self::of`], with the node's ExternalIP, or else its InternalIP, of each IP family.
    #[must_use]
    pub fn with_addresses(node: Node) -> (Self, Vec<String>) {
        let listed = node
            .status
            .as_ref()
            .and_then(|it| it.addresses.as_deref())
            .unwrap_or_default();
        let mut addresses: Vec<String> = Vec::new();
        for kind in ["ExternalIP", "InternalIP"] {
            for found in listed.iter().filter(|it| it.type_ == kind) {
                if addresses
                    .iter()
                    .all(|it| family(it) != family(&found.address))
                {
                    addresses.push(found.address.clone());
                }
            }
        }
        (Self::of(node), addresses)
    }

    /// An agent's report; `None` if there is none, or it is malformed.
    #[must_use]
    pub fn report<T: DeserializeOwned>(&self, annotation: &str) -> Option<T> {
        serde_json::from_str(self.reports.get(annotation)?).ok()
    }
}

/// The IP family of an address, as in a Service's `ipFamilies`.
pub(crate) fn family(address: &str) -> &'static str {
    if address.contains(':') {
        "IPv6"
    } else {
        "IPv4"
    }
}

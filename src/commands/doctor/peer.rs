//! Another node, as the path checks see it, and their findings about it.

use std::net::IpAddr;

use nftables::Prefix;
use proxy::wireguard::{DEFAULT_PORT, KEY_ANNOTATION, PORT_ANNOTATION};
use reconcile::call::{array, text};
use serde_json::Value;

use crate::running::preflight::Status;

const DEFAULT_KUBELET_PORT: u16 = 10250;

pub(super) struct Peer {
    pub(super) name: String,
    pub(super) is_ready: bool,
    pub(super) internal: Vec<IpAddr>,
    pub(super) external: Vec<IpAddr>,
    pub(super) pods: Vec<Prefix>,
    pub(super) kubelet_port: u16,
    pub(super) wireguard_key: Option<String>,
    pub(super) wireguard_port: u16,
}

/// The result of a check. It does not name the machine, so that equal ones can be merged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Finding {
    pub(super) check: &'static str,
    pub(super) status: Status,
    pub(super) message: String,
}

impl Peer {
    pub(super) fn of(node: &Value) -> Self {
        let addresses = |kind: &str| -> Vec<IpAddr> {
            let all = array(node, "/status/addresses").iter();
            let matching = all.filter(|it| it["type"] == kind);
            matching
                .filter_map(|it| text(it, "/address").parse().ok())
                .collect()
        };
        let mut conditions = array(node, "/status/conditions").iter();
        let pods = array(node, "/spec/podCIDRs").iter();
        let kubelet_port = node["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"].as_u64();
        let kubelet_port = kubelet_port.and_then(|it| u16::try_from(it).ok());
        let annotations = &node["metadata"]["annotations"];
        let wireguard_port = annotations[PORT_ANNOTATION].as_str();
        Self {
            name: text(node, "/metadata/name").to_owned(),
            is_ready: conditions.any(|it| it["type"] == "Ready" && it["status"] == "True"),
            internal: addresses("InternalIP"),
            external: addresses("ExternalIP"),
            pods: pods.filter_map(|it| it.as_str()?.parse().ok()).collect(),
            kubelet_port: kubelet_port
                .filter(|it| *it != 0)
                .unwrap_or(DEFAULT_KUBELET_PORT),
            wireguard_key: annotations[KEY_ANNOTATION].as_str().map(str::to_owned),
            wireguard_port: wireguard_port
                .and_then(|it| it.parse().ok())
                .unwrap_or(DEFAULT_PORT),
        }
    }

    /// Its address in the family of `pods`, or else its first.
    pub(super) fn address_for(&self, pods: Prefix) -> Option<IpAddr> {
        let same = self
            .internal
            .iter()
            .find(|it| it.is_ipv6() == pods.is_ipv6());
        same.or(self.internal.first()).copied()
    }
}

impl Finding {
    pub(super) fn new(check: &'static str, status: Status, message: impl Into<String>) -> Self {
        Self {
            check,
            status,
            message: message.into(),
        }
    }
}

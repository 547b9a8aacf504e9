//! The informer of the pods' addresses, which tell an endpoint's namespace.

use std::net::IpAddr;

use addons::informer::{Changes, Informer, in_process};
use k8s_openapi::api::core::v1::{Pod, PodIP};
use kube::api::{ApiResource, Object};
use kube::{Api, Client};
use serde::Deserialize;

#[derive(Clone, Debug, Deserialize)]
struct Spec {
    #[serde(default, rename = "hostNetwork")]
    has_host_network: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Status {
    phase: String,
    #[serde(rename = "podIPs")]
    addresses: Vec<PodIP>,
}

pub(super) fn watch((changes, client): (&Changes, &Client)) -> Informer<Vec<IpAddr>> {
    let api = Api::all_with(client.clone(), &ApiResource::erase::<Pod>(&()));
    changes.watch(api, in_process(), addresses)
}

/// A finished pod has given its addresses back, and one on the host's network has none of its own.
fn addresses(pod: Object<Spec, Status>) -> Vec<IpAddr> {
    let status = pod.status.unwrap_or_default();
    if pod.spec.has_host_network || matches!(&*status.phase, "Succeeded" | "Failed") {
        return Vec::new();
    }
    let listed = status.addresses.iter();
    listed.filter_map(|it| it.ip.parse().ok()).collect()
}

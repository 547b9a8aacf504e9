//! Builds the `subsets` of an Endpoints object: addresses grouped by port, in a canonical order, so that the same pods
//! always yield the same object.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{EndpointAddress, EndpointPort, EndpointSubset, Service};

use crate::endpoint_slice::endpoint::{hostname, is_listed, port_of, publishes_all, target};
use crate::pod_summary::PodSummary;
use crate::pods;

/// The most addresses in one object. Beyond that, ready ones are preferred.
const MAX_ADDRESSES: usize = 1000;

/// The subsets of a service.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Subsets {
    /// One subset for each set of ports.
    pub(crate) all: Vec<EndpointSubset>,
    /// Whether the addresses were truncated.
    pub(crate) is_cut: bool,
}

/// Sortable ports: name, number, protocol, application protocol.
type Ports = Vec<(Option<String>, i32, String, Option<String>)>;

/// The subsets of the pods that a service selects.
pub(crate) fn build(service: &Service, pods: &[Arc<PodSummary>]) -> Subsets {
    let all = publishes_all(service);
    let mut entries: Vec<(bool, EndpointAddress, Ports)> = pods
        .iter()
        .filter(|pod| is_listed(pod, all))
        .filter_map(|pod| {
            let ready = all || pods::is_ready(pod);
            Some((ready, address(service, pod)?, ports(service, pod)?))
        })
        .collect();
    entries.sort_by(|a, b| (!a.0, &a.1.ip).cmp(&(!b.0, &b.1.ip)));
    let is_cut = entries.len() > MAX_ADDRESSES;
    entries.truncate(MAX_ADDRESSES);
    let mut subsets: BTreeMap<Ports, EndpointSubset> = BTreeMap::new();
    for (ready, address, ports) in entries {
        let subset = subsets.entry(ports).or_default();
        let addresses = if ready {
            &mut subset.addresses
        } else {
            &mut subset.not_ready_addresses
        };
        addresses.get_or_insert_default().push(address);
    }
    let with_ports = |(ports, subset): (Ports, EndpointSubset)| {
        let port = |(name, port, protocol, app_protocol)| EndpointPort {
            app_protocol,
            name,
            port,
            protocol: Some(protocol),
        };
        let ports: Vec<_> = ports.into_iter().map(port).collect();
        EndpointSubset {
            ports: Some(ports).filter(|ports| !ports.is_empty()),
            ..subset
        }
    };
    Subsets {
        all: subsets.into_iter().map(with_ports).collect(),
        is_cut,
    }
}

/// The ports of a pod; `None` if the service has ports, and the pod none of them.
fn ports(service: &Service, pod: &PodSummary) -> Option<Ports> {
    let wanted = service
        .spec
        .as_ref()
        .and_then(|spec| spec.ports.as_deref())
        .unwrap_or_default();
    let mut found: Ports = wanted
        .iter()
        .filter_map(|port| {
            let protocol = port.protocol.clone().unwrap_or_else(|| "TCP".to_owned());
            let name = port.name.clone().filter(|name| !name.is_empty());
            Some((
                name,
                port_of(pod, port)?,
                protocol,
                port.app_protocol.clone(),
            ))
        })
        .collect();
    found.sort();
    (wanted.is_empty() || !found.is_empty()).then_some(found)
}

fn address(service: &Service, pod: &PodSummary) -> Option<EndpointAddress> {
    let spec = service.spec.as_ref()?;
    let addresses = &pod.ips;
    let own = spec
        .cluster_ip
        .as_deref()
        .and_then(|it| it.parse::<std::net::IpAddr>().ok());
    let is_ipv4 = match spec.ip_families.as_ref().and_then(|all| all.first()) {
        Some(family) => family == "IPv4",
        None => own.as_ref().or(addresses.first())?.is_ipv4(),
    };
    let address = addresses
        .iter()
        .find(|address| address.is_ipv4() == is_ipv4)?;
    Some(EndpointAddress {
        hostname: hostname(pod, service),
        ip: address.to_string(),
        node_name: Some(pods::node(pod).to_owned()).filter(|node| !node.is_empty()),
        target_ref: Some(target(pod)),
    })
}

//! Converts a Service's pods to EndpointSlice endpoints: addresses, ports, conditions and topology hints.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Node, ObjectReference, Service, ServicePort};
use k8s_openapi::api::discovery::v1::{
    Endpoint, EndpointConditions, EndpointHints, EndpointPort, EndpointSlice, ForNode, ForZone,
};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;
use kube::core::ObjectMeta;

use super::pack::{HEADLESS, MANAGED_BY, SERVICE, Wanted};
use crate::object::Object as _;
use crate::pod_summary::PodSummary;
use crate::{owner, pods};

pub(crate) const ZONE: &str = "topology.kubernetes.io/zone";

/// The pod fields that affect endpoints; changes to other fields trigger no reconcile.
pub(crate) fn relevant_fields(pod: &PodSummary) -> impl PartialEq {
    (
        &pod.labels,
        &pod.uid,
        pods::is_ready(pod),
        pods::is_finished(pod),
        pod.deletion_timestamp.is_some(),
        &pod.ips,
        &pod.node,
        &pod.hostname,
    )
}

/// Whether a pod is listed in endpoints at all.
pub(crate) fn is_listed(pod: &PodSummary, with_terminating: bool) -> bool {
    let is_terminating = pod.deletion_timestamp.is_some();
    !pods::is_finished(pod) && !pod.ips.is_empty() && (with_terminating || !is_terminating)
}

/// The selector of a Service whose endpoints the controllers maintain.
pub(crate) fn selector(service: &Service) -> Option<&BTreeMap<String, String>> {
    let spec = service.spec.as_ref()?;
    let is_external = spec.type_.as_deref() == Some("ExternalName");
    spec.selector.as_ref().filter(|_| !is_external)
}

/// Whether a Service has no ClusterIP.
pub(crate) fn is_headless(service: &Service) -> bool {
    let address = service
        .spec
        .as_ref()
        .and_then(|spec| spec.cluster_ip.as_deref());
    address.is_none_or(|address| address.is_empty() || address == "None")
}

/// Resolves the `targetPort` of a Service's port on a pod.
pub(crate) fn port_of(pod: &PodSummary, port: &ServicePort) -> Option<i32> {
    let name = match &port.target_port {
        None => return Some(port.port),
        Some(IntOrString::Int(0)) => return Some(port.port),
        Some(IntOrString::Int(number)) => return Some(*number),
        Some(IntOrString::String(name)) => name,
    };
    let ports = pod.ports.iter().flat_map(|it| it.iter());
    let protocol = port.protocol.as_deref().unwrap_or("TCP");
    let mut ports = ports.filter(|it| it.protocol.as_deref().unwrap_or("TCP") == protocol);
    let found = ports.find(|it| it.name.as_deref() == Some(name));
    found.map(|it| it.container_port)
}

/// The pod's hostname, if its subdomain is this Service.
pub(crate) fn hostname(pod: &PodSummary, service: &Service) -> Option<String> {
    let is_within = *pod.subdomain == service.metadata().name;
    (is_within && !pod.hostname.is_empty()).then(|| pod.hostname.to_string())
}

/// The address types of a Service's slices.
pub(super) fn address_types(service: &Service) -> Vec<String> {
    let spec = service.spec.clone().unwrap_or_default();
    let families = spec.ip_families.unwrap_or_default();
    if !families.is_empty() {
        return families;
    }
    let address = spec
        .cluster_ip
        .and_then(|address| address.parse::<IpAddr>().ok());
    let kinds: &[&str] = match address {
        Some(IpAddr::V4(_)) => &["IPv4"],
        Some(IpAddr::V6(_)) => &["IPv6"],
        None => &["IPv4", "IPv6"],
    };
    kinds.iter().map(|kind| (*kind).to_owned()).collect()
}

/// A slice of the service without ports and endpoints.
pub(super) fn template(service: &Service, manager: &str, kind: &str) -> EndpointSlice {
    let mut labels = service.labels().clone();
    labels.remove(HEADLESS);
    if is_headless(service) {
        labels.insert(HEADLESS.to_owned(), String::new());
    }
    labels.insert(SERVICE.to_owned(), service.name_any());
    labels.insert(MANAGED_BY.to_owned(), manager.to_owned());
    EndpointSlice {
        address_type: kind.to_owned(),
        metadata: ObjectMeta {
            generate_name: Some(format!("{}-", service.name_any())),
            namespace: service.namespace(),
            labels: Some(labels),
            owner_references: Some(vec![owner::reference(service)]),
            ..ObjectMeta::default()
        },
        ..EndpointSlice::default()
    }
}

/// The desired endpoints of one address type, grouped by their ports.
pub(super) fn wanted(
    service: &Service,
    pods: &[Arc<PodSummary>],
    node: impl Fn(&str) -> Option<Arc<Node>>,
    kind: &str,
) -> Vec<Wanted> {
    let publishes_all = publishes_all(service);
    let mut all: Vec<Wanted> = Vec::new();
    // Replicas declare the same ports, which are resolved once.
    let mut declared_ports = None;
    let mut group = 0;
    for pod in pods.iter().filter(|pod| is_listed(pod, true)) {
        let node = node(pods::node(pod));
        // The Service is enqueued again when the node appears.
        if node.is_none() && !publishes_all {
            continue;
        }
        let Some(endpoint) = endpoint(service, pod, node.as_deref(), kind) else {
            continue;
        };
        if declared_ports != Some(&pod.ports) {
            declared_ports = Some(&pod.ports);
            group = find_or_add_group(&mut all, ports(service, pod));
        }
        all[group].endpoints.push(endpoint);
    }
    all
}

/// Returns the position of the group with these ports.
fn find_or_add_group(groups: &mut Vec<Wanted>, ports: Vec<EndpointPort>) -> usize {
    if let Some(position) = groups.iter().position(|group| group.ports == ports) {
        return position;
    }
    let endpoints = Vec::new();
    groups.push(Wanted { ports, endpoints });
    groups.len() - 1
}

/// Whether the Service sets `publishNotReadyAddresses`.
pub(crate) fn publishes_all(service: &Service) -> bool {
    let spec = service.spec.as_ref();
    spec.and_then(|spec| spec.publish_not_ready_addresses) == Some(true)
}

fn ports(service: &Service, pod: &PodSummary) -> Vec<EndpointPort> {
    let ports = service.spec.as_ref().and_then(|spec| spec.ports.as_ref());
    let ports = ports.into_iter().flatten().filter_map(|port| {
        Some(EndpointPort {
            app_protocol: port.app_protocol.clone(),
            name: Some(port.name.clone().unwrap_or_default()),
            port: Some(port_of(pod, port)?),
            protocol: Some(port.protocol.clone().unwrap_or_else(|| "TCP".to_owned())),
        })
    });
    ports.collect()
}

fn endpoint(
    service: &Service,
    pod: &PodSummary,
    node: Option<&Node>,
    kind: &str,
) -> Option<Endpoint> {
    let addresses = pod.ips.iter().filter(|it| it.is_ipv4() == (kind == "IPv4"));
    let addresses: Vec<String> = addresses.map(ToString::to_string).collect();
    if addresses.is_empty() {
        return None;
    }
    let (serving, terminating) = (pods::is_ready(pod), pod.deletion_timestamp.is_some());
    let ready = publishes_all(service) || (serving && !terminating);
    let zone = node
        .and_then(|node| reconcile::labels::get(node.labels(), ZONE))
        .filter(|zone| !zone.is_empty());
    let node = Some(pods::node(pod).to_owned()).filter(|node| !node.is_empty());
    Some(Endpoint {
        addresses,
        conditions: Some(EndpointConditions {
            ready: Some(ready),
            serving: Some(serving),
            terminating: Some(terminating),
        }),
        deprecated_topology: None,
        hints: hints(service, zone, node.as_ref()).filter(|_| ready),
        hostname: hostname(pod, service),
        node_name: node,
        target_ref: Some(target(pod)),
        zone: zone.cloned(),
    })
}

/// The `targetRef` of a pod's endpoints.
pub(crate) fn target(pod: &PodSummary) -> ObjectReference {
    ObjectReference {
        api_version: None,
        ..pod.object_ref()
    }
}

/// The topology hints for the Service's `trafficDistribution`.
fn hints(service: &Service, zone: Option<&String>, node: Option<&String>) -> Option<EndpointHints> {
    let spec = service.spec.as_ref()?;
    let by_node = match spec.traffic_distribution.as_deref()? {
        "PreferClose" | "PreferSameZone" => false,
        "PreferSameNode" => true,
        _ => return None,
    };
    let for_zones = zone.map(|name| vec![ForZone { name: name.clone() }]);
    let node = node.filter(|_| by_node);
    let for_nodes = node.map(|name| vec![ForNode { name: name.clone() }]);
    let is_any = for_zones.is_some() || for_nodes.is_some();
    is_any.then_some(EndpointHints {
        for_nodes,
        for_zones,
    })
}

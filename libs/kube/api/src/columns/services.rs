//! Table columns of Service, Endpoints and EndpointSlice.

use std::collections::BTreeSet;

use serde_json::Value;

use super::column::Cell::{Labels, Text, TextOr, With};
use super::column::{AGE, NAME, SELECTOR, Spec, text};
use super::get::{Get as _, some, texts};

#[rustfmt::skip]
pub(super) const SERVICE: &[Spec] = &[
    NAME,
    text("Type", TextOr("spec.type", "ClusterIP"), "How the service can be reached."),
    text("Cluster-IP", With(cluster_ip), "The address within the cluster."),
    text("External-IP", With(external), "The addresses from outside of the cluster."),
    text("Port(s)", With(|it| ports(it.list("spec.ports"))), "The ports, each with its node port after a colon."),
    AGE,
    SELECTOR.showing(Labels("spec.selector")),
];

#[rustfmt::skip]
pub(super) const ENDPOINTS: &[Spec] = &[
    NAME,
    text("Endpoints", With(|it| endpoints(it.list("subsets"))), "The addresses and ports behind the service."),
    AGE,
];

#[rustfmt::skip]
pub(super) const ENDPOINT_SLICE: &[Spec] = &[
    NAME,
    text("AddressType", Text("addressType"), "What kind of addresses they are."),
    text("Ports", With(slice_ports), "The ports of each endpoint."),
    text("Endpoints", With(slice_addresses), "The addresses of the endpoints."),
    AGE,
];

fn cluster_ip(service: &Value) -> String {
    match service.list("spec.clusterIPs").first() {
        Some(first) => first.as_str().unwrap_or_default().into(),
        None => service.text_or("spec.clusterIP", "<none>").into(),
    }
}

fn external(service: &Value) -> String {
    let given = texts(service.list("spec.externalIPs"));
    match service.text_or("spec.type", "ClusterIP") {
        "ClusterIP" | "NodePort" if given.is_empty() => "<none>".into(),
        "ClusterIP" | "NodePort" => given,
        "LoadBalancer" => match (balancer(service), given) {
            (ingress, given) if ingress.is_empty() && given.is_empty() => "<pending>".into(),
            (ingress, given) if given.is_empty() => ingress,
            (ingress, given) if ingress.is_empty() => given,
            (ingress, given) => format!("{ingress},{given}"),
        },
        "ExternalName" => service.text("spec.externalName").to_owned(),
        _ => "<unknown>".into(),
    }
}

/// The addresses that a load balancer gave, sorted, each once.
pub(super) fn balancer(object: &Value) -> String {
    let ingress = object.list("status.loadBalancer.ingress").iter();
    let addresses = ingress.map(|it| it.text_or("ip", it.text("hostname")));
    let addresses: BTreeSet<&str> = addresses.filter(|it| !it.is_empty()).collect();
    addresses.into_iter().collect::<Vec<_>>().join(",")
}

fn ports(ports: &[Value]) -> String {
    let texts: Vec<String> = ports
        .iter()
        .map(|port| {
            let (number, protocol) = (port.int("port"), port.text_or("protocol", "TCP"));
            match port.int("nodePort") {
                node @ 1.. => format!("{number}:{node}/{protocol}"),
                _ => format!("{number}/{protocol}"),
            }
        })
        .collect();
    if texts.is_empty() {
        "<none>".into()
    } else {
        texts.join(",")
    }
}

fn endpoints(subsets: &[Value]) -> String {
    if subsets.is_empty() {
        return "<none>".into();
    }
    let mut all = Vec::new();
    for subset in subsets {
        let addresses = || subset.list("addresses").iter().map(|it| it.text("ip"));
        let ports = subset.list("ports");
        if ports.is_empty() {
            all.extend(addresses().map(str::to_owned));
        }
        for port in ports {
            let port = port.int("port");
            all.extend(addresses().map(|address| {
                if address.contains(':') {
                    format!("[{address}]:{port}")
                } else {
                    format!("{address}:{port}")
                }
            }));
        }
    }
    some(&all, 3)
}

fn slice_ports(slice: &Value) -> String {
    let ports = slice.list("ports").iter();
    // A port without a name has the empty one by default.
    some_or_unset(ports.map(|port| match port.at("port").as_i64() {
        Some(number) => number.to_string(),
        None => port.text("name").to_owned(),
    }))
}

fn slice_addresses(slice: &Value) -> String {
    let endpoints = slice.list("endpoints").iter();
    let addresses = endpoints.flat_map(|it| it.list("addresses"));
    some_or_unset(addresses.map(|it| it.as_str().unwrap_or_default().to_owned()))
}

fn some_or_unset(all: impl Iterator<Item = String>) -> String {
    match some(&all.collect::<Vec<_>>(), 3) {
        none if none.is_empty() => "<unset>".into(),
        shown => shown,
    }
}

//! Service resolver: the host and port at which an APIService's Service is reached (Kubernetes' `ResolveCluster` and
//! `ResolveEndpoint`).

use rand::seq::IteratorRandom as _;
use serde_json::Value;

use crate::object;

/// A resolved host and port.
pub(super) type HostPort = (String, u16);

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[][..], Vec::as_slice)
}

fn number(value: &Value) -> Option<u16> {
    value.as_u64().and_then(|port| u16::try_from(port).ok())
}

/// The port of a service.
///
/// # Errors
/// It has no such port.
fn port(service: &Value, port: u16) -> Result<&Value, String> {
    let ports = items(&service["spec"]["ports"]);
    let found = ports.iter().find(|it| number(&it["port"]) == Some(port));
    found.ok_or_else(|| {
        let name = object::name(service);
        format!("no service port {port} found for service {name:?}")
    })
}

/// Resolves a Service to its ClusterIP.
///
/// # Errors
/// It has none, or no such port.
pub(super) fn of_service(service: &Value, asked: u16) -> Result<HostPort, String> {
    let spec = &service["spec"];
    let text = |key: &str| spec[key].as_str().unwrap_or_default();
    match text("type") {
        "ClusterIP" if text("clusterIP") == "None" => {
            Err("cannot route to service with ClusterIP \"None\"".to_owned())
        }
        "ClusterIP" | "LoadBalancer" | "NodePort" => {
            port(service, asked)?;
            Ok((text("clusterIP").to_owned(), asked))
        }
        "ExternalName" => Ok((text("externalName").to_owned(), asked)),
        other => Err(format!("unsupported service type {other:?}")),
    }
}

/// Resolves a Service to any of its ready endpoints.
///
/// # Errors
/// The Service has no usable endpoint for the port.
pub(super) fn of_endpoint(
    service: &Value,
    slices: &[Value],
    asked: u16,
) -> Result<HostPort, String> {
    let kind = service["spec"]["type"].as_str().unwrap_or_default();
    if !matches!(kind, "ClusterIP" | "LoadBalancer" | "NodePort") {
        return Err(format!("unsupported service type {kind:?}"));
    }
    let name = port(service, asked)?["name"].as_str().unwrap_or_default();
    let places = slices.iter().flat_map(|slice| {
        let port = port_named(slice, name);
        let ready = items(&slice["endpoints"]).iter().filter(|it| is_ready(it));
        let addresses = ready.filter_map(|it| it["addresses"][0].as_str());
        addresses.filter_map(move |address| Some((address.to_owned(), port?)))
    });
    let none = || {
        let name = object::name(service);
        format!("no endpoints available for service {name:?}")
    };
    places.choose(&mut rand::rng()).ok_or_else(none)
}

/// Whether any endpoint of these slices is ready, and any port of the same slice has this name.
pub(super) fn has_endpoint(slices: &[Value], name: &str) -> bool {
    let mut slices = slices.iter();
    slices.any(|slice| {
        port_named(slice, name).is_some() && items(&slice["endpoints"]).iter().any(is_ready)
    })
}

fn port_named(slice: &Value, name: &str) -> Option<u16> {
    let mut ports = items(&slice["ports"]).iter();
    let found = ports.find(|it| it["name"].as_str().unwrap_or_default() == name);
    number(&found?["port"])
}

fn is_ready(endpoint: &Value) -> bool {
    endpoint["conditions"]["ready"] != false
}

//! Service resolver: the host and port at which the Service of an APIService or a webhook is reached (Kubernetes'
//! `ResolveCluster` and `ResolveEndpoint`).

use api::unstructured::items;
use rand::seq::IteratorRandom as _;
use serde_json::Value;

use crate::cache::{Cache, Decompressor};
use crate::object;
use crate::storage::keys;

/// The storage key prefix of EndpointSlices.
pub(crate) const SLICES: &str = "endpointslices";
/// The label by which they name their Service.
pub(crate) const SERVICE: &str = "kubernetes.io/service-name";

/// A resolved host and port.
pub(crate) type HostPort = (String, u16);

/// Why a Service leads nowhere.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ResolveError {
    #[error("service {0:?} not found")]
    NotFound(String),
    #[error("no service port {0} found for service {1:?}")]
    NoPort(u16, String),
    #[error("cannot route to service with ClusterIP \"None\"")]
    Headless,
    #[error("unsupported service type {0:?}")]
    Type(String),
    #[error("no endpoints available for service {0:?}")]
    NoEndpoints(String),
}

/// Resolves a Service's port to one of its endpoints if `by_endpoint`, and otherwise to its ClusterIP.
///
/// # Errors
/// The Service does not exist, or leads nowhere.
pub(crate) fn resolve(
    cache: &Cache,
    (namespace, name): (&str, &str),
    port: u16,
    by_endpoint: bool,
) -> Result<HostPort, ResolveError> {
    let service = service(cache, namespace, name);
    let service = service.ok_or_else(|| ResolveError::NotFound(name.to_owned()))?;
    match by_endpoint {
        true => of_endpoint(&service, &slices(cache, namespace, name), port),
        false => of_service(&service, port),
    }
}

/// Returns a cached Service.
pub(crate) fn service(cache: &Cache, namespace: &str, name: &str) -> Option<Value> {
    let entry = cache
        .bucket(keys::SERVICES)
        .get(&format!("{namespace}/{name}"))?;
    entry.tree().ok()
}

/// Returns the cached EndpointSlices of a Service.
pub(crate) fn slices(cache: &Cache, namespace: &str, name: &str) -> Vec<Value> {
    let (all, prefix) = (cache.snapshot(SLICES), format!("{namespace}/"));
    let own = all
        .range(&prefix, "")
        .filter(|slice| slice.label(SERVICE) == Some(name));
    let mut decompressor = Decompressor::default();
    own.filter_map(|slice| slice.entry(&mut decompressor).tree().ok())
        .collect()
}

fn number(value: &Value) -> Option<u16> {
    value.as_u64().and_then(|port| u16::try_from(port).ok())
}

/// The port of a service.
///
/// # Errors
/// It has no such port.
fn port(service: &Value, port: u16) -> Result<&Value, ResolveError> {
    let ports = items(&service["spec"]["ports"]);
    let found = ports.iter().find(|it| number(&it["port"]) == Some(port));
    found.ok_or_else(|| ResolveError::NoPort(port, object::name(service).to_owned()))
}

/// Resolves a Service to its ClusterIP.
///
/// # Errors
/// The Service has no address, or no such port.
pub(crate) fn of_service(service: &Value, service_port: u16) -> Result<HostPort, ResolveError> {
    let spec = &service["spec"];
    let text = |key: &str| spec[key].as_str().unwrap_or_default();
    match text("type") {
        "ClusterIP" if text("clusterIP") == "None" => Err(ResolveError::Headless),
        "ClusterIP" | "LoadBalancer" | "NodePort" => {
            port(service, service_port)?;
            Ok((text("clusterIP").to_owned(), service_port))
        }
        "ExternalName" => Ok((text("externalName").to_owned(), service_port)),
        other => Err(ResolveError::Type(other.to_owned())),
    }
}

/// Resolves a Service to any of its ready endpoints.
///
/// # Errors
/// The Service has no usable endpoint for the port.
pub(crate) fn of_endpoint(
    service: &Value,
    slices: &[Value],
    service_port: u16,
) -> Result<HostPort, ResolveError> {
    let kind = service["spec"]["type"].as_str().unwrap_or_default();
    if !matches!(kind, "ClusterIP" | "LoadBalancer" | "NodePort") {
        return Err(ResolveError::Type(kind.to_owned()));
    }
    let name = port(service, service_port)?["name"]
        .as_str()
        .unwrap_or_default();
    let candidates = slices.iter().flat_map(|slice| {
        let port = port_named(slice, name);
        let ready = items(&slice["endpoints"]).iter().filter(|it| is_ready(it));
        let addresses = ready.filter_map(|it| it["addresses"][0].as_str());
        addresses.filter_map(move |address| Some((address.to_owned(), port?)))
    });
    let none = || ResolveError::NoEndpoints(object::name(service).to_owned());
    candidates.choose(&mut rand::rng()).ok_or_else(none)
}

/// Whether any endpoint of these slices is ready, and any port of the same slice has this name.
pub(crate) fn has_endpoint(slices: &[Value], name: &str) -> bool {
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

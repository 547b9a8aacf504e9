//! Resolves the backend location (scheme, host, port and path) of a request to a kubelet, pod, Service or node.

use std::net::IpAddr;

use api::unstructured::items;
use rand::Rng as _;
use serde_json::Value;

use super::{authority, container, query};
use crate::cache::{Cache, Wait};
use crate::chain::info::Info;
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::storage::keys;

/// How the backend's certificate is verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TlsMode {
    /// No TLS.
    Plain,
    /// TLS with the kubelet client certificate.
    Kubelet,
    /// TLS with the kubelet client certificate, without verifying the kubelet's.
    Unchecked,
    /// TLS without verifying the certificate.
    Insecure,
}

/// The backend that a request is proxied to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) secured: TlsMode,
    /// The node, if the backend is its kubelet.
    pub(super) node: Option<String>,
    pub(super) host: String,
    pub(super) port: u16,
    /// Percent-encoded, with a slash at its beginning unless it is empty.
    pub(super) path: String,
    /// Without its question mark.
    pub(super) query: String,
}

impl Location {
    /// Resolves the backend of a request; `None` if its pod is not scheduled yet.
    ///
    /// # Errors
    /// The target does not exist or may not be proxied to.
    pub(super) fn of(
        cache: &Cache,
        address_types: &[String],
        info: &Info,
        requested: &Query,
    ) -> Result<Option<Self>> {
        let name = &*info.name;
        match (&*info.resource, &*info.subresource) {
            ("pods", "proxy") => pod_port(cache, info).map(Some),
            ("services", _) => service(cache, info).map(Some),
            ("nodes", _) => node_port(cache, address_types, name).map(Some),
            (_, part) => {
                let pod = find(cache, "pods", "pods", &info.namespace, name)?;
                let (path, query) = match part {
                    "portforward" => ("portForward", query::ports(requested)),
                    "log" => ("containerLogs", query::log(requested, name)?),
                    part => (part, query::run(requested, part)),
                };
                let mut path = format!("/{path}/{}/{name}", info.namespace);
                if part != "portforward" {
                    path.push('/');
                    path.push_str(container::select(&pod, requested.text("container"))?);
                }
                let node = pod["spec"]["nodeName"].as_str().unwrap_or_default();
                if node.is_empty() {
                    return Ok(None);
                }
                let mut location = kubelet(cache, address_types, node)?;
                if part == "log" && requested.flag("insecureSkipTLSVerifyBackend") {
                    location.secured = TlsMode::Unchecked;
                }
                Ok(Some(Self {
                    path,
                    query,
                    ..location
                }))
            }
        }
    }

    /// Formats the host and port as a URL authority.
    pub(super) fn authority(&self) -> String {
        authority(&self.host, self.port)
    }

    /// The path and the query.
    pub(super) fn target(&self) -> String {
        let path = if self.path.is_empty() {
            "/"
        } else {
            &self.path
        };
        match self.query.as_str() {
            "" => path.to_owned(),
            query => format!("{path}?{query}"),
        }
    }

    /// Returns the URL scheme, `http` or `https`.
    pub(super) fn scheme(&self) -> &'static str {
        match self.secured {
            TlsMode::Plain => "http",
            _ => "https",
        }
    }
}

/// Brings the objects that [`Location::of`] reads up to date.
pub(super) async fn refresh(cache: &Cache, info: &Info) -> Result<()> {
    let view = cache.latest(Wait::Short).await?;
    let (Some(_), Some((_, name, _))) = (view.uncached, split(&info.name)) else {
        return Ok(());
    };
    let key = format!("{}/{name}", info.namespace);
    match &*info.resource {
        "nodes" => view.load(keys::NODES, name).await?,
        "services" => {
            view.load(keys::SERVICES, &key).await?;
            view.load(keys::ENDPOINTS, &key).await?;
            let endpoints = find_endpoints(cache, &info.namespace, name).unwrap_or_default();
            let subsets = items(&endpoints["subsets"]).iter();
            let addresses: Vec<&Value> = subsets.flat_map(|it| items(&it["addresses"])).collect();
            for address in addresses {
                let pod = address["targetRef"]["name"].as_str().unwrap_or_default();
                view.load("pods", &format!("{}/{pod}", info.namespace))
                    .await?;
            }
        }
        _ => {
            view.load("pods", &key).await?;
            let pod = find(cache, "pods", "pods", &info.namespace, name)?;
            let node = pod["spec"]["nodeName"].as_str().unwrap_or_default();
            view.load(keys::NODES, node).await?;
        }
    }
    Ok(())
}

/// Gets an object from the watch cache.
fn find(
    cache: &Cache,
    key_prefix: &str,
    plural: &str,
    namespace: &str,
    name: &str,
) -> Result<Value> {
    let key = match namespace {
        "" => name.to_owned(),
        namespace => format!("{namespace}/{name}"),
    };
    let entry = cache.bucket(key_prefix).get(&key);
    let entry = entry.ok_or_else(|| Status::not_found("", plural, name))?;
    entry.tree().map_err(Status::internal)
}

fn find_endpoints(cache: &Cache, namespace: &str, name: &str) -> Result<Value> {
    find(cache, keys::ENDPOINTS, "endpoints", namespace, name)
}

/// The kubelet of a node.
pub(super) fn kubelet(cache: &Cache, address_types: &[String], name: &str) -> Result<Location> {
    let node = find(cache, keys::NODES, "nodes", "", name)?;
    let host = preferred(&node, address_types).ok_or_else(|| {
        super::transport_error(format!(
            "no preferred addresses found; known addresses: {}",
            format_addresses(&node)
        ))
    })?;
    let port = node["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"].as_u64();
    let port = port.and_then(|port| u16::try_from(port).ok());
    Ok(Location {
        secured: TlsMode::Kubelet,
        node: Some(name.to_owned()),
        host: host.to_owned(),
        port: port
            .filter(|port| *port > 0)
            .unwrap_or(DEFAULT_KUBELET_PORT),
        path: String::new(),
        query: String::new(),
    })
}

/// The port to use if the Node's status has none.
const DEFAULT_KUBELET_PORT: u16 = 10250;

fn addresses(node: &Value) -> &[Value] {
    let found = node["status"]["addresses"].as_array();
    found.map(Vec::as_slice).unwrap_or_default()
}

fn preferred<'a>(node: &'a Value, types: &[String]) -> Option<&'a str> {
    let all = addresses(node);
    types
        .iter()
        .find_map(|expected| all.iter().find(|it| it["type"] == **expected))
        .and_then(|found| found["address"].as_str())
}

/// The addresses as Go prints them.
fn format_addresses(node: &Value) -> String {
    let text = |it: &Value, key: &str| it[key].as_str().unwrap_or_default().to_owned();
    let all = addresses(node).iter();
    let all: Vec<String> = all
        .map(|it| format!("{{{} {}}}", text(it, "type"), text(it, "address")))
        .collect();
    format!("[{}]", all.join(" "))
}

/// `name`, `name:port` or `scheme:name:port`.
fn split(text: &str) -> Option<(&str, &str, &str)> {
    let parts: Vec<&str> = text.split(':').collect();
    let (scheme, name, port) = match parts.as_slice() {
        [name] => ("", *name, ""),
        [name, port] => ("", *name, *port),
        [scheme @ ("" | "http" | "https"), name, port] => (*scheme, *name, *port),
        _ => return None,
    };
    (!name.is_empty()).then_some((scheme, name, port))
}

fn at(scheme: &str, host: &str, port: &str) -> Result<Location> {
    let secured = match scheme {
        "https" => TlsMode::Insecure,
        _ => TlsMode::Plain,
    };
    let port = match (port, scheme) {
        ("", "https") => Ok(443),
        ("", _) => Ok(80),
        (port, _) => port.parse(),
    };
    Ok(Location {
        secured,
        node: None,
        host: host.to_owned(),
        port: port.map_err(|_| Status::bad_request("address not allowed"))?,
        path: String::new(),
        query: String::new(),
    })
}

/// Returns whether an address may be proxied to: not loopback, link-local, multicast or unspecified.
pub(super) fn is_allowed(address: &str) -> bool {
    let link = |ip: &IpAddr| match ip {
        IpAddr::V4(ip) => ip.is_link_local() || ip.is_broadcast(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    address.parse().is_ok_and(|ip: IpAddr| {
        !(ip.is_loopback() || ip.is_multicast() || ip.is_unspecified() || link(&ip))
    })
}

fn pod_port(cache: &Cache, info: &Info) -> Result<Location> {
    let invalid = || Status::bad_request(format!("invalid pod request {:?}", info.name));
    let (scheme, name, port) = split(&info.name).ok_or_else(invalid)?;
    let pod = find(cache, "pods", "pods", &info.namespace, name)?;
    let first = pod["spec"]["containers"]
        .as_array()
        .into_iter()
        .flatten()
        .find_map(|it| it["ports"][0]["containerPort"].as_u64());
    let port = match port {
        "" => first.map(|port| port.to_string()).unwrap_or_default(),
        port => port.to_owned(),
    };
    let address = pod["status"]["podIPs"][0]["ip"]
        .as_str()
        .unwrap_or_default();
    if !is_allowed(address) {
        return Err(Status::bad_request("address not allowed"));
    }
    at(scheme, address, &port)
}

fn node_port(cache: &Cache, address_types: &[String], requested: &str) -> Result<Location> {
    let invalid = || Status::bad_request(format!("invalid node request {requested:?}"));
    let (scheme, name, port) = split(requested).ok_or_else(invalid)?;
    let own = kubelet(cache, address_types, name)?;
    if port.is_empty() || port == own.port.to_string() {
        return Ok(own);
    }
    if own.host.parse::<IpAddr>().is_ok() && !is_allowed(&own.host) {
        return Err(Status::bad_request("address not allowed"));
    }
    at(scheme, &own.host, port)
}

fn service(cache: &Cache, info: &Info) -> Result<Location> {
    let invalid = || Status::bad_request(format!("invalid service request {:?}", info.name));
    let (scheme, name, port) = split(&info.name).ok_or_else(invalid)?;
    let none =
        |name: &str| Status::unavailable(format!("no endpoints available for service {name:?}"));
    let mut named = port.to_owned();
    if let Ok(number) = port.parse::<i64>() {
        let service = find(cache, keys::SERVICES, "services", &info.namespace, name)?;
        let ports = service["spec"]["ports"].as_array();
        let found = ports
            .into_iter()
            .flatten()
            .find(|it| it["port"].as_i64() == Some(number));
        let found = found.ok_or_else(|| {
            let error = format!("no service port {number} found for service {name:?}");
            Status::unavailable(error)
        })?;
        named = found["name"].as_str().unwrap_or_default().to_owned();
    }
    let endpoints = find_endpoints(cache, &info.namespace, name).map_err(|_| none(name))?;
    let subsets = endpoints["subsets"].as_array();
    let subsets = subsets.map(Vec::as_slice).unwrap_or_default();
    if subsets.is_empty() {
        return Err(none(name));
    }
    for subset in rotate_randomly(subsets) {
        let port = subset["ports"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|it| it["name"].as_str().unwrap_or_default() == named);
        let Some(port) = port.and_then(|port| port["port"].as_u64()) else {
            continue;
        };
        let addresses = subset["addresses"].as_array();
        for address in rotate_randomly(addresses.map(Vec::as_slice).unwrap_or_default()) {
            let ip = address["ip"].as_str().unwrap_or_default();
            if is_of_pod(cache, address, ip) {
                return at(scheme, ip, &port.to_string());
            }
        }
    }
    Err(none(&info.name))
}

/// All items, rotated by a random offset.
fn rotate_randomly(items: &[Value]) -> impl Iterator<Item = &Value> {
    let first = match items.len() {
        0 => 0,
        count => rand::rng().random_range(..count),
    };
    items[first..].iter().chain(&items[..first])
}

/// Returns whether an endpoint address belongs to the pod it names, so that forged endpoints cannot direct the proxy to
/// other hosts.
fn is_of_pod(cache: &Cache, address: &Value, ip: &str) -> bool {
    let target = &address["targetRef"];
    let text = |key: &str| target[key].as_str().unwrap_or_default();
    if text("kind") != "Pod" {
        return false;
    }
    let pod = find(cache, "pods", "pods", text("namespace"), text("name"));
    pod.is_ok_and(|pod| {
        let ips = pod["status"]["podIPs"].as_array();
        ips.into_iter().flatten().any(|it| it["ip"] == ip)
    })
}

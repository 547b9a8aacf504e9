//! Kinds and fields that are stored but not acted on. Each write of one gets a `Warning` header.
//!
//! Rejecting them would break kubeadm and most charts. Remove a row when its feature is implemented.

mod gateway;
mod service;
#[cfg(test)]
mod site_tests;
#[cfg(test)]
mod tests;

use api::balancer;
use api::ingress::CONTROLLER;
use api::unstructured::map;
use serde_json::Value;

use self::Scope::{Container, Kind, Pod};
use super::admit::lookup::CacheLookup;
use crate::admission::Lookup;
use crate::cache::Cache;
use crate::kind::pod;
use crate::request_context::RequestContext;

/// The root that a row's path is relative to.
#[derive(Clone, Copy)]
enum Scope {
    /// An object of this group and kind.
    Kind(&'static str, &'static str),
    /// A Pod, or the pod template of a workload.
    Pod,
    /// Each container of those.
    Container,
}

/// The scope; the path of the field, through all items of lists, or empty for the whole object; the values that are
/// not enforced; the consequence.
type Row = (Scope, &'static str, fn(&Value) -> bool, &'static str);

const GATEWAY_API: &str = "gateway.networking.k8s.io";
const NETWORKING: &str = "networking.k8s.io";
const STORAGE: &str = "storage.k8s.io";

const NOT_SERVED: &str = "one of them keeps clients out, so the built-in gateway does not serve this Gateway; remove it, and choose a private address with spec.addresses";
const NO_SELINUX: &str = "the built-in container runtime applies no SELinux label";

#[rustfmt::skip]
const TABLE: &[Row] = &[
    (Kind(NETWORKING, "NetworkPolicy"), "", any, "the built-in pod network allows all traffic without the network-policy add-on"),
    (Kind(NETWORKING, "IngressClass"), "spec.parameters", any,
        "the built-in gateway takes its settings from the ConfigMap kube-system/pintle-gateway"),
    (Kind(NETWORKING, "IngressClass"), "metadata.annotations", |it| strings(it).any(|it| balancer::is_for_balancer(it.0)),
        "the built-in gateway reads no annotation of another load balancer here; to choose an address, use pintle.io/load-balancer-ips"),
    (Kind(GATEWAY_API, "Gateway"), "metadata.annotations", keeps_clients_out, NOT_SERVED),
    (Kind(GATEWAY_API, "Gateway"), "metadata.annotations", |it| strings(it).any(|it| balancer::is_for_balancer(it.0) || it.0.starts_with("pintle.io/")),
        "the built-in gateway reads no annotation of a load balancer here; to choose an address, use spec.addresses"),
    (Kind(GATEWAY_API, "Gateway"), "spec.infrastructure.annotations", keeps_clients_out, NOT_SERVED),
    (Kind(GATEWAY_API, "Gateway"), "spec.infrastructure.annotations", has_fields,
        "the built-in gateway does not copy them to its Service; to choose an address, use spec.addresses"),
    (Kind(GATEWAY_API, "Gateway"), "spec.infrastructure.labels", has_fields, "the built-in gateway does not copy them to its Service"),
    (Kind(GATEWAY_API, "TLSRoute"), "spec.useDefaultGateways", |it| it == "All", "the built-in gateway attaches a route only to its parentRefs"),
    (Kind(STORAGE, "CSIDriver"), "spec.nodeAllocatableUpdatePeriodSeconds", any,
        "the built-in kubelet reads a driver's volume limit only when the driver registers"),
    (Kind(STORAGE, "CSIDriver"), "spec.seLinuxMount", |it| it == true, NO_SELINUX),
    (Kind("storagemigration.k8s.io", "StorageVersionMigration"), "", any, "no controller migrates stored objects"),
    (Pod, "spec.securityContext.seLinuxOptions", has_fields, NO_SELINUX),
    (Container, "securityContext.seLinuxOptions", has_fields, NO_SELINUX),
    (Pod, "metadata.annotations", has_bandwidth_annotation, "the built-in pod network does not limit bandwidth"),
    (Pod, "spec.volumes.projected.sources.podCertificate.keyType", |it| it == "RSA3072" || it == "RSA4096" || it == "ECDSAP521",
        "the built-in kubelet cannot generate this key, so the pod does not start; use ED25519, ECDSAP256 or ECDSAP384"),
];

fn any(_: &Value) -> bool {
    true
}

fn has_fields(value: &Value) -> bool {
    map(value).next().is_some()
}

fn has_bandwidth_annotation(annotations: &Value) -> bool {
    let keys = [
        "kubernetes.io/ingress-bandwidth",
        "kubernetes.io/egress-bandwidth",
    ];
    keys.iter().any(|key| annotations.get(key).is_some())
}

fn keeps_clients_out(annotations: &Value) -> bool {
    strings(annotations).any(|(key, value)| balancer::closes_gateway(key, value))
}

fn strings(object: &Value) -> impl Iterator<Item = (&str, &str)> {
    let entries = object.as_object().into_iter().flatten();
    entries.filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
}

/// Warns of what is not enforced in an object that is about to be written.
pub(super) fn warn(cache: &Cache, ctx: &RequestContext, object: &Value) {
    let endpoint = &ctx.endpoint;
    let is_spec = matches!(&*ctx.info.subresource, "" | "ephemeralcontainers");
    let is_enforced = ctx.shared.enforces_network_policy && &*endpoint.kind == "NetworkPolicy";
    if !is_spec {
        return;
    }
    let (kind, lookup) = ((&*endpoint.group, &*endpoint.kind), CacheLookup(cache));
    if !is_enforced && (endpoint.custom.is_none() || kind.0 == GATEWAY_API) {
        for warning in own_warnings(kind, object, &lookup) {
            ctx.warn(warning);
        }
    }
    for warning in gateway::warnings(kind, object, &ctx.info.namespace, &lookup) {
        ctx.warn(warning);
    }
}

/// The warnings for an object of a group and kind, unless it names another implementation.
fn own_warnings(kind: (&str, &str), object: &Value, lookup: &dyn Lookup) -> Vec<String> {
    let spec = &object["spec"];
    let is_own = match kind {
        ("", "Service") => spec["loadBalancerClass"].is_null(),
        (NETWORKING, "IngressClass") => spec["controller"] == CONTROLLER,
        (GATEWAY_API, "Gateway") => {
            let name = spec["gatewayClassName"].as_str();
            let class = name.and_then(|it| lookup.get(GATEWAY_API, "gatewayclasses", "", it));
            class.is_some_and(|it| it["spec"]["controllerName"] == CONTROLLER)
        }
        _ => true,
    };
    match kind {
        _ if !is_own => Vec::new(),
        ("", "Service") => [
            warnings("", "Service", object),
            service::warnings(object, lookup),
        ]
        .concat(),
        (group, kind) => warnings(group, kind, object),
    }
}

/// One warning for each row that applies, naming the first field that it applies to.
fn warnings(group: &str, kind: &str, object: &Value) -> Vec<String> {
    let pointer = match (group, kind) {
        ("", "Pod") => Some(""),
        _ => pod::template(group, kind),
    };
    let pod = pointer.and_then(|pointer| Some((pointer, object.pointer(pointer)?)));
    let warning = |&(scope, path, applies, consequence): &Row| {
        let field = match scope {
            Kind(of_group, of_kind) if (of_group, of_kind) == (group, kind) => {
                find(object, path, &|value| applies(value).then(String::new))?
            }
            Kind(..) => return None,
            Pod | Container => {
                let (pointer, pod) = pod?;
                let within = |root: &Value| find(root, path, &|it| applies(it).then(String::new));
                let field = match scope {
                    Container => CONTAINERS.iter().find_map(|list| find(pod, list, &within)),
                    _ => within(pod),
                }?;
                pointer.replace('/', ".") + &field
            }
        };
        let subject = field.strip_prefix('.').unwrap_or(kind);
        Some(format!(
            "{subject} is not enforced by Pintle: {consequence}"
        ))
    };
    TABLE.iter().filter_map(warning).collect()
}

const CONTAINERS: [&str; 3] = [
    "spec.containers",
    "spec.initContainers",
    "spec.ephemeralContainers",
];

/// The first value under a dotted path that `matches`, as a field path with indices, followed by what `matches`
/// returned.
fn find(value: &Value, path: &str, matches: &dyn Fn(&Value) -> Option<String>) -> Option<String> {
    match value {
        Value::Null => None,
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(at, item)| find(item, path, matches).map(|rest| format!("[{at}]{rest}"))),
        _ if path.is_empty() => matches(value),
        _ => {
            let (field, rest) = path.split_once('.').unwrap_or((path, ""));
            find(&value[field], rest, matches).map(|rest| format!(".{field}{rest}"))
        }
    }
}

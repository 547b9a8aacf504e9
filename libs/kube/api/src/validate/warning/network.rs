//! Warnings about Services, Endpoints, EndpointSlices, Ingresses and the addresses in them.

use gocompat::net::{parse_cidr_sloppy, parse_ip_sloppy};
use ipnet::IpNet;
use serde_json::Value;

use crate::status::field::Path;
use crate::status::text::quote;
use crate::unstructured::{is_set, items, text};
use crate::validate::service::cluster_ips::is_headless;
use crate::validate::service::{TOPOLOGY_HINTS, TOPOLOGY_MODE};

const INGRESS_CLASS: &str = "kubernetes.io/ingress.class";

pub(super) fn service(service: &Value, all: &mut Vec<String>) {
    let spec = &service["spec"];
    if is_set(&service["metadata"]["annotations"][TOPOLOGY_HINTS]) {
        all.push(format!(
            "annotation {TOPOLOGY_HINTS} is deprecated, please use {TOPOLOGY_MODE} instead"
        ));
    }
    each(spec, "spec", "clusterIPs[]", ip, all);
    let is_alias = spec["type"] == "ExternalName";
    let has = |name: &str| is_set(&spec[name]);
    let mut warn = |applies: bool, warning: &str| all.extend(applies.then(|| warning.to_owned()));
    if is_headless(spec) {
        warn(
            has("loadBalancerIP"),
            "spec.loadBalancerIP is ignored for headless services",
        );
        warn(
            has("externalIPs"),
            "spec.externalIPs is ignored for headless services",
        );
        warn(
            spec["sessionAffinity"] == "ClientIP",
            "spec.SessionAffinity is ignored for headless services",
        );
    }
    warn(
        has("externalIPs") && !is_alias && !is_headless(spec),
        "spec.externalIPs is deprecated and may no longer be implemented in some clusters",
    );
    each(spec, "spec", "externalIPs[]", ip, all);
    each(spec, "spec", "loadBalancerIP", ip, all);
    each(spec, "spec", "loadBalancerSourceRanges[]", cidr, all);
    let mut warn = |applies: bool, warning: &str| all.extend(applies.then(|| warning.to_owned()));
    warn(
        is_alias && has("externalIPs"),
        "spec.externalIPs is ignored when spec.type is \"ExternalName\"",
    );
    warn(
        !is_alias && has("externalName"),
        "spec.externalName is ignored when spec.type is not \"ExternalName\"",
    );
    warn(
        spec["trafficDistribution"] == "PreferClose",
        "spec.trafficDistribution: \"PreferClose\" is deprecated; use \"PreferSameZone\"",
    );
}

/// The warnings about the status of a Service or an Ingress, which name an entry and not its `ip`.
pub(super) fn load_balancer(object: &Value, all: &mut Vec<String>) {
    let path = Path::new("status.loadBalancer.ingress");
    for (index, point) in items(&object["status"]["loadBalancer"]["ingress"])
        .iter()
        .enumerate()
    {
        ip(text(&point["ip"]), &path.index(index), all);
    }
}

/// Warns about Endpoints, unless a built-in controller manages them.
pub(super) fn endpoints(endpoints: &Value, all: &mut Vec<String>) {
    if endpoints["metadata"]["labels"]["endpoints.kubernetes.io/managed-by"]
        != "endpoint-controller"
    {
        each(endpoints, "", "subsets[].addresses[].ip", ip, all);
        each(endpoints, "", "subsets[].notReadyAddresses[].ip", ip, all);
    }
}

pub(super) fn endpoint_slice(slice: &Value, is_new: bool, all: &mut Vec<String>) {
    if is_new && slice["addressType"] == "FQDN" {
        all.push("spec.addressType: FQDN endpoints are deprecated".to_owned());
    }
    let manager = text(&slice["metadata"]["labels"]["endpointslice.kubernetes.io/managed-by"]);
    if !matches!(
        manager,
        "endpointslice-controller.k8s.io" | "endpointslicemirroring-controller.k8s.io"
    ) {
        each(slice, "", "endpoints[].addresses[]", ip, all);
    }
}

pub(super) fn new_ingress(ingress: &Value, all: &mut Vec<String>) {
    if is_set(&ingress["metadata"]["annotations"][INGRESS_CLASS])
        && !is_set(&ingress["spec"]["ingressClassName"])
    {
        all.push(format!("annotation \"{INGRESS_CLASS}\" is deprecated, please use 'spec.ingressClassName' instead"));
    }
}

pub(super) fn policy(policy: &Value, all: &mut Vec<String>) {
    for peers in ["ingress[].from[]", "egress[].to[]"] {
        for blocks in ["cidr", "except[]"] {
            each(
                &policy["spec"],
                "spec",
                &format!("{peers}.ipBlock.{blocks}"),
                cidr,
                all,
            );
        }
    }
}

type Warn = fn(&str, &Path<'_>, &mut Vec<String>);

/// Calls `warn` with each string that a pattern such as `a[].b` finds in the field `name`, which is empty for the root.
pub(super) fn each(value: &Value, name: &str, pattern: &str, warn: Warn, all: &mut Vec<String>) {
    let path = if name.is_empty() {
        Path::EMPTY
    } else {
        Path::new(name)
    };
    descend(value, &path, pattern, warn, all);
}

fn descend(value: &Value, path: &Path<'_>, pattern: &str, warn: Warn, all: &mut Vec<String>) {
    if pattern.is_empty() {
        return warn(text(value), path, all);
    }
    let (step, rest) = pattern.split_once('.').unwrap_or((pattern, ""));
    let Some(list) = step.strip_suffix("[]") else {
        return descend(&value[step], &path.child(step), rest, warn, all);
    };
    for (index, item) in items(&value[list]).iter().enumerate() {
        descend(item, &path.child(list).index(index), rest, warn, all);
    }
}

/// Warns about an address that is not in canonical form.
pub(in crate::validate) fn ip(value: &str, path: &Path<'_>, all: &mut Vec<String>) {
    let Some(parsed) = parse_ip_sloppy(value).map(|ip| ip.to_canonical()) else {
        return;
    };
    let canonical = parsed.to_string();
    if canonical == value {
        return;
    }
    let (given, canonical) = (quote(value), quote(&canonical));
    all.push(if parsed.is_ipv6() {
        format!("{path}: IPv6 address {given} should be in RFC 5952 canonical format ({canonical})")
    } else {
        format!("{path}: non-standard IP address {given} is invalid: use {canonical}")
    });
}

/// Warns about a CIDR that is ambiguous or not in canonical form.
pub(super) fn cidr(value: &str, path: &Path<'_>, all: &mut Vec<String>) {
    let Some(parsed) =
        parse_cidr_sloppy(value).and_then(|(ip, length)| IpNet::new(ip, length).ok())
    else {
        return;
    };
    let (given, canonical) = (quote(value), quote(&parsed.trunc().to_string()));
    let is_ambiguous = parsed != parsed.trunc();
    if is_ambiguous {
        let single = IpNet::from(parsed.addr());
        all.push(format!(
            "{path}: CIDR value {given} is ambiguous in this context (should be {canonical} or \"{single}\"?)"
        ));
    }
    match parsed {
        _ if parsed.to_string() == value => {}
        IpNet::V4(_) => all.push(format!(
            "{path}: non-standard CIDR value {given} is invalid: use {canonical}"
        )),
        IpNet::V6(_) if is_ambiguous => {}
        IpNet::V6(_) => all.push(format!(
            "{path}: IPv6 CIDR value {given} should be in RFC 5952 canonical format ({canonical})"
        )),
    }
}

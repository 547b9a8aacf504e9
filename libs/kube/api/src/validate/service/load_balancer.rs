//! Validation of the fields and the status of a Service of type `LoadBalancer`.

use std::collections::HashSet;

use gocompat::net::parse_ip_sloppy;
use serde_json::Value;

use crate::status::field::Path;
use crate::unstructured::{items, text};
use crate::validate::field::{Field, IMMUTABLE};
use crate::validate::{ip, name};

const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";
const ONLY: &str = "may only be used when `type` is 'LoadBalancer'";

pub(super) fn needs_health_check(spec: &Value) -> bool {
    is_load_balancer(spec) && spec["externalTrafficPolicy"] == "Local"
}

pub(super) fn check(service: &Field<'_>) {
    let spec = service.get("spec");
    source_ranges(service);
    let allocates = spec.get("allocateLoadBalancerNodePorts");
    if is_load_balancer(spec.value) {
        allocates
            .at(Path::new("allocateLoadBalancerNodePorts"))
            .require("");
    } else {
        allocates.forbid(ONLY);
    }
    class(&spec);
}

pub(super) fn update(spec: &Field<'_>) {
    let (name, both) = (spec.get("loadBalancerClass"), [spec.value, spec.old]);
    if both.into_iter().all(is_load_balancer) && name.value != name.old {
        name.invalid("may not change once set");
    }
    class(spec);
    let health = spec.get("healthCheckNodePort");
    if both.into_iter().all(needs_health_check) && health.is_changed() {
        health.forbidden(IMMUTABLE);
    }
}

pub(in crate::validate) fn status(service: &Field<'_>) {
    let ingress = service.get("status.loadBalancer.ingress");
    if !is_load_balancer(&service.value["spec"]) {
        ingress.forbid("may only be used when `spec.type` is 'LoadBalancer'");
        return;
    }
    ingress.each(|point| {
        let [address, mode, host] = ["ip", "ipMode", "hostname"].map(|name| point.get(name));
        if address.is_empty() {
            mode.forbid("may not be specified when `ip` is not set");
        } else {
            ip::unless_stored(&address, items(ingress.old).iter().map(|old| &old["ip"]));
            if mode.is_set() {
                mode.one_of(&["Proxy", "VIP"]);
            } else {
                mode.missing("must be specified when `ip` is set");
            }
        }
        host.optional_format(name::subdomain);
        if parse_ip_sloppy(host.text()).is_some() {
            host.invalid("must be a DNS name, not an IP address");
        }
    });
}

fn is_load_balancer(spec: &Value) -> bool {
    spec["type"] == "LoadBalancer"
}

fn class(spec: &Field<'_>) {
    let class = spec.get("loadBalancerClass");
    if !is_load_balancer(spec.value) {
        class.forbid(ONLY);
    } else if class.is_set() {
        class.format(name::qualified);
    }
}

/// The field takes precedence over the annotation. Ranges may be padded with spaces.
fn source_ranges(service: &Field<'_>) {
    let annotations = service.get("metadata.annotations");
    let ranges = service.get("spec.loadBalancerSourceRanges");
    let ranges = ranges.at(Path::new("spec.LoadBalancerSourceRanges"));
    let given = if ranges.is_empty() {
        annotations.entry(SOURCE_RANGES)
    } else {
        ranges
    };
    if !is_load_balancer(&service.value["spec"]) {
        given.forbid(ONLY);
    }
    let check = |field: &Field<'_>, range: &str| {
        field.apply(|_, path, errors| ip::cidr(range.trim(), path, errors));
    };
    let stored: HashSet<_> = items(ranges.old).iter().map(|it| text(it).trim()).collect();
    ranges.each(|range| {
        if !stored.contains(range.text().trim()) {
            check(range, range.text());
        }
    });
    if given.is_changed() && !given.text().trim().is_empty() {
        given
            .text()
            .split(',')
            .for_each(|range| check(&given, range));
    }
}

//! Service validation. Whether a cluster IP or node port is free is checked by its allocator.

pub(super) mod cluster_ips;
pub(super) mod load_balancer;

use serde_json::json;

use self::cluster_ips::is_headless;
use super::field::Field;
use super::meta::labels;
use super::shown::shown;
use super::{ip, name};
use crate::unstructured::{int, is_set, items, text};

pub(super) const TOPOLOGY_MODE: &str = "service.kubernetes.io/topology-mode";
pub(super) const TOPOLOGY_HINTS: &str = "service.kubernetes.io/topology-aware-hints";
/// The longest session affinity timeout, in seconds.
const AFFINITY_MAX: i64 = 86_400;
const POLICIES: [&str; 2] = ["Cluster", "Local"];

pub(super) fn check(service: &Field<'_>) {
    let spec = service.get("spec");
    if is_set(service.old) {
        cluster_ips::update(&spec);
        load_balancer::update(&spec);
    }
    let annotations = service.get("metadata.annotations");
    let (mode, hints) = (
        annotations.entry(TOPOLOGY_MODE),
        annotations.entry(TOPOLOGY_HINTS),
    );
    if mode.is_set() && hints.is_set() && mode.value != hints.value {
        mode.invalid(format!(
            "must match annotations[{TOPOLOGY_HINTS}] when both are specified"
        ));
    }
    let (kind, ports) = (spec.get("type"), spec.get("ports"));
    if !is_headless(spec.value) && kind.text() != "ExternalName" {
        ports.require("");
    }
    by_type(&spec);
    ports.each_keyed(
        |port| text(&port["name"]),
        |one, is_repeated| port(one, ports.items().len() > 1, is_repeated),
    );
    let selector = spec.get("selector");
    selector.report(labels(selector.value, &selector.path));
    affinity(&spec);
    cluster_ips::check(&spec);
    external_ips(&spec.get("externalIPs"), &ports);
    kind.required_one_of(&["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"]);
    port_numbers(&ports, kind.text());
    load_balancer::check(service);
    traffic(&spec);
}

fn by_type(spec: &Field<'_>) {
    match text(&spec.value["type"]) {
        kind @ ("LoadBalancer" | "NodePort") if is_headless(spec.value) => {
            let detail = format!("may not be set to 'None' for {kind} services");
            spec.get("clusterIPs").item(0).invalid(detail);
        }
        "ExternalName" => {
            for name in ["clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
                spec.get(name)
                    .forbid("may not be set for ExternalName services");
            }
            let target = spec.get("externalName");
            let host = target.text().strip_suffix('.').unwrap_or(target.text());
            target
                .holding(&host.into())
                .required_format(name::subdomain);
        }
        _ => {}
    }
}

fn port(port: &Field<'_>, needs_name: bool, is_name_repeated: bool) {
    let name = port.get("name");
    if needs_name {
        name.require("");
    }
    name.optional_format(name::label);
    if is_name_repeated && !name.is_empty() {
        name.duplicate(name.text());
    }
    port_number(&port.get("port"));
    port.get("protocol")
        .required_one_of(&["SCTP", "TCP", "UDP"]);
    let target = port.get("targetPort");
    if target.value.is_string() {
        target.format(name::port_name);
    } else {
        port_number(&target);
    }
    if port.get("appProtocol").is_set() {
        port.get("appProtocol").format(name::qualified);
    }
}

fn port_number(port: &Field<'_>) {
    name::port(port.int())
        .into_iter()
        .for_each(|reason| port.invalid_int(reason));
}

/// A port, and a node port, is used once per protocol.
fn port_numbers(ports: &Field<'_>, kind: &str) {
    if kind == "ClusterIP" {
        ports.each(|port| {
            port.get("nodePort")
                .forbid("may not be used when `type` is 'ClusterIP'")
        });
    }
    ports.each_repeated(
        |port| (int(&port["nodePort"]), text(&port["protocol"])),
        |port| {
            let number = port.get("nodePort");
            if number.is_set() {
                number.duplicate(number.int());
            }
        },
    );
    ports.each_repeated(
        |port| (int(&port["port"]), text(&port["protocol"])),
        |port| {
            let key = json!({"port": port.value["port"], "protocol": port.value["protocol"]});
            port.duplicate_shown(shown("ServicePort", &key), "");
        },
    );
}

fn affinity(spec: &Field<'_>) {
    let (kind, config) = (
        spec.get("sessionAffinity"),
        spec.get("sessionAffinityConfig"),
    );
    kind.required_one_of(&["ClientIP", "None"]);
    match kind.text() {
        "None" => config.forbid("must not be set when session affinity is None"),
        "ClientIP" => {
            let timeout = config.get("clientIP.timeoutSeconds");
            if timeout.require("when session affinity type is ClientIP")
                && !(1..=AFFINITY_MAX).contains(&timeout.int())
            {
                timeout.invalid(format!(
                    "must be greater than 0 and less than {AFFINITY_MAX}"
                ));
            }
        }
        _ => {}
    }
}

fn external_ips(ips: &Field<'_>, ports: &Field<'_>) {
    /// Kubernetes has no such limit. Every node needs an entry for each pair.
    const PAIRS_MAX: usize = 65_536;
    let stored = items(ips.old).len() * items(ports.old).len();
    if ips.items().len() * ports.items().len() > PAIRS_MAX.max(stored) {
        ips.forbid(&format!(
            "the number of externalIPs times the number of ports may not exceed {PAIRS_MAX}"
        ));
    }
    ips.each(|one| {
        if let Some(found) = ip::unless_stored(one, items(ips.old).iter()) {
            one.apply(|value, path, errors| ip::reachable(found, text(value), path, errors));
        }
    });
}

fn traffic(spec: &Field<'_>) {
    let kind = text(&spec.value["type"]);
    let is_exposed = matches!(kind, "NodePort" | "LoadBalancer");
    let external = spec.get("externalTrafficPolicy");
    if is_exposed || (kind == "ClusterIP" && !spec.get("externalIPs").is_empty()) {
        external.required_one_of(&POLICIES);
    } else if external.is_set() {
        external.invalid("may only be set for externally-accessible services");
    }
    let health = spec.get("healthCheckNodePort");
    if load_balancer::needs_health_check(spec.value) {
        if health.require("") {
            port_number(&health);
        }
    } else if health.is_set() {
        health.invalid(
            "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'",
        );
    }
    let internal = spec.get("internalTrafficPolicy");
    if internal.is_set() {
        internal.one_of(&POLICIES);
    } else if is_exposed || kind == "ClusterIP" {
        internal.missing("");
    }
    let distribution = spec.get("trafficDistribution");
    if distribution.is_set() {
        distribution.one_of(&["PreferClose", "PreferSameZone", "PreferSameNode"]);
    }
}

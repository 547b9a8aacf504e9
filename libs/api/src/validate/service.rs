//! Service validation. Whether a cluster IP or node port is free is checked by its allocator.

use std::collections::HashSet;
use std::net::IpAddr;

use serde_json::{Value, json};

use super::meta::{invalid_each, labels};
use super::name;
use super::tree::{int, items, text};
use crate::status::field::{Error, Path};

const SPEC: Path<'static> = Path::new("spec");
/// What kubelets listen on.
const KUBELET: i64 = 10250;
/// The longest session affinity timeout, in seconds.
const AFFINITY: i64 = 86_400;

/// Whether a service has no address by choice.
#[must_use]
pub(super) fn is_headless(spec: &Value) -> bool {
    spec["clusterIP"] == "None"
        || items(&spec["clusterIPs"])
            .first()
            .is_some_and(|ip| ip == "None")
}

pub(super) fn check(object: &Value) -> Vec<Error> {
    let spec = &object["spec"];
    let mut errors = Vec::new();
    let kind = text(&spec["type"]);
    let ports = items(&spec["ports"]);
    let headless = is_headless(spec);
    if ports.is_empty() && !headless && kind != "ExternalName" {
        errors.push(Error::required(&SPEC.child("ports"), ""));
    }
    by_type(spec, kind, headless, &mut errors);
    check_ports(ports, &mut errors);
    errors.extend(labels(&spec["selector"], &SPEC.child("selector")));
    affinity(spec, &mut errors);
    addresses(spec, &mut errors);
    let path = SPEC.child("externalIPs");
    for (at, ip) in items(&spec["externalIPs"]).iter().map(text).enumerate() {
        external_ip(ip, &path.index(at), &mut errors);
    }
    let types = ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];
    let path = SPEC.child("type");
    if kind.is_empty() {
        errors.push(Error::required(&path, ""));
    } else if !types.contains(&kind) {
        errors.push(Error::not_supported(&path, kind, types));
    }
    node_ports(ports, kind, &mut errors);
    traffic(spec, kind, &mut errors);
    load_balancer(spec, kind, &mut errors);
    errors
}

fn by_type(spec: &Value, kind: &str, headless: bool, errors: &mut Vec<Error>) {
    let path = SPEC.child("clusterIPs");
    let none = |of: &str| {
        let detail = format!("may not be set to 'None' for {of} services");
        Error::invalid(&path.index(0), "None", detail)
    };
    match kind {
        "LoadBalancer" => {
            let at = SPEC.child("ports");
            for (index, port) in items(&spec["ports"]).iter().enumerate() {
                if int(&port["port"]) == KUBELET {
                    let detail = format!(
                        "may not expose port {KUBELET} externally since it is used by kubelet"
                    );
                    errors.push(Error::invalid(&at.index(index), KUBELET, detail));
                }
            }
            if headless {
                errors.push(none("LoadBalancer"));
            }
        }
        "NodePort" if headless => errors.push(none("NodePort")),
        "ExternalName" => {
            let detail = "may not be set for ExternalName services";
            if !items(&spec["clusterIPs"]).is_empty() {
                errors.push(Error::forbidden(&path, detail));
            }
            if !items(&spec["ipFamilies"]).is_empty() {
                errors.push(Error::forbidden(&SPEC.child("ipFamilies"), detail));
            }
            if !spec["ipFamilyPolicy"].is_null() {
                errors.push(Error::forbidden(&SPEC.child("ipFamilyPolicy"), detail));
            }
            let (name, at) = (text(&spec["externalName"]), SPEC.child("externalName"));
            let name = name.strip_suffix('.').unwrap_or(name);
            if name.is_empty() {
                errors.push(Error::required(&at, ""));
            } else {
                errors.extend(invalid_each(name::subdomain(name), &at, name));
            }
        }
        _ => {}
    }
}

fn check_ports(ports: &[Value], errors: &mut Vec<Error>) {
    let path = SPEC.child("ports");
    let (mut names, mut pairs) = (HashSet::new(), HashSet::new());
    for (at, port) in ports.iter().enumerate() {
        let path = path.index(at);
        let name = text(&port["name"]);
        if name.is_empty() && ports.len() > 1 {
            errors.push(Error::required(&path.child("name"), ""));
        } else if !name.is_empty() {
            errors.extend(invalid_each(name::label(name), &path.child("name"), name));
            if !names.insert(name) {
                errors.push(Error::duplicate(&path.child("name"), name));
            }
        }
        let number = |number: i64, at: &Path<'_>, errors: &mut Vec<Error>| {
            let wrong = name::port(number).into_iter();
            errors.extend(wrong.map(|detail| Error::invalid(at, number, detail)));
        };
        number(int(&port["port"]), &path.child("port"), errors);
        let protocol = text(&port["protocol"]);
        let at = path.child("protocol");
        match protocol {
            "" => errors.push(Error::required(&at, "")),
            "TCP" | "UDP" | "SCTP" => {}
            other => errors.push(Error::not_supported(&at, other, ["SCTP", "TCP", "UDP"])),
        }
        let at = path.child("targetPort");
        match &port["targetPort"] {
            Value::String(target) => {
                errors.extend(invalid_each(name::port_name(target), &at, target))
            }
            target => number(int(target), &at, errors),
        }
        if let Some(protocol) = port["appProtocol"].as_str() {
            errors.extend(invalid_each(
                name::qualified(protocol),
                &path.child("appProtocol"),
                protocol,
            ));
        }
        if !pairs.insert((int(&port["port"]), protocol)) {
            let pair = json!({"port": port["port"], "protocol": protocol, "targetPort": 0});
            errors.push(Error::duplicate(&path, pair));
        }
    }
}

fn affinity(spec: &Value, errors: &mut Vec<Error>) {
    let path = SPEC.child("sessionAffinityConfig");
    let config = &spec["sessionAffinityConfig"];
    match text(&spec["sessionAffinity"]) {
        "" => errors.push(Error::required(&SPEC.child("sessionAffinity"), "")),
        "ClientIP" => {
            let client = &config["clientIP"];
            let at = path.child("clientIP");
            if client.is_null() {
                let detail = "required when session affinity type is ClientIP";
                errors.push(Error::required(&at, detail));
            } else if !(1..=AFFINITY).contains(&int(&client["timeoutSeconds"])) {
                let detail = format!("must be greater than 0 and less than {AFFINITY}");
                let value = client["timeoutSeconds"].clone();
                errors.push(Error::invalid(&at.child("timeoutSeconds"), value, detail));
            }
        }
        "None" if !config.is_null() => {
            let detail = "must not be set when session affinity is None";
            errors.push(Error::forbidden(&path, detail));
        }
        "None" => {}
        other => {
            let at = SPEC.child("sessionAffinity");
            errors.push(Error::not_supported(&at, other, ["ClientIP", "None"]));
        }
    }
}

/// Addresses, their families, and how many families there shall be fit each other.
fn addresses(spec: &Value, errors: &mut Vec<Error>) {
    if spec["type"] == "ExternalName" {
        return;
    }
    let (all, path) = (items(&spec["clusterIPs"]), SPEC.child("clusterIPs"));
    let first = text(&spec["clusterIP"]);
    if !first.is_empty() && all.is_empty() {
        errors.push(Error::required(&path, ""));
    } else if first.is_empty() && !all.is_empty() {
        let detail = "must be empty when `clusterIP` is not specified";
        errors.push(Error::invalid(&path, spec["clusterIPs"].clone(), detail));
    } else if !all.is_empty() && text(&all[0]) != first {
        let detail = "first value must match `clusterIP`";
        errors.push(Error::invalid(&path, spec["clusterIPs"].clone(), detail));
    }
    let (families, at) = (items(&spec["ipFamilies"]), SPEC.child("ipFamilies"));
    let mut seen = HashSet::new();
    for (index, family) in families.iter().map(text).enumerate() {
        if !matches!(family, "IPv4" | "IPv6") {
            errors.push(Error::not_supported(
                &at.index(index),
                family,
                ["IPv4", "IPv6"],
            ));
        }
        if !seen.insert(family) {
            errors.push(Error::duplicate(&at.index(index), family));
        }
    }
    if let Some(policy) = spec["ipFamilyPolicy"].as_str() {
        let known = ["PreferDualStack", "RequireDualStack", "SingleStack"];
        if !known.contains(&policy) {
            errors.push(Error::invalid(
                &SPEC.child("ipFamilyPolicy"),
                policy,
                "must be a valid IPFamilyPolicy",
            ));
        }
    }
    if is_headless(spec) {
        if all.len() > 1 {
            let detail = "may not be set to more than one value when the first is 'None'";
            errors.push(Error::invalid(&path, spec["clusterIPs"].clone(), detail));
        }
        return;
    }
    for (index, ip) in all.iter().map(text).enumerate() {
        let at = path.index(index);
        let Ok(address) = ip.parse::<IpAddr>() else {
            if ip == "None" {
                let detail = "must be empty, 'None', or a valid IP address";
                errors.push(Error::invalid(&at, ip, detail));
            } else {
                let detail = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
                errors.push(Error::invalid(&at, ip, detail));
            }
            return;
        };
        let family = if address.is_ipv4() { "IPv4" } else { "IPv6" };
        if let Some(wanted) = families
            .get(index)
            .map(text)
            .filter(|wanted| *wanted != family)
        {
            let detail =
                format!("expected an {wanted} value as indicated by `ipFamilies[{index}]`");
            errors.push(Error::invalid(&at, ip, detail));
        }
    }
    if all.len() > 2 {
        let detail = "may only hold up to 2 values";
        errors.push(Error::invalid(&path, spec["clusterIPs"].clone(), detail));
    }
}

fn external_ip(ip: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let Ok(address) = ip.parse::<IpAddr>() else {
        let detail = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
        errors.push(Error::invalid(path, ip, detail));
        return;
    };
    let mut refuse = |detail: String| errors.push(Error::invalid(path, ip, detail));
    if address.is_unspecified() {
        refuse(format!("may not be unspecified ({ip})"));
    }
    if address.is_loopback() {
        refuse("may not be in the loopback range (127.0.0.0/8, ::1/128)".to_owned());
    }
    let (is_link, is_group) = match address {
        IpAddr::V4(it) => (it.is_link_local(), it.octets()[..3] == [224, 0, 0]),
        IpAddr::V6(it) => (
            it.segments()[0] & 0xffc0 == 0xfe80,
            it.segments()[0] & 0xff0f == 0xff02,
        ),
    };
    if is_link {
        refuse("may not be in the link-local range (169.254.0.0/16, fe80::/10)".to_owned());
    }
    if is_group {
        refuse("may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)".to_owned());
    }
}

fn node_ports(ports: &[Value], kind: &str, errors: &mut Vec<Error>) {
    let path = SPEC.child("ports");
    let mut seen = HashSet::new();
    for (at, port) in ports.iter().enumerate() {
        let number = int(&port["nodePort"]);
        if number == 0 {
            continue;
        }
        let item = path.index(at);
        let at = item.child("nodePort");
        if kind == "ClusterIP" {
            errors.push(Error::forbidden(
                &at,
                "may not be used when `type` is 'ClusterIP'",
            ));
        }
        if !seen.insert((number, text(&port["protocol"]))) {
            errors.push(Error::duplicate(&at, number));
        }
    }
}

fn traffic(spec: &Value, kind: &str, errors: &mut Vec<Error>) {
    let is_external = matches!(kind, "NodePort" | "LoadBalancer")
        || (kind == "ClusterIP" && !items(&spec["externalIPs"]).is_empty());
    let (policy, path) = (
        text(&spec["externalTrafficPolicy"]),
        SPEC.child("externalTrafficPolicy"),
    );
    let known = ["Cluster", "Local"];
    if !policy.is_empty() && !is_external {
        let detail = "may only be set for externally-accessible services";
        errors.push(Error::invalid(&path, policy, detail));
    } else if policy.is_empty() && is_external {
        errors.push(Error::required(&path, ""));
    } else if !policy.is_empty() && !known.contains(&policy) {
        errors.push(Error::not_supported(&path, policy, known));
    }
    let needs_check = kind == "LoadBalancer" && policy == "Local";
    let (check, path) = (
        int(&spec["healthCheckNodePort"]),
        SPEC.child("healthCheckNodePort"),
    );
    if check != 0 && !needs_check {
        let detail =
            "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
        errors.push(Error::invalid(&path, check, detail));
    } else if !(0..=65535).contains(&check) {
        errors.push(Error::invalid(&path, check, name::range(1, 65535)));
    }
    let (policy, path) = (
        text(&spec["internalTrafficPolicy"]),
        SPEC.child("internalTrafficPolicy"),
    );
    if policy.is_empty() {
        if kind != "ExternalName" {
            errors.push(Error::required(&path, ""));
        }
    } else if !known.contains(&policy) {
        errors.push(Error::not_supported(&path, policy, known));
    }
}

fn load_balancer(spec: &Value, kind: &str, errors: &mut Vec<Error>) {
    let is_one = kind == "LoadBalancer";
    if let Some(class) = spec["loadBalancerClass"].as_str() {
        let path = SPEC.child("loadBalancerClass");
        if is_one {
            errors.extend(invalid_each(name::qualified(class), &path, class));
        } else {
            let detail = "may only be used when `type` is 'LoadBalancer'";
            errors.push(Error::forbidden(&path, detail));
        }
    }
    let given = &spec["allocateLoadBalancerNodePorts"];
    let path = SPEC.child("allocateLoadBalancerNodePorts");
    if is_one && given.is_null() {
        errors.push(Error::required(&path, ""));
    } else if !is_one && !given.is_null() {
        let detail = "may only be used when `type` is 'LoadBalancer'";
        errors.push(Error::forbidden(&path, detail));
    }
    let path = SPEC.child("loadBalancerSourceRanges");
    let ranges = items(&spec["loadBalancerSourceRanges"]);
    if !ranges.is_empty() && !is_one {
        let detail = "may only be used when `type` is 'LoadBalancer'";
        errors.push(Error::forbidden(&path, detail));
    }
}

pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (now, before) = (&new["spec"], &old["spec"]);
    let is_named = |spec: &Value| spec["type"] == "ExternalName";
    let (after, known) = (items(&now["clusterIPs"]), items(&before["clusterIPs"]));
    if !is_named(now) && !is_named(before) {
        let path = SPEC.child("clusterIPs");
        let at = path.index(0);
        let given = || now["clusterIPs"].clone();
        match (known.first(), after.first()) {
            (Some(_), None) => errors.push(Error::invalid(
                &at,
                given(),
                "primary clusterIP can not be unset",
            )),
            (Some(known), Some(after)) if known != after => {
                errors.push(Error::invalid(&at, given(), "may not change once set"));
            }
            _ => {}
        }
        let (families, old) = (items(&now["ipFamilies"]), items(&before["ipFamilies"]));
        if let (Some(known), Some(after)) = (old.first(), families.first())
            && known != after
        {
            let path = SPEC.child("ipFamilies");
            let detail = "may not change once set";
            errors.push(Error::invalid(
                &path.index(0),
                now["ipFamilies"].clone(),
                detail,
            ));
        }
    }
    if now["type"] == "LoadBalancer"
        && before["type"] == "LoadBalancer"
        && now["loadBalancerClass"] != before["loadBalancerClass"]
    {
        let path = SPEC.child("loadBalancerClass");
        let detail = "may not change once set";
        errors.push(Error::invalid(
            &path,
            now["loadBalancerClass"].clone(),
            detail,
        ));
    }
    errors.extend(check(new));
    errors
}

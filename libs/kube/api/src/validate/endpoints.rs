//! Endpoints and EndpointSlice validation.

#[cfg(test)]
mod tests;

use std::collections::HashSet;

use gocompat::net::parse_ip_sloppy;
use serde_json::Value;

use super::ip;
use super::meta::{immutable, invalid_each, labels};
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, items, map, text};

const PROTOCOLS: [&str; 3] = ["SCTP", "TCP", "UDP"];

pub(super) fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let path = Path::new("subsets");
    for (at, subset) in items(&object["subsets"]).iter().enumerate() {
        let path = path.index(at);
        let lists = ["addresses", "notReadyAddresses"];
        if lists.iter().all(|list| items(&subset[*list]).is_empty()) {
            let detail = "must specify `addresses` or `notReadyAddresses`";
            errors.push(Error::required(&path, detail));
        }
        for list in lists {
            let path = path.child(list);
            for (at, one) in items(&subset[list]).iter().enumerate() {
                address(one, &path.index(at), &mut errors);
            }
        }
        let path = path.child("ports");
        let ports = items(&subset["ports"]);
        for (at, one) in ports.iter().enumerate() {
            port(one, ports.len() > 1, &path.index(at), &mut errors);
        }
    }
    errors
}

/// Validates an update. Unchanged subsets are not validated again.
pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    if new["subsets"] == old["subsets"] {
        return Vec::new();
    }
    check(new)
}

fn address(address: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (own, at) = (text(&address["ip"]), path.child("ip"));
    let found = ip::ip(own, &at, errors);
    let host = text(&address["hostname"]);
    if !host.is_empty() {
        errors.extend(invalid_each(
            name::label(host),
            &path.child("hostname"),
            host,
        ));
    }
    if let Some(node) = address["nodeName"].as_str() {
        let at = path.child("nodeName");
        errors.extend(invalid_each(
            name::is_subdomain_name(node, false),
            &at,
            node,
        ));
    }
    match found.or_else(|| parse_ip_sloppy(own).map(|ip| ip.to_canonical())) {
        Some(found) => ip::reachable(found, own, &at, errors),
        None => errors.push(Error::invalid(&at, own, "must be a valid IP address")),
    }
}

fn port(port: &Value, has_name: bool, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (own, at) = (text(&port["name"]), path.child("name"));
    if !own.is_empty() {
        errors.extend(invalid_each(name::label(own), &at, own));
    } else if has_name {
        errors.push(Error::required(&at, ""));
    }
    let (number, at) = (int(&port["port"]), path.child("port"));
    let problems = name::port(number).into_iter();
    errors.extend(problems.map(|problem| Error::invalid(&at, number, problem)));
    protocol(port, path, errors);
}

fn protocol(port: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (protocol, at) = (text(&port["protocol"]), path.child("protocol"));
    if port["protocol"].is_null() {
        errors.push(Error::required(&at, ""));
    } else if !PROTOCOLS.contains(&protocol) {
        errors.push(Error::not_supported(&at, protocol, PROTOCOLS));
    }
    if let Some(protocol) = port["appProtocol"].as_str() {
        let at = path.child("appProtocol");
        errors.extend(invalid_each(name::qualified(protocol), &at, protocol));
    }
}

pub(super) fn slice(object: &Value) -> Vec<Error> {
    let mut errors = slice_frame(object);
    slice_endpoints(object, &mut errors);
    errors
}

/// Validates an update. Unchanged endpoints are not validated again, and `addressType` is immutable.
pub(super) fn slice_update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = slice_frame(new);
    if new["endpoints"] != old["endpoints"] {
        slice_endpoints(new, &mut errors);
    }
    let path = Path::new("addressType");
    immutable(&new["addressType"], &old["addressType"], &path, &mut errors);
    errors
}

fn slice_frame(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let (kind, path) = (text(&object["addressType"]), Path::new("addressType"));
    let kinds = ["FQDN", "IPv4", "IPv6"];
    if kind.is_empty() {
        errors.push(Error::required(&path, ""));
    } else if !kinds.contains(&kind) {
        errors.push(Error::not_supported(&path, kind, kinds));
    }
    let (ports, path) = (items(&object["ports"]), Path::new("ports"));
    if ports.len() > 20_000 {
        errors.push(Error::too_many(&path, Some(ports.len()), 20_000));
        return errors;
    }
    let mut seen = HashSet::new();
    for (at, one) in ports.iter().enumerate() {
        let path = path.index(at);
        let (own, at) = (text(&one["name"]), path.child("name"));
        if !own.is_empty() {
            errors.extend(invalid_each(name::label(own), &at, own));
        }
        if !seen.insert(own) {
            errors.push(Error::duplicate(&at, own));
        }
        protocol(one, &path, &mut errors);
    }
    errors
}

fn slice_endpoints(object: &Value, errors: &mut Vec<Error>) {
    let (endpoints, path) = (items(&object["endpoints"]), Path::new("endpoints"));
    if endpoints.len() > 1000 {
        errors.push(Error::too_many(&path, Some(endpoints.len()), 1000));
        return;
    }
    let kind = text(&object["addressType"]);
    for (at, one) in endpoints.iter().enumerate() {
        endpoint(one, kind, &path.index(at), errors);
    }
}

fn endpoint(of: &Value, kind: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (addresses, at) = (items(&of["addresses"]), path.child("addresses"));
    if addresses.is_empty() {
        errors.push(Error::required(&at, "must contain at least 1 address"));
    } else if addresses.len() > 100 {
        errors.push(Error::too_many(&at, Some(addresses.len()), 100));
    }
    for (index, address) in addresses.iter().map(text).enumerate() {
        let own = at.index(index);
        let found = match kind {
            "IPv4" => ip::ip(address, &own, errors),
            "IPv6" => ip::canonical(address, &own, errors),
            "FQDN" => {
                domain(address, &own, errors);
                None
            }
            _ => None,
        };
        if let Some(found) = found {
            if found.is_ipv4() != (kind == "IPv4") {
                let detail = format!("must be an {kind} address");
                errors.push(Error::invalid(&at, address, detail));
            }
            ip::reachable(found, address, &own, errors);
        }
    }
    if let Some(node) = of["nodeName"].as_str() {
        let at = path.child("nodeName");
        errors.extend(invalid_each(
            name::is_subdomain_name(node, false),
            &at,
            node,
        ));
    }
    let (topology, at) = (&of["deprecatedTopology"], path.child("deprecatedTopology"));
    let count = map(topology).count();
    if count > 16 {
        errors.push(Error::too_many(&at, Some(count), 16));
    }
    errors.extend(labels(topology, &at));
    if let Some(host) = of["hostname"].as_str() {
        errors.extend(invalid_each(
            name::label(host),
            &path.child("hostname"),
            host,
        ));
    }
    let path = path.child("hints");
    for (list, rule) in [
        ("forZones", name::label_value as fn(&str) -> Vec<String>),
        ("forNodes", |node: &str| {
            name::is_subdomain_name(node, false)
        }),
    ] {
        let (hints, at) = (items(&of["hints"][list]), path.child(list));
        if hints.len() > 8 {
            errors.push(Error::too_many(&at, Some(hints.len()), 8));
            return;
        }
        let mut seen = Vec::new();
        for (index, hint) in hints.iter().map(|it| text(&it["name"])).enumerate() {
            let at = at.index(index);
            let at = at.child("name");
            if seen.contains(&hint) {
                errors.push(Error::duplicate(&at, hint));
            } else {
                seen.push(hint);
            }
            errors.extend(invalid_each(rule(hint), &at, hint));
        }
    }
}

/// A name in the DNS of two labels or more.
fn domain(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    if value.is_empty() {
        errors.push(Error::required(path, ""));
        return;
    }
    let value = value.strip_suffix('.').unwrap_or(value);
    let problems = name::subdomain(value);
    let labels = || value.split('.');
    let (of, detail) = if !problems.is_empty() {
        (value, problems.join(","))
    } else if labels().count() < 2 {
        let detail = "should be a domain with at least two segments separated by dots";
        (value, detail.to_owned())
    } else if let Some(label) = labels().find(|label| !name::label(label).is_empty()) {
        (label, name::label(label).join(","))
    } else {
        return;
    };
    errors.push(Error::invalid(path, of, detail));
}

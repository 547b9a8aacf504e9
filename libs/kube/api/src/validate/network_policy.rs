//! NetworkPolicy validation.

#[cfg(test)]
mod tests;

use serde_json::Value;

use super::ip;
use super::meta::{invalid_each, selector};
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, items, text};

const SPEC: Path<'static> = Path::new("spec");
const TYPES: [&str; 2] = ["Ingress", "Egress"];

pub(super) fn check(object: &Value) -> Vec<Error> {
    validate_policy(object, &[])
}

/// Validates an update. CIDRs that the old object had are tolerated.
pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let spec = &old["spec"];
    let rules = [(&spec["ingress"], "from"), (&spec["egress"], "to")];
    let peers = rules
        .into_iter()
        .flat_map(|(rules, peers)| items(rules).iter().map(move |rule| &rule[peers]))
        .flat_map(items);
    let mut known = Vec::new();
    for peer in peers {
        let block = &peer["ipBlock"];
        known.push(text(&block["cidr"]));
        known.extend(items(&block["except"]).iter().map(text));
    }
    validate_policy(new, &known)
}

fn validate_policy(object: &Value, known: &[&str]) -> Vec<Error> {
    let spec = &object["spec"];
    let mut errors = selector(&spec["podSelector"], &SPEC.child("podSelector"));
    for (rules, peers) in [("ingress", "from"), ("egress", "to")] {
        let path = SPEC.child(rules);
        for (at, rule) in items(&spec[rules]).iter().enumerate() {
            let path = path.index(at);
            let ports = path.child("ports");
            for (at, one) in items(&rule["ports"]).iter().enumerate() {
                port(one, &ports.index(at), &mut errors);
            }
            let path = path.child(peers);
            for (at, one) in items(&rule[peers]).iter().enumerate() {
                peer(one, known, &path.index(at), &mut errors);
            }
        }
    }
    let (types, path) = (items(&spec["policyTypes"]), SPEC.child("policyTypes"));
    if types.len() > TYPES.len() {
        let detail = "may not specify more than two policyTypes";
        errors.push(Error::invalid(&path, types.to_vec(), detail));
        return errors;
    }
    for (at, kind) in types.iter().map(text).enumerate() {
        if !TYPES.contains(&kind) {
            errors.push(Error::not_supported(&path.index(at), kind, TYPES));
        }
    }
    errors
}

fn port(port: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let protocols = ["TCP", "UDP", "SCTP"];
    if let Some(protocol) = port["protocol"].as_str()
        && !protocols.contains(&protocol)
    {
        let at = path.child("protocol");
        errors.push(Error::not_supported(&at, protocol, protocols));
    }
    let (end, end_at) = (&port["endPort"], path.child("endPort"));
    let at = path.child("port");
    let mut wrong_end = |detail: &str| {
        if !end.is_null() {
            errors.push(Error::invalid(&end_at, end.clone(), detail));
        }
    };
    match &port["port"] {
        Value::Null => wrong_end("may not be specified when `port` is not specified"),
        Value::String(of) => {
            wrong_end("may not be specified when `port` is non-numeric");
            errors.extend(invalid_each(name::port_name(of), &at, of));
        }
        number => {
            let invalid = |at: &Path<'_>, value: &Value, problems: String| {
                Error::invalid(at, value.clone(), problems)
            };
            let problems = name::port(int(number)).into_iter();
            errors.extend(problems.map(|problem| invalid(&at, number, problem)));
            if !end.is_null() {
                if int(end) < int(number) {
                    let detail = "must be greater than or equal to `port`";
                    errors.push(Error::invalid(&end_at, end.clone(), detail));
                }
                let problems = name::port(int(end)).into_iter();
                errors.extend(problems.map(|problem| invalid(&end_at, end, problem)));
            }
        }
    }
}

fn peer(peer: &Value, known: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut count = 0;
    for field in ["podSelector", "namespaceSelector"] {
        if !peer[field].is_null() {
            count += 1;
            errors.extend(selector(&peer[field], &path.child(field)));
        }
    }
    let has_block = !peer["ipBlock"].is_null();
    if has_block {
        count += 1;
        block(&peer["ipBlock"], known, &path.child("ipBlock"), errors);
    }
    if count == 0 {
        errors.push(Error::required(path, "must specify a peer"));
    } else if count > 1 && has_block {
        let detail = "may not specify both ipBlock and another peer";
        errors.push(Error::forbidden(path, detail));
    }
}

fn block(block: &Value, known: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    let at = path.child("cidr");
    let cidr = text(&block["cidr"]);
    if cidr.is_empty() {
        errors.push(Error::required(&at, ""));
        return;
    }
    let read = |text: &str, at: &Path<'_>, errors: &mut Vec<Error>| {
        let mut found = Vec::new();
        let block = ip::cidr(text, at, &mut found);
        if !known.contains(&text) {
            errors.append(&mut found);
        }
        block
    };
    let Some(whole) = read(cidr, &at, errors) else {
        return;
    };
    let at = path.child("except");
    for (index, part) in items(&block["except"]).iter().map(text).enumerate() {
        let at = at.index(index);
        if let Some(except) = read(part, &at, errors)
            && (!whole.contains(&except) || whole.prefix_len() >= except.prefix_len())
        {
            let detail = "must be a strict subset of `cidr`";
            errors.push(Error::invalid(&at, part, detail));
        }
    }
}

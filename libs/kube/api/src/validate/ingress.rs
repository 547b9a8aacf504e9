//! Ingress and IngressClass validation.

#[cfg(test)]
mod tests;

use std::net::IpAddr;

use serde_json::Value;

use super::field::collect;
use super::ip;
use super::job::domain_path;
use super::meta::invalid_each;
use super::name;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, items, text};

const SPEC: Path<'static> = Path::new("spec");
const CLASS: &str = "kubernetes.io/ingress.class";

pub(super) fn create(object: &Value) -> Vec<Error> {
    let mut errors = check(object);
    let annotated = &object["metadata"]["annotations"][CLASS];
    let class = &object["spec"]["ingressClassName"];
    if !annotated.is_null() && !class.is_null() && annotated != class {
        let path = Path::new("annotations");
        let detail = "must match `ingressClassName` when both are specified";
        errors.push(Error::invalid(
            &path.child(CLASS),
            annotated.clone(),
            detail,
        ));
    }
    errors
}

/// Old versions checked neither the paths of wildcard hosts nor the names of Secrets. An Ingress that has such an error
/// may keep any of its kind.
pub(super) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let in_wildcard_rule = |ingress: &Value, error: &Error| {
        let rule = error
            .path
            .strip_prefix("spec.rules[")
            .and_then(|rest| rest.split_once("].http"));
        let index = rule.and_then(|(index, _)| index.parse::<usize>().ok());
        index.is_some_and(|index| text(&ingress["spec"]["rules"][index]["host"]).contains('*'))
    };
    let in_secret_name = |_: &Value, error: &Error| error.path.ends_with(".secretName");
    let mut errors = check(new);
    let stored = if errors.is_empty() {
        Vec::new()
    } else {
        check(old)
    };
    for is_legacy in [in_wildcard_rule, in_secret_name] {
        if stored.iter().any(|error| is_legacy(old, error)) {
            errors.retain(|error| !is_legacy(new, error));
        }
    }
    errors
}

fn check(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    let rules = items(&spec["rules"]);
    if rules.is_empty() && spec["defaultBackend"].is_null() {
        let detail = "either `defaultBackend` or `rules` must be specified";
        errors.push(Error::invalid(&SPEC, Value::Null, detail));
    }
    if !spec["defaultBackend"].is_null() {
        let path = SPEC.child("defaultBackend");
        backend(&spec["defaultBackend"], &path, &mut errors);
    }
    let path = SPEC.child("rules");
    for (at, one) in rules.iter().enumerate() {
        rule(one, &path.index(at), &mut errors);
    }
    let path = SPEC.child("tls");
    for (at, one) in items(&spec["tls"]).iter().enumerate() {
        let path = path.index(at);
        let hosts = path.child("hosts");
        for (at, host) in items(&one["hosts"]).iter().map(text).enumerate() {
            errors.extend(invalid_each(host_name(host), &hosts.index(at), host));
        }
        let secret = text(&one["secretName"]);
        if !secret.is_empty() {
            let at = path.child("secretName");
            errors.extend(invalid_each(
                name::is_subdomain_name(secret, false),
                &at,
                secret,
            ));
        }
    }
    if let Some(class) = spec["ingressClassName"].as_str() {
        let path = SPEC.child("ingressClassName");
        errors.extend(invalid_each(
            name::is_subdomain_name(class, false),
            &path,
            class,
        ));
    }
    errors
}

fn host_name(host: &str) -> Vec<String> {
    if host.contains('*') {
        name::wildcard_subdomain(host)
    } else {
        name::subdomain(host)
    }
}

fn rule(rule: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (host, at) = (text(&rule["host"]), path.child("host"));
    if !host.is_empty() {
        if host.parse::<IpAddr>().is_ok() {
            let detail = "must be a DNS name, not an IP address";
            errors.push(Error::invalid(&at, host, detail));
        }
        errors.extend(invalid_each(host_name(host), &at, host));
    }
    if rule["http"].is_null() {
        return;
    }
    let path = path.child("http.paths");
    let paths = items(&rule["http"]["paths"]);
    if paths.is_empty() {
        errors.push(Error::required(&path, ""));
    }
    for (at, one) in paths.iter().enumerate() {
        http_path(one, &path.index(at), errors);
    }
}

fn http_path(of: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let Some(kind) = of["pathType"].as_str() else {
        let detail = "pathType must be specified";
        errors.push(Error::required(&path.child("pathType"), detail));
        return;
    };
    let (own, at) = (text(&of["path"]), path.child("path"));
    let mut reject = |detail: String| errors.push(Error::invalid(&at, own, detail));
    let absolute = || "must be an absolute path".to_owned();
    match kind {
        "Exact" | "Prefix" => {
            if !own.starts_with('/') {
                reject(absolute());
            }
            for part in ["//", "/./", "/../", "%2f", "%2F"] {
                if own.contains(part) {
                    reject(format!("must not contain '{part}'"));
                }
            }
            for end in ["/..", "/."] {
                if own.ends_with(end) {
                    reject(format!("cannot end with '{end}'"));
                }
            }
        }
        "ImplementationSpecific" => {
            if !own.is_empty() && !own.starts_with('/') {
                reject(absolute());
            }
        }
        other => {
            let kinds = ["Exact", "ImplementationSpecific", "Prefix"];
            errors.push(Error::not_supported(&path.child("pathType"), other, kinds));
        }
    }
    backend(&of["backend"], &path.child("backend"), errors);
}

fn backend(backend: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (service, resource) = (&backend["service"], &backend["resource"]);
    match (service.is_null(), resource.is_null()) {
        (false, false) => {
            let detail = "cannot set both resource and service backends";
            errors.push(Error::invalid(path, "", detail));
        }
        (true, false) => reference(resource, &path.child("resource"), errors),
        (false, true) => service_backend(service, path, errors),
        (true, true) => {
            let detail = "resource or service backend is required";
            errors.push(Error::invalid(path, "", detail));
        }
    }
}

fn service_backend(service: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (own, at) = (text(&service["name"]), path.child("service.name"));
    if own.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        errors.extend(invalid_each(name::label(own), &at, own));
    }
    let (named, number) = (
        text(&service["port"]["name"]),
        int(&service["port"]["number"]),
    );
    match (named.is_empty(), number) {
        (false, 0) => {
            let at = path.child("service.port.name");
            errors.extend(invalid_each(name::port_name(named), &at, named));
        }
        (false, _) => {
            let detail = "cannot set both port name & port number";
            errors.push(Error::invalid(path, "", detail));
        }
        (true, 0) => errors.push(Error::required(path, "port name or number is required")),
        (true, _) => {
            let at = path.child("service.port.number");
            let problems = name::port(number).into_iter();
            errors.extend(problems.map(|problem| Error::invalid(&at, number, problem)));
        }
    }
}

/// Validates a typed object reference.
fn reference(of: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if let Some(group) = of["apiGroup"].as_str() {
        let at = path.child("apiGroup");
        errors.extend(invalid_each(name::subdomain(group), &at, group));
    }
    for field in ["kind", "name"] {
        let (own, at) = (text(&of[field]), path.child(field));
        if own.is_empty() {
            errors.push(Error::required(&at, ""));
        } else {
            errors.extend(invalid_each(name::path_segment(own, false), &at, own));
        }
    }
}

/// Validates the load balancer status. Existing addresses are tolerated.
pub(super) fn status(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let list = |of: &Value| items(&of["status"]["loadBalancer"]["ingress"]).to_vec();
    let known = list(old);
    let path = Path::new("status.loadBalancer.ingress");
    for (at, one) in list(new).iter().enumerate() {
        let path = path.index(at);
        let (own, host) = (text(&one["ip"]), text(&one["hostname"]));
        if !own.is_empty() && !known.iter().any(|it| it["ip"] == own) {
            ip::ip(own, &path.child("ip"), &mut errors);
        }
        if !host.is_empty() {
            let at = path.child("hostname");
            errors.extend(invalid_each(name::subdomain(host), &at, host));
            if host.parse::<IpAddr>().is_ok() {
                let detail = "must be a DNS name, not an IP address";
                errors.push(Error::invalid(&at, host, detail));
            }
        }
    }
    errors
}

pub(super) fn class(object: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    let spec = &object["spec"];
    let (controller, path) = (text(&spec["controller"]), SPEC.child("controller"));
    if controller.len() > 250 {
        errors.push(Error::too_long(&path, 250));
    }
    domain_path(controller, &path, &mut errors);
    let (parameters, path) = (&spec["parameters"], SPEC.child("parameters"));
    if parameters.is_null() {
        return errors;
    }
    reference(parameters, &path, &mut errors);
    let at = path.child("namespace");
    let namespace = parameters["namespace"].as_str();
    match (parameters["scope"].as_str(), namespace) {
        (None, _) => errors.push(Error::required(&path.child("scope"), "")),
        (Some("Namespace"), None) => {
            let detail = "`parameters.scope` is set to 'Namespace'";
            errors.push(Error::required(&at, detail));
        }
        (Some("Namespace"), Some(namespace)) => {
            errors.extend(invalid_each(name::label(namespace), &at, namespace));
        }
        (Some("Cluster"), Some(_)) => {
            let detail = "`parameters.scope` is set to 'Cluster'";
            errors.push(Error::forbidden(&at, detail));
        }
        (Some("Cluster"), None) => {}
        (Some(other), _) => {
            let scopes = ["Cluster", "Namespace"];
            errors.push(Error::not_supported(&path.child("scope"), other, scopes));
        }
    }
    errors
}

pub(super) fn class_update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = collect(new, old, |class| {
        class.get("spec.controller").immutable_text()
    });
    errors.extend(class(new));
    errors
}

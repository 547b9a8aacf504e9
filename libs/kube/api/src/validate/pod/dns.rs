//! Validation of a pod's DNS policy and config, host aliases and hostname.

use serde_json::Value;

use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, is_true, items, text};
use crate::validate::meta::invalid_each;
use crate::validate::{ip, name};

/// The limits of libc's resolver: name servers, search domains, and the total length of the latter.
const RESOLVER_LIMITS: (usize, usize, usize) = (3, 32, 2048);

pub(super) fn check(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let config = &spec["dnsConfig"];
    let servers = items(&config["nameservers"]);
    if spec["dnsPolicy"] == "None" {
        if !is_set(config) {
            let detail = "must provide `dnsConfig` when `dnsPolicy` is None";
            errors.push(Error::required(path, detail));
            return;
        }
        if servers.is_empty() {
            let detail = "must provide at least one DNS nameserver when `dnsPolicy` is None";
            errors.push(Error::required(&path.child("nameservers"), detail));
            return;
        }
    }
    let at = path.child("nameservers");
    if servers.len() > RESOLVER_LIMITS.0 {
        let detail = format!("must not have more than {} nameservers", RESOLVER_LIMITS.0);
        errors.push(Error::invalid(&at, servers.to_vec(), detail));
    }
    for (index, server) in servers.iter().enumerate() {
        ip::ip(text(server), &at.index(index), errors);
    }
    searches(items(&config["searches"]), &path.child("searches"), errors);
    let at = path.child("options");
    for (index, option) in items(&config["options"]).iter().enumerate() {
        if text(&option["name"]).is_empty() {
            errors.push(Error::required(&at.index(index), "must not be empty"));
        }
    }
}

fn searches(domains: &[Value], path: &Path<'_>, errors: &mut Vec<Error>) {
    if domains.len() > RESOLVER_LIMITS.1 {
        let detail = format!("must not have more than {} search paths", RESOLVER_LIMITS.1);
        errors.push(Error::invalid(path, domains.to_vec(), detail));
    }
    let length: usize = domains.iter().map(|domain| text(domain).len() + 1).sum();
    if length > RESOLVER_LIMITS.2 + 1 {
        let detail = format!(
            "must not have more than {} characters (including spaces) in the search list",
            RESOLVER_LIMITS.2
        );
        errors.push(Error::invalid(path, domains.to_vec(), detail));
    }
    for (at, domain) in domains.iter().map(text).enumerate() {
        if domain != "." {
            let domain = domain.strip_suffix('.').unwrap_or(domain);
            errors.extend(invalid_each(
                name::subdomain_with_underscores(domain),
                &path.index(at),
                domain,
            ));
        }
    }
}

/// Validates `hostAliases`.
pub(super) fn aliases(aliases: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for (at, alias) in items(aliases).iter().enumerate() {
        let path = path.index(at);
        ip::ip(text(&alias["ip"]), &path.child("ip"), errors);
        let at = path.child("hostnames");
        for (index, host) in items(&alias["hostnames"]).iter().map(text).enumerate() {
            errors.extend(invalid_each(name::subdomain(host), &at.index(index), host));
        }
    }
}

/// Validates `hostnameOverride`.
pub(super) fn host_name(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let Some(host) = spec["hostnameOverride"].as_str() else {
        return;
    };
    let at = path.child("hostnameOverride");
    for field in ["setHostnameAsFQDN", "hostNetwork"] {
        if is_true(&spec[field]) {
            let detail = format!("may not be specified when {field} is true");
            errors.push(Error::forbidden(&at, detail));
        }
    }
    if host.len() > 64 {
        errors.push(Error::too_long(&at, 64));
    }
    errors.extend(invalid_each(name::subdomain(host), &at, host));
}

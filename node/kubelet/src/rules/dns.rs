//! Pod DNS configuration: builds a pod's `/etc/resolv.conf` from its `dnsPolicy` and `dnsConfig`.
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/network/dns`.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::net::IpAddr;
use std::path::Path;

use k8s_openapi::api::core::v1::Pod;
use proto::cri::DnsConfig;

use crate::base::config::Config;
use crate::base::pod::PodExt;

/// The maximum number of name servers, which is the C library's limit.
const MAX_NAMESERVERS: usize = 3;
/// The limits of the search list, as in Kubernetes: its domains, and its length with separators.
const MAX_SEARCHES: usize = 32;
const MAX_SEARCH_LENGTH: usize = 2048;
const HOST_FILE: &str = "/etc/resolv.conf";
/// Where systemd-resolved and NetworkManager list the servers behind their stub on loopback.
const UPSTREAM_FILES: [&str; 2] = [
    "/run/systemd/resolve/resolv.conf",
    "/run/NetworkManager/no-stub-resolv.conf",
];

/// The node's resolver as a pod can use it. It is read each time, because it changes with a laptop's network.
pub(crate) fn host(config: &Config, pod: &Pod) -> DnsConfig {
    let load = |path: &Path| read(&std::fs::read_to_string(path).unwrap_or_default());
    let mut own = load(&config.resolv_conf);
    if !pod.is_host_network() {
        // A link-local address names an interface that the pod lacks.
        own.servers.retain(|it| !it.contains('%'));
    }
    if pod.is_host_network() || config.resolv_conf != Path::new(HOST_FILE) {
        return own;
    }
    let upstream = UPSTREAM_FILES
        .iter()
        .map(|path| load(Path::new(path)).servers);
    reachable(own, upstream.chain([config.cluster_dns.clone()]))
}

/// Parses the node's `resolv.conf`.
#[must_use]
pub fn read(text: &str) -> DnsConfig {
    let mut config = DnsConfig::default();
    for line in text.lines() {
        let line = line.split(['#', ';']).next().unwrap_or_default();
        let mut words = line.split_whitespace();
        let kind = words.next();
        let words = words.map(str::to_owned);
        match kind {
            Some("nameserver") => config.servers.extend(words.take(1)),
            // The last `search` line wins.
            Some("search") => {
                // systemd-resolved writes `search .` for an empty list. With it, musl resolves no outside name.
                let domains = words.map(|domain| domain.trim_end_matches('.').to_owned());
                config.searches = domains.filter(|domain| !domain.is_empty()).collect();
            }
            Some("options") => config.options.extend(words),
            _ => {}
        }
    }
    keep_last(&mut config.options);
    config
}

/// A pod's DNS config, from its `dnsPolicy` and `dnsConfig`.
#[must_use]
pub fn config(pod: &Pod, servers: &[String], domain: &str, host: &DnsConfig) -> DnsConfig {
    limited(unlimited(pod, servers, domain, host))
}

/// An Event message for each list that [`config`] shortens.
pub(crate) fn exceeded_limits(config: &Config, pod: &Pod) -> Vec<String> {
    let wanted = unlimited(
        pod,
        &config.cluster_dns,
        &config.cluster_domain,
        &host(config, pod),
    );
    let (applied, mut messages) = (limited(wanted.clone()), Vec::new());
    if applied.servers != wanted.servers {
        let line = applied.servers.join(" ");
        messages.push(format!("Nameserver limits were exceeded, some nameservers have been omitted, the applied nameserver line is: {line}"));
    }
    if applied.searches != wanted.searches {
        let line = applied.searches.join(" ");
        messages.push(format!("Search Line limits were exceeded, some search paths have been omitted, the applied search line is: {line}"));
    }
    messages
}

fn limited(mut config: DnsConfig) -> DnsConfig {
    config.servers.truncate(MAX_NAMESERVERS);
    config.searches.truncate(MAX_SEARCHES);
    while config.searches.join(" ").len() > MAX_SEARCH_LENGTH {
        config.searches.pop();
    }
    config
}

fn unlimited(pod: &Pod, servers: &[String], domain: &str, host: &DnsConfig) -> DnsConfig {
    let spec = pod.spec();
    let mut config = match spec.dns_policy.as_deref().unwrap_or("ClusterFirst") {
        "None" => DnsConfig::default(),
        "ClusterFirstWithHostNet" if !servers.is_empty() => {
            cluster(pod.namespace(), servers, domain, host)
        }
        "ClusterFirst" if !servers.is_empty() && !pod.is_host_network() => {
            cluster(pod.namespace(), servers, domain, host)
        }
        _ => host.clone(),
    };
    if let Some(own) = &spec.dns_config {
        append(&mut config.servers, own.nameservers.iter().flatten());
        append(&mut config.searches, own.searches.iter().flatten());
        for option in own.options.iter().flatten() {
            let name = option.name.as_deref().unwrap_or_default();
            let option = match option.value.as_deref() {
                Some(value) if !value.is_empty() => format!("{name}:{value}"),
                _ => name.to_owned(),
            };
            config.options.push(option);
        }
        keep_last(&mut config.options);
    }
    config
}

fn cluster(namespace: &str, servers: &[String], domain: &str, host: &DnsConfig) -> DnsConfig {
    let mut searches = Vec::new();
    if !domain.is_empty() {
        searches = vec![
            format!("{namespace}.svc.{domain}"),
            format!("svc.{domain}"),
            domain.to_owned(),
        ];
    }
    append(&mut searches, host.searches.iter());
    DnsConfig {
        servers: servers.to_vec(),
        searches,
        options: vec!["ndots:5".to_owned()],
    }
}

/// Drops the servers that only the host's network namespace can reach. If those were all, the first list of
/// `fallbacks` with others takes their place.
fn reachable(mut config: DnsConfig, fallbacks: impl Iterator<Item = Vec<String>>) -> DnsConfig {
    if config.servers.is_empty() {
        return config;
    }
    // A link-local address with an interface name does not parse.
    let is_reachable = |server: &String| {
        server
            .parse()
            .is_ok_and(|ip: IpAddr| !ip.is_loopback() && !ip.is_unspecified())
    };
    let lists = std::iter::once(config.servers.clone()).chain(fallbacks);
    let mut lists = lists.map(|list| list.into_iter().filter(is_reachable).collect::<Vec<_>>());
    if let Some(servers) = lists.find(|servers| !servers.is_empty()) {
        config.servers = servers;
    }
    config
}

/// Keeps the last of the options, `name` or `name:value`, that have the same name.
fn keep_last(options: &mut Vec<String>) {
    let mut names = HashSet::new();
    options.reverse();
    options.retain(|it| names.insert(it.split(':').next().map(str::to_owned)));
    options.reverse();
}

/// Appends the entries that the list lacks.
fn append<'a>(list: &mut Vec<String>, more: impl Iterator<Item = &'a String>) {
    for one in more {
        if !list.contains(one) {
            list.push(one.clone());
        }
    }
}

//! Pod DNS configuration: builds a pod's `/etc/resolv.conf` from its `dnsPolicy` and `dnsConfig`.
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/network/dns`.

#[cfg(test)]
mod tests;

use k8s_openapi::api::core::v1::Pod;
use proto::cri::DnsConfig;

use crate::pod::PodExt;

/// The maximum number of name servers, which is the C library's limit.
const MOST_SERVERS: usize = 3;

/// What the node itself has.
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
            // The last line counts.
            Some("search") => config.searches = words.collect(),
            Some("options") => config.options = words.collect(),
            _ => {}
        }
    }
    config
}

/// What a pod gets, by its policy and its own additions.
#[must_use]
pub fn config(pod: &Pod, servers: &[String], domain: &str, host: &DnsConfig) -> DnsConfig {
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
            let known = |known: &String| known.split(':').next() == Some(name);
            config.options.retain(|option| !known(option));
            config.options.push(match option.value.as_deref() {
                Some(value) if !value.is_empty() => format!("{name}:{value}"),
                _ => name.to_owned(),
            });
        }
    }
    config.servers.truncate(MOST_SERVERS);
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

/// Adds what is not there yet.
fn append<'a>(list: &mut Vec<String>, more: impl Iterator<Item = &'a String>) {
    for one in more {
        if !list.contains(one) {
            list.push(one.clone());
        }
    }
}

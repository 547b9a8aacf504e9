//! A pod's hostname and its managed `/etc/hosts` file, including `hostAliases`.
//!
//! Source of the form: Kubernetes, `pkg/kubelet/kubelet_pods.go`.

#[cfg(test)]
mod tests;

use std::fmt::Write as _;

use k8s_openapi::api::core::v1::Pod;

use crate::base::pod::PodExt;

/// The maximum length of a hostname.
const MAX_HOSTNAME_LENGTH: usize = 63;

/// A pod's hostname, and its cluster domain if it has a subdomain.
#[must_use]
pub(crate) fn name(pod: &Pod, domain: &str) -> (String, String) {
    let spec = pod.spec();
    if let Some(own) = &spec.hostname_override {
        return (own.clone(), String::new());
    }
    let given = spec.hostname.as_deref().filter(|name| !name.is_empty());
    let name = given.unwrap_or_else(|| pod.name());
    let truncated: String = name.chars().take(MAX_HOSTNAME_LENGTH).collect();
    let truncated = truncated.trim_end_matches(['-', '.']).to_owned();
    match spec.subdomain.as_deref() {
        Some(subdomain) if !subdomain.is_empty() => {
            let domain = format!("{subdomain}.{}.svc.{domain}", pod.namespace());
            (truncated, domain)
        }
        _ => (truncated, String::new()),
    }
}

/// Renders a pod's `/etc/hosts`. `host` is the node's file, which `hostNetwork` pods get.
#[must_use]
pub(crate) fn file(pod: &Pod, ips: &[String], domain: &str, host: &str) -> String {
    let mut text = if pod.is_host_network() {
        format!("# Kubernetes-managed hosts file (host network).\n{host}")
    } else {
        let mut text = "# Kubernetes-managed hosts file.\n\
            127.0.0.1\tlocalhost\n\
            ::1\tlocalhost ip6-localhost ip6-loopback\n\
            fe00::0\tip6-localnet\n\
            fe00::0\tip6-mcastprefix\n\
            fe00::1\tip6-allnodes\n\
            fe00::2\tip6-allrouters\n"
            .to_owned();
        let (name, domain) = name(pod, domain);
        for ip in ips {
            // Writing to a string cannot fail.
            let _ = if domain.is_empty() {
                writeln!(text, "{ip}\t{name}")
            } else {
                writeln!(text, "{ip}\t{name}.{domain}\t{name}")
            };
        }
        text
    };
    let aliases = pod.spec().host_aliases.as_deref().unwrap_or_default();
    if !aliases.is_empty() {
        text.push_str("\n# Entries added by HostAliases.\n");
        for alias in aliases {
            let names = alias.hostnames.as_deref().unwrap_or_default();
            let _ = writeln!(text, "{}\t{}", alias.ip, names.join("\t"));
        }
    }
    text
}

//! Builds the CRI `PodSandboxConfig` for a pod.
//!
//! Labels and directories match Kubernetes, so that tools that read them, and other kubelets, keep working.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::Pod;
use proto::cri;

use crate::base::config::Config;
use crate::base::pod::PodExt;
use crate::base::sysctls::dotted;
use crate::host::cgroup;
use crate::rules::{dns, hosts, security};

/// The CRI label with the pod's name.
pub const NAME: &str = "io.kubernetes.pod.name";
/// The CRI label that holds the pod's namespace.
pub const NAMESPACE: &str = "io.kubernetes.pod.namespace";
/// The CRI label that holds the pod's UID.
pub const UID: &str = "io.kubernetes.pod.uid";

/// The CRI labels that identify the pod of a sandbox or container.
#[must_use]
pub(crate) fn labels(pod: &Pod) -> HashMap<String, String> {
    [
        (NAME, pod.name()),
        (NAMESPACE, pod.namespace()),
        (UID, pod.uid()),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into()
}

/// A pod's log directory.
#[must_use]
pub(crate) fn log_directory(logs: &Path, pod: &Pod) -> PathBuf {
    logs.join(format!("{}_{}_{}", pod.namespace(), pod.name(), pod.uid()))
}

/// A pod's sandbox config. `attempt` counts earlier sandboxes, and `host` is the node's DNS config.
#[must_use]
pub fn config(
    config: &Config,
    pod: &Pod,
    attempt: u32,
    host: &cri::DnsConfig,
) -> cri::PodSandboxConfig {
    let own = pod.metadata.labels.iter().flatten();
    let mut all = labels(pod);
    all.extend(own.map(|(key, value)| (key.clone(), value.clone())));
    let annotations = pod.metadata.annotations.iter().flatten();
    let dns = dns::config(pod, &config.cluster_dns, &config.cluster_domain, host);
    cri::PodSandboxConfig {
        metadata: Some(cri::PodSandboxMetadata {
            name: pod.name().to_owned(),
            uid: pod.uid().to_owned(),
            namespace: pod.namespace().to_owned(),
            attempt,
        }),
        hostname: hostname(config, pod),
        log_directory: log_directory(&config.pod_logs_dir, pod)
            .display()
            .to_string(),
        dns_config: Some(dns),
        port_mappings: ports(pod),
        labels: all,
        annotations: annotations
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect(),
        linux: Some(cri::LinuxPodSandboxConfig {
            cgroup_parent: cgroup::parent(config, pod),
            security_context: Some(security::of_sandbox(pod)),
            sysctls: sysctls(pod),
            ..cri::LinuxPodSandboxConfig::default()
        }),
    }
}

fn hostname(config: &Config, pod: &Pod) -> String {
    if pod.is_host_network() {
        return String::new();
    }
    let (name, domain) = hosts::name(pod, &config.cluster_domain);
    match pod.spec().set_hostname_as_fqdn {
        Some(true) if !domain.is_empty() => format!("{name}.{domain}"),
        _ => name,
    }
}

fn ports(pod: &Pod) -> Vec<cri::PortMapping> {
    let members = pod.inits().chain(pod.regulars());
    let ports = members.flat_map(|member| member.container.ports.clone().unwrap_or_default());
    ports
        .filter(|port| port.host_port.is_some_and(|port| port > 0) && !pod.is_host_network())
        .map(|port| cri::PortMapping {
            protocol: match port.protocol.as_deref() {
                Some("UDP") => cri::Protocol::Udp,
                Some("SCTP") => cri::Protocol::Sctp,
                _ => cri::Protocol::Tcp,
            }
            .into(),
            container_port: port.container_port,
            host_port: port.host_port.unwrap_or(0),
            host_ip: port.host_ip.unwrap_or_default(),
        })
        .collect()
}

fn sysctls(pod: &Pod) -> HashMap<String, String> {
    let context = pod.spec().security_context.as_ref();
    let all = context.and_then(|context| context.sysctls.as_deref());
    let all = all.unwrap_or_default().iter();
    all.map(|sysctl| (dotted(&sysctl.name), sysctl.value.clone()))
        .collect()
}

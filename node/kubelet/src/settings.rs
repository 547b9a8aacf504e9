//! The kubelet's effective configuration, from flags, a config file, or the program that embeds it.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::time::Duration;

use k8s_openapi::api::core::v1::Taint;

use crate::thresholds::Thresholds;

/// The kubelet's configuration. [`Settings::new`] returns the Kubernetes defaults.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The name of the Node object.
    pub node_name: String,
    /// The node's IPs, the primary one first; detected if empty.
    pub node_ips: Vec<IpAddr>,
    /// The container runtime: `unix:///path`.
    pub runtime_endpoint: String,
    /// The directory for pod volumes and other kubelet state.
    pub root_dir: PathBuf,
    /// The directory for container logs.
    pub pod_logs_dir: PathBuf,
    /// The hosts file for `hostNetwork` pods.
    pub hosts_file: PathBuf,
    /// The node's `resolv.conf`; empty for none.
    pub resolv_conf: PathBuf,
    /// The cluster's DNS servers.
    pub cluster_dns: Vec<String>,
    /// The domain of the cluster.
    pub cluster_domain: String,
    /// The directory of static pod manifests.
    pub pod_manifest_path: Option<PathBuf>,
    /// Whether the kubelet creates its Node object.
    pub register_node: bool,
    /// Taints that it registers with.
    pub taints: Vec<Taint>,
    /// Labels that it registers with, besides those that every node has.
    pub labels: BTreeMap<String, String>,
    /// The maximum number of pods.
    pub max_pods: u32,
    /// The pod CIDR to use if the Node has none.
    pub pod_cidr: String,
    /// Whether to create QoS class and pod cgroups.
    pub cgroups_per_qos: bool,
    /// The parent of those cgroups.
    pub cgroup_root: String,
    /// The address that the kubelet's own server listens on.
    pub address: IpAddr,
    /// The HTTPS port, which is reported in the Node's status; 0 lets the kernel choose.
    pub port: u16,
    /// The loopback port for `/healthz`; 0 disables it.
    pub healthz_port: u16,
    /// The serving certificate and key; self-signed if `None`.
    pub certificate: Option<(PathBuf, PathBuf)>,
    /// The CA bundle for client certificates.
    pub client_ca_file: Option<PathBuf>,
    /// Whether requests without credentials are treated as user `system:anonymous`.
    pub anonymous: bool,
    /// How often the node status is computed.
    pub node_status_update_frequency: Duration,
    /// How often the node status is reported if it has not changed.
    pub node_status_report_frequency: Duration,
    /// The duration of the node's Lease, which is renewed four times in that period.
    pub node_lease_duration: Duration,
    /// The reserved resources, which are subtracted from allocatable.
    pub reserved: BTreeMap<String, String>,
    /// Whether the `RuntimeDefault` seccomp profile applies to containers that specify none.
    pub seccomp_default: bool,
    /// The hard eviction thresholds.
    pub eviction_hard: Thresholds,
    /// The maximum container restart backoff.
    pub longest_back_off: Duration,
}

impl Settings {
    /// Kubernetes' defaults, with this node name and runtime endpoint.
    #[must_use]
    pub fn new(node_name: impl Into<String>, runtime_endpoint: impl Into<String>) -> Self {
        Self {
            node_name: node_name.into(),
            node_ips: Vec::new(),
            runtime_endpoint: runtime_endpoint.into(),
            root_dir: "/var/lib/kubelet".into(),
            pod_logs_dir: "/var/log/pods".into(),
            hosts_file: "/etc/hosts".into(),
            resolv_conf: "/etc/resolv.conf".into(),
            cluster_dns: Vec::new(),
            cluster_domain: String::new(),
            pod_manifest_path: None,
            register_node: true,
            taints: Vec::new(),
            labels: BTreeMap::new(),
            max_pods: 110,
            pod_cidr: String::new(),
            cgroups_per_qos: true,
            cgroup_root: String::new(),
            address: Ipv4Addr::UNSPECIFIED.into(),
            port: 10250,
            healthz_port: 10248,
            certificate: None,
            client_ca_file: None,
            anonymous: false,
            node_status_update_frequency: Duration::from_secs(10),
            node_status_report_frequency: Duration::from_secs(300),
            node_lease_duration: reconcile::heartbeat::LEASE_DURATION,
            reserved: BTreeMap::new(),
            seccomp_default: false,
            eviction_hard: Thresholds::default(),
            longest_back_off: Duration::from_secs(300),
        }
    }
}

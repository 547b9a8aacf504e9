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
    /// The name of the node's object.
    pub node_name: String,
    /// The addresses of the node, the preferred one first; found out if there is none.
    pub node_ips: Vec<IpAddr>,
    /// The container runtime: `unix:///path`.
    pub runtime_endpoint: String,
    /// Where volumes and the like of pods are kept.
    pub root_dir: PathBuf,
    /// Where logs of containers are written.
    pub pod_logs_dir: PathBuf,
    /// Names and addresses that pods of the host's network see.
    pub hosts_file: PathBuf,
    /// Where the node's own name servers stand; empty for none.
    pub resolv_conf: PathBuf,
    /// Name servers of the cluster.
    pub cluster_dns: Vec<String>,
    /// The domain of the cluster.
    pub cluster_domain: String,
    /// A folder with manifests of static pods.
    pub pod_manifest_path: Option<PathBuf>,
    /// Whether the node makes its own object.
    pub register_node: bool,
    /// Taints that it registers with.
    pub taints: Vec<Taint>,
    /// Labels that it registers with, besides those that every node has.
    pub labels: BTreeMap<String, String>,
    /// Pods that may run at the same time.
    pub max_pods: u32,
    /// The pod CIDR to use if the Node has none.
    pub pod_cidr: String,
    /// Whether pods have cgroups of their own, by their class of service.
    pub cgroups_per_qos: bool,
    /// The cgroup below which those are.
    pub cgroup_root: String,
    /// The address that the kubelet's own server listens on.
    pub address: IpAddr,
    /// The HTTPS port, which is reported in the Node's status; 0 lets the kernel choose.
    pub port: u16,
    /// The loopback port for `/healthz`; 0 disables it.
    pub healthz_port: u16,
    /// Its certificate and key; one is made if there is none.
    pub certificate: Option<(PathBuf, PathBuf)>,
    /// The authorities of clients that show a certificate.
    pub client_ca_file: Option<PathBuf>,
    /// Whether requests without credentials are treated as user `system:anonymous`.
    pub anonymous: bool,
    /// How often the node status is computed.
    pub node_status_update_frequency: Duration,
    /// How often the node status is reported if it has not changed.
    pub node_status_report_frequency: Duration,
    /// How long the node's lease holds; it is renewed four times in that.
    pub node_lease_duration: Duration,
    /// Resources that pods do not get, by name.
    pub reserved: BTreeMap<String, String>,
    /// Whether the `RuntimeDefault` seccomp profile applies to containers that specify none.
    pub seccomp_default: bool,
    /// What has to stay free.
    pub eviction_hard: Thresholds,
    /// The maximum container restart backoff.
    pub longest_back_off: Duration,
}

impl Settings {
    /// All defaults of upstream, for a node of this name and a runtime at this socket.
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
            node_lease_duration: Duration::from_secs(40),
            reserved: BTreeMap::new(),
            seccomp_default: false,
            eviction_hard: Thresholds::default(),
            longest_back_off: Duration::from_secs(300),
        }
    }
}

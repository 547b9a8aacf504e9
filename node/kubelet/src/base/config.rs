//! A kubelet's whole configuration.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::time::Duration;

use api::quantity::{Format, Quantity};
use k8s_openapi::api::core::v1::Taint;
use serde_json::{Value, json};

use super::capacity::Capacity;
use super::credential_providers::Provider;
use super::sysctls::Allowlist;
use super::thresholds::{Amount, Policy, Signal};

/// What [`crate::run::configure`] makes of flags and a config file. An embedding program may change the public fields.
#[derive(Clone, Debug)]
pub struct Config {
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
    /// The maximum container restart backoff.
    pub longest_back_off: Duration,
    /// The Node's `ExternalIP` addresses.
    pub external_ips: Vec<IpAddr>,
    /// The number of processes that each pod may have.
    pub(crate) pod_pids_limit: Option<i64>,
    /// The score that the process gives itself.
    pub(crate) oom_score_adj: Option<i32>,
    pub(crate) hardening: Hardening,
    pub(crate) tuning: Tuning,
    /// Where an issued serving certificate is kept, if not in `pki` in the root directory.
    pub(crate) cert_dir: Option<PathBuf>,
    pub(crate) log_links: Option<LogLinks>,
}

/// A directory of links to the logs of containers.
#[derive(Clone, Debug)]
pub(crate) struct LogLinks {
    pub(crate) directory: PathBuf,
    /// The path under which shippers find the pod log directory.
    pub(crate) pod_logs: PathBuf,
}

/// The restrictions that the HTTPS server enforces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Hardening {
    pub(crate) tls_min_version: Option<tls::Version>,
    pub(crate) tls_cipher_suites: Vec<tls::Suite>,
    pub(crate) stream_idle_timeout: Option<Duration>,
    pub(crate) handlers: Handlers,
}

/// What the HTTPS server serves. Each variant leaves out more than the one before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Handlers {
    #[default]
    All,
    /// `enableSystemLogHandler` is off.
    NoSystemLogs,
    /// `enableDebuggingHandlers` is off.
    NoDebugging,
    /// `enableServer` is off.
    NoServer,
}

impl Config {
    /// Kubernetes' defaults, but without eviction thresholds.
    pub(crate) fn new(node_name: String, runtime_endpoint: String) -> Self {
        Self {
            node_name,
            node_ips: Vec::new(),
            runtime_endpoint,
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
            longest_back_off: Duration::from_secs(300),
            external_ips: Vec::new(),
            pod_pids_limit: None,
            oom_score_adj: None,
            hardening: Hardening::default(),
            tuning: Tuning::default(),
            cert_dir: None,
            log_links: None,
        }
    }

    /// Keeps a link to each container's log in `directory`, as in `/var/log/containers`. `pod_logs` is the path under
    /// which their readers find [`Self::pod_logs_dir`].
    pub fn link_logs(&mut self, directory: PathBuf, pod_logs: PathBuf) {
        self.log_links = Some(LogLinks {
            directory,
            pod_logs,
        });
    }
}

/// The options for eviction, images, logs, sysctls, cloud providers and the node's capacity.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Tuning {
    pub(crate) eviction: Policy,
    pub(crate) image_gc: ImageGc,
    pub(crate) log_rotation: LogRotation,
    pub(crate) sysctls: Allowlist,
    pub(crate) provider_id: Option<String>,
    /// Whether a cloud controller manager initializes the Node and owns its addresses.
    pub(crate) has_cloud_provider: bool,
    pub(crate) credential_providers: Vec<Provider>,
    pub(crate) server_tls_bootstrap: bool,
    pub(crate) capacity: Capacity,
}

/// When unused images are removed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ImageGc {
    /// The disk usage at which that starts; 100 for never.
    pub(crate) high_percent: u8,
    /// The disk usage at which it stops.
    pub(crate) low_percent: u8,
    pub(crate) minimum_age: Duration,
    /// How long an image may stay unused, however empty the disk is.
    pub(crate) maximum_age: Option<Duration>,
}

/// When the logs of containers are rotated.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LogRotation {
    /// In bytes; negative for never.
    pub(crate) max_size: i64,
    /// Including the file that is being written.
    pub(crate) max_files: usize,
    pub(crate) interval: Duration,
}

impl Tuning {
    /// These options as fields of a `KubeletConfiguration`.
    pub(crate) fn fields(&self) -> Value {
        fn by_signal<T>(values: &BTreeMap<Signal, T>, text: impl Fn(&T) -> String) -> Value {
            values
                .iter()
                .map(|(signal, it)| (signal.name(), text(it)))
                .collect()
        }
        let (eviction, images, logs) = (&self.eviction, &self.image_gc, &self.log_rotation);
        json!({
            "evictionHard": by_signal(&eviction.hard, Amount::to_string),
            "evictionSoft": by_signal(&eviction.soft, |it| it.0.to_string()),
            "evictionSoftGracePeriod": by_signal(&eviction.soft, |it| go_duration(it.1)),
            "evictionMinimumReclaim": by_signal(&eviction.minimum_reclaim, Amount::to_string),
            "evictionMaxPodGracePeriod": eviction.max_pod_grace_period,
            "evictionPressureTransitionPeriod": go_duration(eviction.transition_period),
            "imageGCHighThresholdPercent": images.high_percent,
            "imageGCLowThresholdPercent": images.low_percent,
            "imageMinimumGCAge": go_duration(images.minimum_age),
            "imageMaximumGCAge": go_duration(images.maximum_age.unwrap_or_default()),
            "containerLogMaxSize": Quantity::new(logs.max_size, Format::BinarySi).to_string(),
            "containerLogMaxFiles": logs.max_files,
            "containerLogMonitorInterval": go_duration(logs.interval),
            "allowedUnsafeSysctls": self.sysctls,
            "providerID": self.provider_id.as_deref().unwrap_or_default(),
            "serverTLSBootstrap": self.server_tls_bootstrap,
        })
    }
}

impl Default for ImageGc {
    fn default() -> Self {
        Self {
            high_percent: 85,
            low_percent: 80,
            minimum_age: Duration::from_secs(120),
            maximum_age: None,
        }
    }
}

impl Default for LogRotation {
    fn default() -> Self {
        Self {
            max_size: 10 << 20,
            max_files: 5,
            interval: Duration::from_secs(10),
        }
    }
}

/// A duration as a `KubeletConfiguration` has it.
pub(crate) fn go_duration(time: Duration) -> String {
    gocompat::duration::format(time.as_nanos().try_into().unwrap_or(i64::MAX))
}

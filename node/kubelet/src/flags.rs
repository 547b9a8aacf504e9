//! The kubelet's command-line flags. They take precedence over the `--config` file.
//!
//! Names and defaults match Kubernetes (`cmd/kubelet/app/options`, `kubelet.config.k8s.io/v1beta1`).

mod file;
pub(crate) mod hardening;
pub(crate) mod ignored;
#[cfg(test)]
mod tests;
mod tuning;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
pub(crate) use file::File;
use k8s_openapi::api::core::v1::Taint;

use crate::base::config::Config;

/// The default container runtime endpoint.
const ENDPOINT: &str = "unix:///run/containerd/containerd.sock";

/// Node agent: runs the pods assigned to this node through a CRI container runtime.
#[derive(Clone, Debug, Parser)]
// kubeadm parses the output of `--version`.
#[command(name = "kubelet", display_name = "Kubernetes", version = api::version::GIT_VERSION)]
pub(crate) struct Flags {
    /// Kubeconfig with the API server's address and the kubelet's credentials (required)
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// KubeletConfiguration file; flags override its fields
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Node name (default: the hostname)
    #[arg(long, value_name = "NAME")]
    pub(crate) hostname_override: Option<String>,
    /// IP addresses to report in the Node's status, comma-separated (default: detected)
    #[arg(long, value_name = "IP", value_delimiter = ',')]
    pub(crate) node_ip: Vec<IpAddr>,
    /// CRI socket of the container runtime (default: `unix:///run/containerd/containerd.sock`)
    #[arg(long, value_name = "URL")]
    pub(crate) container_runtime_endpoint: Option<String>,
    /// Directory for pod volumes and other kubelet state
    #[arg(long, value_name = "DIR", default_value = "/var/lib/kubelet")]
    pub(crate) root_dir: PathBuf,
    /// Cluster DNS server addresses written to the resolv.conf of pods, comma-separated
    #[arg(long, value_name = "IP", value_delimiter = ',')]
    pub(crate) cluster_dns: Vec<String>,
    /// Cluster DNS domain for the search path of pods, such as cluster.local
    #[arg(long, value_name = "DOMAIN")]
    pub(crate) cluster_domain: Option<String>,
    /// Host resolver configuration that the DNS settings of pods build on (default: /etc/resolv.conf)
    #[arg(long, value_name = "FILE")]
    pub(crate) resolv_conf: Option<PathBuf>,
    /// Directory of static pod manifests
    #[arg(long, value_name = "DIR")]
    pub(crate) pod_manifest_path: Option<PathBuf>,
    /// Create the Node object at startup (default: true)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) register_node: Option<bool>,
    /// Taints to set when registering the Node, as comma-separated key=value:effect
    #[arg(long, value_name = "TAINTS", value_delimiter = ',')]
    pub(crate) register_with_taints: Vec<String>,
    /// Labels to set when registering the Node, as comma-separated key=value
    #[arg(long, value_name = "LABELS", value_delimiter = ',')]
    pub(crate) node_labels: Vec<String>,
    /// Maximum number of pods on this node (default: 110)
    #[arg(long, value_name = "NUMBER")]
    pub(crate) max_pods: Option<u32>,
    /// Apply the RuntimeDefault seccomp profile to containers that specify none (default: false)
    #[arg(long, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) seccomp_default: Option<bool>,
    /// Pod CIDR to use if the Node has no spec.podCIDR
    #[arg(long, value_name = "CIDR")]
    pub(crate) pod_cidr: Option<String>,
    /// Parent cgroup of the kubepods hierarchy (default: the root cgroup)
    #[arg(long, value_name = "PATH")]
    pub(crate) cgroup_root: Option<String>,
    /// Create a cgroup for each QoS class and each pod (default: true)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) cgroups_per_qos: Option<bool>,
    /// Port of the kubelet's HTTPS server (default: 10250)
    #[arg(long, value_name = "PORT")]
    pub(crate) port: Option<u16>,
    /// Listen address of the HTTPS server (default: 0.0.0.0)
    #[arg(long, value_name = "IP")]
    pub(crate) address: Option<IpAddr>,
    /// Loopback port that serves /healthz over HTTP; 0 disables it (default: 10248)
    #[arg(long, value_name = "PORT")]
    pub(crate) healthz_port: Option<u16>,
    /// PEM serving certificate of the HTTPS server (default: self-signed)
    #[arg(long, value_name = "FILE", requires = "tls_private_key_file")]
    pub(crate) tls_cert_file: Option<PathBuf>,
    /// PEM private key for --tls-cert-file
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    pub(crate) tls_private_key_file: Option<PathBuf>,
    /// CA bundle for verifying client certificates
    #[arg(long, value_name = "FILE")]
    pub(crate) client_ca_file: Option<PathBuf>,
    /// Treat requests without credentials as user system:anonymous (default: false)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) anonymous_auth: Option<bool>,
    /// Interval at which the node status is computed, and reported if it changed (default: 10s)
    #[arg(long, value_name = "DURATION", value_parser = gocompat::duration::parse_non_negative)]
    pub(crate) node_status_update_frequency: Option<Duration>,
    /// Resources reserved for the OS, subtracted from allocatable
    #[arg(long, value_name = "name=quantity", value_delimiter = ',')]
    pub(crate) system_reserved: Vec<String>,
    /// Resources reserved for Kubernetes daemons, subtracted from allocatable
    #[arg(long, value_name = "name=quantity", value_delimiter = ',')]
    pub(crate) kube_reserved: Vec<String>,
    /// Log verbosity; higher levels log more to stderr
    #[arg(short, long, value_name = "LEVEL", default_value_t = 0)]
    pub(crate) v: u8,
    #[command(flatten)]
    pub(crate) logging: telemetry::log::Logging,
    /// Kubeconfig with which to request a client certificate if --kubeconfig is missing or expired; --kubeconfig is then written
    #[arg(long, value_name = "FILE")]
    pub(crate) bootstrap_kubeconfig: Option<PathBuf>,
    /// Renew the client certificate before it expires (default: false)
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) rotate_certificates: Option<bool>,
    /// Directory for the client and serving certificates (default: pki in --root-dir)
    #[arg(long, value_name = "DIR")]
    pub(crate) cert_dir: Option<PathBuf>,
    /// Maximum number of processes in a pod; -1 for no limit
    #[arg(long, value_name = "NUMBER", allow_negative_numbers = true)]
    pub(crate) pod_max_pids: Option<i64>,
    /// OOM score adjustment of the kubelet's process [default: -999]
    #[arg(long, value_name = "SCORE", allow_negative_numbers = true, value_parser = clap::value_parser!(i32).range(-1000..=1000))]
    pub(crate) oom_score_adj: Option<i32>,
    #[command(flatten)]
    pub(crate) hardening: hardening::Flags,
    #[command(flatten)]
    pub(crate) tuning: tuning::Flags,
}

/// A setting with an invalid value.
#[derive(Debug, thiserror::Error)]
#[error("{setting}: {cause}")]
pub(crate) struct Invalid {
    setting: &'static str,
    cause: String,
}

impl Flags {
    /// Merges the flags over the config file. `machine` is the hostname.
    pub(crate) fn merge(&self, file: &File, machine: &str) -> Result<Config, Invalid> {
        let name = self.hostname_override.as_deref().unwrap_or(machine);
        let name = name.trim().to_lowercase();
        let endpoint = self.container_runtime_endpoint.clone();
        let endpoint = endpoint
            .or_else(|| file.container_runtime_endpoint.clone())
            .filter(|endpoint| !endpoint.is_empty())
            .unwrap_or_else(|| ENDPOINT.to_owned());
        let mut config = Config::new(name, endpoint);
        file.apply(&mut config);
        config.root_dir.clone_from(&self.root_dir);
        config.node_ips.clone_from(&self.node_ip);
        if !self.cluster_dns.is_empty() {
            config.cluster_dns.clone_from(&self.cluster_dns);
        }
        let mut taints = Vec::new();
        for taint in &self.register_with_taints {
            taints.push(self::taint(taint)?);
        }
        if !taints.is_empty() {
            config.taints = taints;
        }
        config.labels = pairs(&self.node_labels, "--node-labels")?;
        set(&mut config.cluster_domain, self.cluster_domain.as_ref());
        set(&mut config.resolv_conf, self.resolv_conf.as_ref());
        set(&mut config.register_node, self.register_node.as_ref());
        set(&mut config.max_pods, self.max_pods.as_ref());
        set(&mut config.seccomp_default, self.seccomp_default.as_ref());
        set(&mut config.pod_cidr, self.pod_cidr.as_ref());
        set(&mut config.cgroup_root, self.cgroup_root.as_ref());
        set(&mut config.cgroups_per_qos, self.cgroups_per_qos.as_ref());
        set(&mut config.port, self.port.as_ref());
        set(&mut config.address, self.address.as_ref());
        set(&mut config.healthz_port, self.healthz_port.as_ref());
        set(&mut config.anonymous, self.anonymous_auth.as_ref());
        if let (Some(cert), Some(key)) = (&self.tls_cert_file, &self.tls_private_key_file) {
            config.certificate = Some((cert.clone(), key.clone()));
        }
        if self.client_ca_file.is_some() {
            config.client_ca_file.clone_from(&self.client_ca_file);
        }
        // Zero means unset, as in the config file.
        let frequency = self.node_status_update_frequency.as_ref();
        let frequency = frequency.filter(|frequency| !frequency.is_zero());
        set(&mut config.node_status_update_frequency, frequency);
        if self.pod_manifest_path.is_some() {
            config.pod_manifest_path.clone_from(&self.pod_manifest_path);
        }
        for (list, flag) in [
            (&self.system_reserved, "--system-reserved"),
            (&self.kube_reserved, "--kube-reserved"),
        ] {
            file::reserve(&mut config.reserved, &pairs(list, flag)?);
        }
        Ok(config)
    }
}

fn invalid(setting: &'static str, cause: impl Display) -> Invalid {
    Invalid {
        setting,
        cause: cause.to_string(),
    }
}

fn set<T: Clone>(setting: &mut T, value: Option<&T>) {
    if let Some(value) = value {
        setting.clone_from(value);
    }
}

fn pairs(list: &[String], flag: &'static str) -> Result<BTreeMap<String, String>, Invalid> {
    let pair = |text: &String| {
        let (key, value) = text
            .split_once('=')
            .ok_or_else(|| invalid(flag, format!("{text:?} has no value: expected key=value")))?;
        Ok((key.trim().to_owned(), value.trim().to_owned()))
    };
    list.iter().map(pair).collect()
}

/// `key=value:effect` or `key:effect`.
fn taint(text: &str) -> Result<Taint, Invalid> {
    let malformed = || {
        invalid(
            "--register-with-taints",
            format!("invalid taint spec: {text}"),
        )
    };
    let (rest, effect) = text.rsplit_once(':').ok_or_else(malformed)?;
    if !["NoSchedule", "PreferNoSchedule", "NoExecute"].contains(&effect) {
        return Err(malformed());
    }
    let (key, value) = match rest.split_once('=') {
        Some((key, value)) => (key, Some(value.to_owned())),
        None => (rest, None),
    };
    Ok(Taint {
        key: key.to_owned(),
        value,
        effect: effect.to_owned(),
        time_added: None,
    })
}

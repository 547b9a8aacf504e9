//! The kubelet's command-line flags. They take precedence over the `--config` file.
//!
//! Names and defaults match Kubernetes (`cmd/kubelet/app/options`, `kubelet.config.k8s.io/v1beta1`).

mod file;
pub(crate) mod ignored;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
pub use file::File;
use k8s_openapi::api::core::v1::Taint;

use crate::settings::Settings;
use crate::thresholds::Thresholds;

/// Where the runtime listens if nothing else is said.
const ENDPOINT: &str = "unix:///run/containerd/containerd.sock";

/// Runs the pods of a node.
#[derive(Clone, Debug, Parser)]
#[command(name = "kubelet", version = crate::machine::VERSION)]
pub struct Flags {
    /// How to reach the API server, and as whom
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// A file with a KubeletConfiguration
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// The name of the node, if not that of the machine
    #[arg(long, value_name = "NAME")]
    pub hostname_override: Option<String>,
    /// The addresses of the node
    #[arg(long, value_name = "IP", value_delimiter = ',')]
    pub node_ip: Vec<IpAddr>,
    /// The socket of the container runtime
    #[arg(long, value_name = "URL")]
    pub container_runtime_endpoint: Option<String>,
    /// Where volumes and the like are kept
    #[arg(long, value_name = "FOLDER", default_value = "/var/lib/kubelet")]
    pub root_dir: PathBuf,
    /// Name servers of the cluster
    #[arg(long, value_name = "IP", value_delimiter = ',')]
    pub cluster_dns: Vec<String>,
    /// The domain of the cluster
    #[arg(long, value_name = "DOMAIN")]
    pub cluster_domain: Option<String>,
    /// The file with the name servers of the node
    #[arg(long, value_name = "FILE")]
    pub resolv_conf: Option<PathBuf>,
    /// A folder with manifests of static pods
    #[arg(long, value_name = "FOLDER")]
    pub pod_manifest_path: Option<PathBuf>,
    /// Whether the node makes its own object
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub register_node: Option<bool>,
    /// Taints that the node registers with: key=value:effect
    #[arg(long, value_name = "TAINTS", value_delimiter = ',')]
    pub register_with_taints: Vec<String>,
    /// Labels that the node registers with: key=value
    #[arg(long, value_name = "LABELS", value_delimiter = ',')]
    pub node_labels: Vec<String>,
    /// Pods that may run at the same time
    #[arg(long, value_name = "NUMBER")]
    pub max_pods: Option<u32>,
    /// Filter system calls of containers by the runtime's profile if nothing is said of them
    #[arg(long, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub seccomp_default: Option<bool>,
    /// What has to stay free: memory.available<100Mi,nodefs.available<10%,nodefs.inodesFree<5%,pid.available<5%
    #[arg(long, value_name = "SIGNALS", value_parser = Thresholds::parse)]
    pub eviction_hard: Option<Thresholds>,
    /// Addresses of pods, if the API server gives none
    #[arg(long, value_name = "CIDR")]
    pub pod_cidr: Option<String>,
    /// The cgroup below which those of pods are
    #[arg(long, value_name = "PATH")]
    pub cgroup_root: Option<String>,
    /// Whether pods have cgroups by their class of service
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub cgroups_per_qos: Option<bool>,
    /// The port of the kubelet's own server
    #[arg(long, value_name = "PORT")]
    pub port: Option<u16>,
    /// The address that it listens on
    #[arg(long, value_name = "IP")]
    pub address: Option<IpAddr>,
    /// The port on the loopback where it says that it is well; 0 for none
    #[arg(long, value_name = "PORT")]
    pub healthz_port: Option<u16>,
    /// Its certificate
    #[arg(long, value_name = "FILE", requires = "tls_private_key_file")]
    pub tls_cert_file: Option<PathBuf>,
    /// The key of that
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    pub tls_private_key_file: Option<PathBuf>,
    /// The authorities of clients that show a certificate
    #[arg(long, value_name = "FILE")]
    pub client_ca_file: Option<PathBuf>,
    /// Whether those who show nothing may ask as system:anonymous
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub anonymous_auth: Option<bool>,
    /// How often the state of the node is looked at
    #[arg(long, value_name = "DURATION", value_parser = gocompat::duration::parse_non_negative)]
    pub node_status_update_frequency: Option<Duration>,
    /// Resources that pods do not get
    #[arg(long, value_name = "name=quantity", value_delimiter = ',')]
    pub system_reserved: Vec<String>,
    /// Resources that pods do not get, either
    #[arg(long, value_name = "name=quantity", value_delimiter = ',')]
    pub kube_reserved: Vec<String>,
    /// How much is told on stderr
    #[arg(short, long, value_name = "LEVEL", default_value_t = 0)]
    pub v: u8,
}

impl Flags {
    /// What they say together with the file. `machine` is the name of this one.
    ///
    /// # Errors
    ///
    /// The first flag that cannot be understood.
    pub fn settings(&self, file: &File, machine: &str) -> Result<Settings, String> {
        let name = self.hostname_override.as_deref().unwrap_or(machine);
        let name = name.trim().to_lowercase();
        let endpoint = self.container_runtime_endpoint.clone();
        let endpoint = endpoint
            .or_else(|| file.container_runtime_endpoint.clone())
            .unwrap_or_else(|| ENDPOINT.to_owned());
        let mut settings = Settings::new(name, endpoint);
        file.apply(&mut settings);
        settings.root_dir.clone_from(&self.root_dir);
        settings.node_ips.clone_from(&self.node_ip);
        if !self.cluster_dns.is_empty() {
            settings.cluster_dns.clone_from(&self.cluster_dns);
        }
        let mut taints = Vec::new();
        for taint in &self.register_with_taints {
            taints.push(self::taint(taint)?);
        }
        if !taints.is_empty() {
            settings.taints = taints;
        }
        settings.labels = pairs(&self.node_labels, "--node-labels")?;
        set(&mut settings.cluster_domain, self.cluster_domain.as_ref());
        set(&mut settings.resolv_conf, self.resolv_conf.as_ref());
        set(&mut settings.register_node, self.register_node.as_ref());
        set(&mut settings.max_pods, self.max_pods.as_ref());
        set(&mut settings.eviction_hard, self.eviction_hard.as_ref());
        set(&mut settings.seccomp_default, self.seccomp_default.as_ref());
        set(&mut settings.pod_cidr, self.pod_cidr.as_ref());
        set(&mut settings.cgroup_root, self.cgroup_root.as_ref());
        set(&mut settings.cgroups_per_qos, self.cgroups_per_qos.as_ref());
        set(&mut settings.port, self.port.as_ref());
        set(&mut settings.address, self.address.as_ref());
        set(&mut settings.healthz_port, self.healthz_port.as_ref());
        set(&mut settings.anonymous, self.anonymous_auth.as_ref());
        if let (Some(cert), Some(key)) = (&self.tls_cert_file, &self.tls_private_key_file) {
            settings.certificate = Some((cert.clone(), key.clone()));
        }
        if self.client_ca_file.is_some() {
            settings.client_ca_file.clone_from(&self.client_ca_file);
        }
        // Zero means unset, as in the config file.
        let frequency = self.node_status_update_frequency.as_ref();
        let frequency = frequency.filter(|frequency| !frequency.is_zero());
        set(&mut settings.node_status_update_frequency, frequency);
        if self.pod_manifest_path.is_some() {
            settings
                .pod_manifest_path
                .clone_from(&self.pod_manifest_path);
        }
        for (list, flag) in [
            (&self.system_reserved, "--system-reserved"),
            (&self.kube_reserved, "--kube-reserved"),
        ] {
            file::reserve(&mut settings.reserved, &pairs(list, flag)?);
        }
        Ok(settings)
    }
}

fn set<T: Clone>(place: &mut T, value: Option<&T>) {
    if let Some(value) = value {
        place.clone_from(value);
    }
}

fn pairs(list: &[String], flag: &str) -> Result<BTreeMap<String, String>, String> {
    let pair = |text: &String| {
        let (key, value) = text
            .split_once('=')
            .ok_or_else(|| format!("{flag}: {text:?} has no value: expected key=value"))?;
        Ok((key.trim().to_owned(), value.trim().to_owned()))
    };
    list.iter().map(pair).collect()
}

/// `key=value:effect` or `key:effect`.
fn taint(text: &str) -> Result<Taint, String> {
    let wrong = || format!("--register-with-taints: invalid taint spec: {text}");
    let (rest, effect) = text.rsplit_once(':').ok_or_else(wrong)?;
    if !["NoSchedule", "PreferNoSchedule", "NoExecute"].contains(&effect) {
        return Err(wrong());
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

//! Command-line flags of `kube-controller-manager`: the subset of the Kubernetes flags whose features are implemented.

pub(crate) mod ignored;
pub(crate) mod names;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Parser};
use gocompat::duration;
use serving::flags::ServingFlags;

/// Runs the built-in Kubernetes controllers, which reconcile the cluster's actual state with the desired state.
#[derive(Clone, Debug, Parser)]
#[command(name = "kube-controller-manager", disable_version_flag = true)]
pub(crate) struct Options {
    #[command(flatten)]
    pub(crate) flags: Flags,
    /// CIDRs of Services, comma-separated; no node gets a pod CIDR that overlaps them
    #[arg(long, value_delimiter = ',')]
    pub(crate) service_cluster_ip_range: Vec<String>,
    #[command(flatten)]
    pub(crate) serving: ServingFlags,
    #[command(flatten)]
    pub(crate) logging: telemetry::log::Logging,
}

/// Runs the built-in Kubernetes controllers, which reconcile the cluster's actual state with the desired state.
#[derive(Clone, Debug, Parser)]
#[command(name = "kube-controller-manager", disable_version_flag = true)]
pub struct Flags {
    // The server
    /// Kubeconfig for connecting to the API server; without it, the in-cluster configuration is used
    #[arg(long)]
    pub kubeconfig: Option<PathBuf>,
    /// API server URL; overrides the one in the kubeconfig
    #[arg(long)]
    pub master: Option<String>,
    /// Run each controller under its own ServiceAccount
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub use_service_account_credentials: bool,

    // Leader election
    /// Use leader election, so that only one of several replicas is active
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub leader_elect: bool,
    /// Time after the last observed renewal until another replica may take over the Lease
    #[arg(long, default_value = "15s", value_parser = duration::parse_non_negative)]
    pub leader_elect_lease_duration: Duration,
    /// How long the leader retries renewing the Lease before it gives up leadership
    #[arg(long, default_value = "10s", value_parser = duration::parse_non_negative)]
    pub leader_elect_renew_deadline: Duration,
    /// Interval between attempts to acquire or renew the Lease
    #[arg(long, default_value = "2s", value_parser = duration::parse_non_negative)]
    pub leader_elect_retry_period: Duration,
    /// Namespace of the leader election Lease
    #[arg(long, default_value = "kube-system")]
    pub leader_elect_resource_namespace: String,
    /// Name of the leader election Lease
    #[arg(long, default_value = "kube-controller-manager")]
    pub leader_elect_resource_name: String,

    // Controllers
    /// Controllers to run, comma-separated: * enables all but bootstrapsigner and tokencleaner, NAME enables one, -NAME disables one; an unknown name logs a warning
    #[arg(
        long,
        default_value = "*",
        value_delimiter = ',',
        allow_hyphen_values = true
    )]
    pub controllers: Vec<String>,
    /// Interval between node health checks
    #[arg(long, default_value = "5s", value_parser = duration::parse_non_negative)]
    pub node_monitor_period: Duration,
    /// Time without a heartbeat after which a node's conditions are set to Unknown
    #[arg(long, default_value = "50s", value_parser = duration::parse_non_negative)]
    pub node_monitor_grace_period: Duration,
    /// Time a new node has to post its first status before its conditions are set to Unknown
    #[arg(long, default_value = "1m0s", value_parser = duration::parse_non_negative)]
    pub node_startup_grace_period: Duration,
    /// Failed nodes per second that are tainted NoExecute, evicting their pods, in a healthy zone
    #[arg(long, default_value_t = 0.1)]
    pub node_eviction_rate: f64,
    /// Failed nodes per second that are tainted NoExecute in a large unhealthy zone
    #[arg(long, default_value_t = 0.01)]
    pub secondary_node_eviction_rate: f64,
    /// Node count above which a zone is large; in a smaller unhealthy zone, eviction stops
    #[arg(long, default_value_t = 50)]
    pub large_cluster_size_threshold: usize,
    /// Fraction of NotReady nodes at which a zone counts as unhealthy
    #[arg(long, default_value_t = 0.55)]
    pub unhealthy_zone_threshold: f64,
    /// Number of terminated pods to keep before the oldest are deleted; 0 keeps all
    #[arg(long, default_value_t = 12_500)]
    pub terminated_pod_gc_threshold: usize,

    // Pod CIDRs
    /// Assign each node a pod CIDR from --cluster-cidr
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub allocate_node_cidrs: bool,
    /// CIDRs for pod IPs, comma-separated, one per IP family
    #[arg(long, value_delimiter = ',')]
    pub cluster_cidr: Vec<String>,
    /// Prefix length of each node's pod CIDR [default: 24 for IPv4, 64 for IPv6]
    #[arg(long)]
    pub node_cidr_mask_size: Option<u8>,
    /// Prefix length of each node's IPv4 pod CIDR; overrides --node-cidr-mask-size
    #[arg(long)]
    pub node_cidr_mask_size_ipv4: Option<u8>,
    /// Prefix length of each node's IPv6 pod CIDR; overrides --node-cidr-mask-size
    #[arg(long)]
    pub node_cidr_mask_size_ipv6: Option<u8>,

    // Certificates
    /// PEM CA bundle with which pods verify the API server, published as the ConfigMap kube-root-ca.crt
    #[arg(long)]
    pub root_ca_file: Option<PathBuf>,
    /// PEM private key that signs the tokens in Secrets of type kubernetes.io/service-account-token
    #[arg(long)]
    pub service_account_private_key_file: Option<PathBuf>,
    /// PEM CA certificate for signing CertificateSigningRequests
    #[arg(long)]
    pub cluster_signing_cert_file: Option<PathBuf>,
    /// PEM private key of the CA in --cluster-signing-cert-file
    #[arg(long)]
    pub cluster_signing_key_file: Option<PathBuf>,
    /// Maximum lifetime of certificates signed for CertificateSigningRequests
    #[arg(long, default_value = "8760h0m0s", value_parser = duration::parse_non_negative)]
    pub cluster_signing_duration: Duration,

    // Logging
    /// Log verbosity: 0 warnings, 1-2 info, 3-5 debug, 6 and above trace
    #[arg(short = 'v', long = "v", default_value_t = 0)]
    pub v: u8,
    /// Print the version and exit
    #[arg(long, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub version: Option<String>,
}

impl Flags {
    /// Whether a controller of this name runs; `--controllers` may call it by its older name.
    #[must_use]
    pub fn is_enabled(&self, name: &str) -> bool {
        let has = |sign: &str, wanted: &str| {
            let mut given = self
                .controllers
                .iter()
                .filter_map(|given| given.strip_prefix(sign));
            given.any(|given| names::canonical(given).unwrap_or(given) == wanted)
        };
        if name == names::CSR {
            return names::CSR_PARTS.iter().any(|part| self.is_enabled(part));
        }
        let whole = if names::CSR_PARTS.contains(&name) {
            names::CSR
        } else {
            name
        };
        let is_default = !names::OFF_BY_DEFAULT.contains(&name);
        let is_disabled = has("-", name) || has("-", whole);
        !is_disabled && (has("", name) || has("", whole) || is_default && has("", "*"))
    }
}

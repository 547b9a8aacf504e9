//! The flags of `kube-controller-manager`: upstream's, as far as what they ask for exists.

pub(crate) mod names;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Parser};
use gocompat::duration;

/// The Kubernetes controller manager brings what is there to what is wanted.
#[derive(Clone, Debug, Parser)]
#[command(name = "kube-controller-manager", disable_version_flag = true)]
pub struct Flags {
    // The server
    /// How the API server is reached; within a pod that is known
    #[arg(long)]
    pub kubeconfig: Option<PathBuf>,
    /// The address of the API server, instead of the one in the kubeconfig
    #[arg(long)]
    pub master: Option<String>,
    /// Whether each controller acts as a service account of its own
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub use_service_account_credentials: bool,

    // Who leads
    /// Whether only one of several processes works
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub leader_elect: bool,
    /// How long a leader is believed that is not heard
    #[arg(long, default_value = "15s", value_parser = duration::parse_non_negative)]
    pub leader_elect_lease_duration: Duration,
    /// How long a leader tries to be heard
    #[arg(long, default_value = "10s", value_parser = duration::parse_non_negative)]
    pub leader_elect_renew_deadline: Duration,
    /// The pause between tries
    #[arg(long, default_value = "2s", value_parser = duration::parse_non_negative)]
    pub leader_elect_retry_period: Duration,
    /// The namespace of the lease
    #[arg(long, default_value = "kube-system")]
    pub leader_elect_resource_namespace: String,
    /// The name of the lease
    #[arg(long, default_value = "kube-controller-manager")]
    pub leader_elect_resource_name: String,

    // What runs
    /// The controllers: * for all, a name for one, -name to leave one out; an unknown name logs a warning
    #[arg(
        long,
        default_value = "*",
        value_delimiter = ',',
        allow_hyphen_values = true
    )]
    pub controllers: Vec<String>,
    /// How often nodes are looked at
    #[arg(long, default_value = "5s", value_parser = duration::parse_non_negative)]
    pub node_monitor_period: Duration,
    /// How long a node may be silent
    #[arg(long, default_value = "50s", value_parser = duration::parse_non_negative)]
    pub node_monitor_grace_period: Duration,
    /// How long a new node may take to speak
    #[arg(long, default_value = "1m0s", value_parser = duration::parse_non_negative)]
    pub node_startup_grace_period: Duration,
    /// Nodes per second that are emptied in a healthy zone
    #[arg(long, default_value_t = 0.1)]
    pub node_eviction_rate: f64,
    /// The same in a large zone with many silent nodes
    #[arg(long, default_value_t = 0.01)]
    pub secondary_node_eviction_rate: f64,
    /// A zone is large with more nodes than this
    #[arg(long, default_value_t = 50)]
    pub large_cluster_size_threshold: usize,
    /// Which part of a zone may be silent before it counts as unhealthy
    #[arg(long, default_value_t = 0.55)]
    pub unhealthy_zone_threshold: f64,
    /// How many finished pods are kept; all if 0
    #[arg(long, default_value_t = 12_500)]
    pub terminated_pod_gc_threshold: usize,

    // Addresses of pods
    /// Whether nodes are given ranges of addresses
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub allocate_node_cidrs: bool,
    /// The ranges that pods have their addresses from, one of each family
    #[arg(long, value_delimiter = ',')]
    pub cluster_cidr: Vec<String>,
    /// The length of the prefix of a node's range (24 for IPv4, 64 for IPv6)
    #[arg(long)]
    pub node_cidr_mask_size: Option<u8>,
    /// The same for IPv4
    #[arg(long)]
    pub node_cidr_mask_size_ipv4: Option<u8>,
    /// The same for IPv6
    #[arg(long)]
    pub node_cidr_mask_size_ipv6: Option<u8>,

    // Certificates
    /// The certificates by which pods know the server
    #[arg(long)]
    pub root_ca_file: Option<PathBuf>,
    /// The key that signs legacy service account tokens
    #[arg(long)]
    pub service_account_private_key_file: Option<PathBuf>,
    /// The authority that signs requests for certificates
    #[arg(long)]
    pub cluster_signing_cert_file: Option<PathBuf>,
    /// Its key
    #[arg(long)]
    pub cluster_signing_key_file: Option<PathBuf>,
    /// How long certificates last, at most
    #[arg(long, default_value = "8760h0m0s", value_parser = duration::parse_non_negative)]
    pub cluster_signing_duration: Duration,

    // What is told
    /// How much is told: 0 warnings, 2 the usual, 4 and more for searching faults
    #[arg(short = 'v', long = "v", default_value_t = 0)]
    pub v: u8,
    /// Prints the version and ends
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
        let is_disabled = has("-", name) || has("-", whole);
        !is_disabled && (has("", name) || has("", whole) || has("", "*"))
    }
}

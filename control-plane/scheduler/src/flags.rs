//! Command-line flags of `kube-scheduler`: the subset of the Kubernetes flags that Pintle accepts.

use std::path::PathBuf;

use clap::{ArgAction, Parser};
use unenforced::{Rule, no_effect};

const NO_SERVER: &str = "health checks and metrics are not served";

/// The flags that have no effect.
pub(crate) const RULES: [Rule; 2] = [
    no_effect("secure-port", NO_SERVER).unless("0"),
    no_effect(
        "bind-address authentication-kubeconfig authorization-kubeconfig",
        NO_SERVER,
    ),
];

/// Runs the Kubernetes scheduler, which assigns pending pods to nodes.
#[derive(Clone, Debug, Parser)]
#[command(name = "kube-scheduler", disable_version_flag = true)]
pub(crate) struct Flags {
    /// Path of a KubeSchedulerConfiguration file
    #[arg(long)]
    pub(crate) config: Option<PathBuf>,
    /// Kubeconfig for connecting to the API server; without one, the in-cluster configuration is used
    #[arg(long)]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// API server URL; overrides the one in the kubeconfig
    #[arg(long)]
    pub(crate) master: Option<String>,
    /// Kubeconfig for authenticating clients of the HTTPS port
    #[arg(long)]
    pub(crate) authentication_kubeconfig: Option<PathBuf>,
    /// Kubeconfig for authorizing clients of the HTTPS port
    #[arg(long)]
    pub(crate) authorization_kubeconfig: Option<PathBuf>,

    /// Use leader election, so that only one of several replicas is active [default: as in --config, else true]
    #[arg(long, default_missing_value = "true", num_args = 0..=1, require_equals = true, action = ArgAction::Set)]
    pub(crate) leader_elect: Option<bool>,
    /// Time after the last observed renewal until another replica may take over the Lease
    #[arg(long, default_value = "15s")]
    pub(crate) leader_elect_lease_duration: String,
    /// How long the leader retries renewing the Lease before it gives up leadership
    #[arg(long, default_value = "10s")]
    pub(crate) leader_elect_renew_deadline: String,
    /// Interval between attempts to acquire or renew the Lease
    #[arg(long, default_value = "2s")]
    pub(crate) leader_elect_retry_period: String,
    /// Name of the leader election Lease
    #[arg(long, default_value = "kube-scheduler")]
    pub(crate) leader_elect_resource_name: String,
    /// Namespace of the leader election Lease
    #[arg(long, default_value = "kube-system")]
    pub(crate) leader_elect_resource_namespace: String,

    /// IP address for the health and metrics endpoints
    #[arg(long, default_value = "0.0.0.0")]
    pub(crate) bind_address: std::net::IpAddr,
    /// HTTPS port for the health and metrics endpoints; 0 disables it
    #[arg(long, default_value_t = 10259)]
    pub(crate) secure_port: u16,
    /// Log verbosity: 0 warnings, 1-2 info, 3-5 debug, 6 and above trace
    #[arg(short, long, default_value_t = 0)]
    pub(crate) v: u8,
    /// Print the version and exit
    #[arg(long, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) version: Option<String>,
}

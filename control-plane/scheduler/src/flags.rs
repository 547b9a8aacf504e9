//! The flags of `kube-scheduler`: upstream's, as far as what they ask for exists.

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

/// The Kubernetes scheduler finds nodes for pods.
#[derive(Clone, Debug, Parser)]
#[command(name = "kube-scheduler", disable_version_flag = true)]
pub(crate) struct Flags {
    /// The configuration file
    #[arg(long)]
    pub(crate) config: Option<PathBuf>,
    /// The file that says where the API server is, and who this is
    #[arg(long)]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// The address of the API server, instead of the one in that file
    #[arg(long)]
    pub(crate) master: Option<String>,
    /// The kubeconfig for authenticating clients of the HTTPS port
    #[arg(long)]
    pub(crate) authentication_kubeconfig: Option<PathBuf>,
    /// The kubeconfig for authorizing clients of the HTTPS port
    #[arg(long)]
    pub(crate) authorization_kubeconfig: Option<PathBuf>,

    /// Whether one among several schedulers leads and the others wait
    #[arg(long, default_missing_value = "true", num_args = 0..=1, require_equals = true, action = ArgAction::Set)]
    pub(crate) leader_elect: Option<bool>,
    /// How long a leader is believed to live without a sign
    #[arg(long, default_value = "15s")]
    pub(crate) leader_elect_lease_duration: String,
    /// How long a leader tries to give one
    #[arg(long, default_value = "10s")]
    pub(crate) leader_elect_renew_deadline: String,
    /// The pause between tries
    #[arg(long, default_value = "2s")]
    pub(crate) leader_elect_retry_period: String,
    /// The name of the lease
    #[arg(long, default_value = "kube-scheduler")]
    pub(crate) leader_elect_resource_name: String,
    /// Its namespace
    #[arg(long, default_value = "kube-system")]
    pub(crate) leader_elect_resource_namespace: String,

    /// The address for health checks
    #[arg(long, default_value = "0.0.0.0")]
    pub(crate) bind_address: std::net::IpAddr,
    /// Their port; 0 for none
    #[arg(long, default_value_t = 10259)]
    pub(crate) secure_port: u16,
    /// How much is logged
    #[arg(short, long, default_value_t = 0)]
    pub(crate) v: u8,
    /// Print the version and exit
    #[arg(long, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) version: Option<String>,
}

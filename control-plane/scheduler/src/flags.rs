//! Command-line flags of `kube-scheduler`: the subset of the Kubernetes flags that Pintle accepts.

use std::path::PathBuf;

use clap::{ArgAction, Parser};
use serving::flags::ServingFlags;
use unenforced::{Rule, accepted};

/// The flags that have no effect, besides those that the controller manager has too.
#[rustfmt::skip]
pub(crate) const RULES: [Rule; 1] = [
    accepted("pod-max-in-unschedulable-pods-duration", "an unschedulable pod is retried after 5m at the latest"),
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

    #[command(flatten)]
    pub(crate) serving: ServingFlags,
    #[command(flatten)]
    pub(crate) logging: telemetry::log::Logging,

    /// Log verbosity: 0 warnings, 1-2 info, 3-5 debug, 6 and above trace
    #[arg(short, long, default_value_t = 0)]
    pub(crate) v: u8,
    /// Print the version and exit
    #[arg(long, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) version: Option<String>,
}

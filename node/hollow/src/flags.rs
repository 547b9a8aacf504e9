//! The flags of `pintle hollow-nodes`.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use clap::Parser;

/// Simulates nodes that run no containers, for scale tests
#[derive(Clone, Debug, Parser)]
#[command(name = "hollow-nodes")]
pub(crate) struct Flags {
    /// Number of nodes to simulate
    #[arg(long, default_value_t = 100)]
    pub(crate) count: u32,
    /// Kubeconfig for connecting to the API server; its user needs the permissions of every node
    #[arg(long)]
    pub(crate) kubeconfig: PathBuf,
    /// Directory with the cluster's ca.crt and ca.key; each node then uses its own certificate instead of that user
    #[arg(long)]
    pub(crate) pki_dir: Option<PathBuf>,
    /// Watch only each node's pods, instead of all that a joined node watches
    #[arg(long)]
    pub(crate) only_pods: bool,
    /// Request and refresh the pods' projected service account tokens
    #[arg(long)]
    pub(crate) tokens: bool,
    /// Record a kubelet's Events when a pod starts or stops
    #[arg(long)]
    pub(crate) events: bool,
    /// Number of nodes that apply the node feed and verify its digests; the others discard it
    #[arg(
        long,
        default_value_t = 0,
        value_name = "N",
        conflicts_with = "only_pods"
    )]
    pub(crate) verify_feed: u32,
    /// JSON file with the nodes' progress in the node feed, replaced every 2 seconds
    #[arg(long, value_name = "FILE", conflicts_with = "only_pods")]
    pub(crate) feed_report: Option<PathBuf>,
    /// Prefix of the node names
    #[arg(long, default_value = "hollow")]
    pub(crate) name_prefix: String,
    /// Address of the first node; the others count up from it
    #[arg(long, default_value = "10.0.0.1")]
    pub(crate) node_ip: Ipv4Addr,
    /// CPU capacity of each node, as a quantity
    #[arg(long, default_value = "8")]
    pub(crate) cpu: String,
    /// Memory capacity of each node, as a quantity
    #[arg(long, default_value = "32Gi")]
    pub(crate) memory: String,
    /// Pod capacity of each node
    #[arg(long, default_value_t = 110)]
    pub(crate) pods: u32,
    /// Number of topology zones to spread the nodes over; 0 sets no zone label
    #[arg(long, default_value_t = 0)]
    pub(crate) zones: u32,
    /// Log verbosity: 0-2 info, 3-5 debug, 6 and above trace
    #[arg(short, long, default_value_t = 0)]
    pub(crate) v: u8,
}

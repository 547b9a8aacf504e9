//! The `kube-proxy` command: startup, and the Kubernetes flags whose features are implemented.

mod file;
mod ports;
#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::anyhow;
use clap::{ArgAction, Parser};
use nftables::Prefix;
use reconcile::{process, supervise};
use unenforced::{Rule, Warnings, accepted, no_effect};

use crate::Proxy;
use ports::Ports;

const ONLY_MODE: &str = "nftables is the only mode";
const SYNC: &str = "rules are synced when a Service or its endpoints change";
const CONNTRACK: &str = "conntrack is configured by the host's sysctls";
const LOCAL_TRAFFIC: &str = "pod traffic is recognized by the cluster CIDR";

/// The flags that have no effect.
#[rustfmt::skip]
const RULES: &[Rule] = &[
    no_effect("proxy-mode", ONLY_MODE).unless("nftables"),
    accepted("ipvs-exclude-cidrs ipvs-min-sync-period ipvs-scheduler ipvs-strict-arp ipvs-sync-period ipvs-tcp-timeout ipvs-tcpfin-timeout ipvs-udp-timeout", ONLY_MODE),
    accepted("config-sync-period iptables-min-sync-period iptables-sync-period", SYNC),
    accepted("conntrack-max-per-core conntrack-min conntrack-tcp-be-liberal conntrack-tcp-timeout-close-wait conntrack-tcp-timeout-established conntrack-udp-timeout conntrack-udp-timeout-stream", CONNTRACK).unless("0"),
    accepted("detect-local-mode pod-bridge-interface pod-interface-name-prefix", LOCAL_TRAFFIC).unless("ClusterCIDR"),
    accepted("bind-address", "the node's addresses are detected").unless("0.0.0.0"),
    accepted("feature-gates", "no feature can be switched on or off"),
    accepted("iptables-localhost-nodeports", "node ports are not served on loopback").unless("false"),
    accepted("iptables-masquerade-bit", "bit 14 of the packet mark is used").unless("14"),
    accepted("oom-score-adj", "the OOM score is not changed"),
    accepted("profiling", "/debug/pprof is not served").unless("false"),
];

/// Service proxy: programs nftables on this node to forward Service traffic to endpoints.
#[derive(Debug, Parser)]
#[command(name = "kube-proxy", disable_version_flag = true)]
struct Flags {
    /// KubeProxyConfiguration file; flags override its fields
    #[arg(long)]
    config: Option<PathBuf>,
    /// Kubeconfig for connecting to the API server (default: in-cluster configuration)
    #[arg(long)]
    kubeconfig: Option<PathBuf>,
    /// API server URL; overrides the one in the kubeconfig
    #[arg(long)]
    master: Option<String>,
    /// Node name (default: the hostname)
    #[arg(long)]
    hostname_override: Option<String>,
    /// Pod CIDRs of the cluster, comma-separated; Service traffic from outside them is masqueraded
    #[arg(long, value_delimiter = ',')]
    cluster_cidr: Vec<Prefix>,
    /// CIDRs of the node addresses that accept node port traffic, or primary for the Node's IPs (default: all but loopback)
    #[arg(long, value_delimiter = ',', value_parser = crate::node_ports::parse)]
    nodeport_addresses: Vec<Prefix>,
    /// Masquerade (SNAT) all traffic to cluster IPs, including traffic from pods
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    masquerade_all: bool,
    /// Proxy mode
    #[arg(long, value_parser = ["nftables"], default_value = "nftables")]
    proxy_mode: String,
    /// Address of the /healthz and /livez server, as IP or IP:port; empty disables it (default: 0.0.0.0:10256)
    #[arg(long)]
    healthz_bind_address: Option<String>,
    /// Address of the /metrics server, as IP or IP:port; empty disables it (default: 127.0.0.1:10249)
    #[arg(long)]
    metrics_bind_address: Option<String>,
    /// Exit if one of these two ports is in use, instead of retrying
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    bind_address_hard_fail: Option<bool>,
    /// Remove the nftables rules of a previous run and exit
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    cleanup: bool,
    /// Log verbosity; higher levels log more
    #[arg(short, long, default_value_t = 0)]
    v: u8,
    #[command(flatten)]
    logging: telemetry::log::Logging,
    /// Print the version and exit
    #[arg(long, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    version: Option<String>,
}

/// Runs the command; the first argument is its name.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (mut flags, mut warnings) = match parse(arguments) {
        Ok(parsed) => parsed,
        Err(error) => {
            // A failure to print cannot be reported anywhere.
            let _ = error.print();
            return ExitCode::from(u8::from(error.use_stderr()));
        }
    };
    if flags
        .version
        .as_ref()
        .is_some_and(|wanted| wanted != "false")
    {
        // A failed write to stdout cannot be reported anywhere.
        let _ = writeln!(
            std::io::stdout(),
            "Kubernetes {}",
            api::version::GIT_VERSION
        );
        return ExitCode::SUCCESS;
    }
    process::log(flags.v);
    let merged = flags.merge_file(&mut warnings);
    flags.logging.apply();
    warnings.log();
    process::run(async |stop| {
        merged?;
        if flags.cleanup {
            return Ok(crate::cleanup()?);
        }
        let client = process::client_of(
            "kube-proxy",
            flags.kubeconfig.as_deref(),
            flags.master.as_deref(),
        )
        .await?;
        let (health, metrics) = (
            flags.healthz_bind_address.as_deref(),
            flags.metrics_bind_address.as_deref(),
        );
        let ports =
            Ports::bind(health, metrics, flags.bind_address_hard_fail == Some(true)).await?;
        let proxy = flags.proxy();
        let node = proxy.node.clone();
        tokio::select! {
            // The rules stay after the exit, so that Services keep working until the next start.
            () = supervise(vec![Arc::new(proxy)], client.clone(), stop) => Ok(()),
            never = ports.serve(client, &node) => match never {},
        }
    })
}

/// Parses and checks a command line, and its config file, for a program that embeds the proxy. Starts and logs nothing.
///
/// # Errors
///
/// A flag or the config file is invalid.
pub fn configure(arguments: Vec<String>) -> anyhow::Result<(Proxy, Warnings)> {
    let (mut flags, mut warnings) = parse(arguments)?;
    flags.merge_file(&mut warnings)?;
    ports::address(flags.healthz_bind_address.as_deref(), ports::HEALTH)?;
    ports::address(flags.metrics_bind_address.as_deref(), ports::METRICS)?;
    Ok((flags.proxy(), warnings))
}

/// Serves the ports of an embedded proxy for as long as it is polled. The addresses are those of
/// `--healthz-bind-address` and `--metrics-bind-address`; an empty one has no port.
pub async fn serve_ports(client: kube::Client, node: String, health: String, metrics: String) {
    match Ports::bind(Some(&health), Some(&metrics), false).await {
        Ok(ports) => match ports.serve(client, &node).await {},
        Err(error) => tracing::warn!(%error, "failed to open kube-proxy's ports"),
    }
}

fn parse(arguments: Vec<impl Into<OsString> + Clone>) -> Result<(Flags, Warnings), clap::Error> {
    let rules = [
        RULES,
        &unenforced::COMPONENT_FLAGS,
        &unenforced::CLIENT_FLAGS,
    ]
    .concat();
    unenforced::parse(arguments, &rules)
}

impl Flags {
    fn merge_file(&mut self, warnings: &mut Warnings) -> anyhow::Result<()> {
        let Some(path) = self.config.clone() else {
            return Ok(());
        };
        file::merge(&path, self, warnings).map_err(|error| anyhow!("{}: {error}", path.display()))
    }

    fn proxy(&self) -> Proxy {
        Proxy {
            node: self.hostname_override.clone().unwrap_or_else(hostname),
            pods: self.cluster_cidr.clone(),
            masquerade_all: self.masquerade_all,
            node_ports_at: self.nodeport_addresses.clone(),
        }
    }
}

/// The host name in lower case, as in Kubernetes.
fn hostname() -> String {
    let name = rustix::system::uname();
    name.nodename().to_string_lossy().trim().to_lowercase()
}

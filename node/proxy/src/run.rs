//! The `kube-proxy` command: startup, and the Kubernetes flags whose features are implemented.

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use clap::{ArgAction, Parser};
use nftables::Prefix;
use reconcile::{process, supervise};
use unenforced::{Rule, no_effect};

use crate::Proxy;

/// The flags that have no effect.
const RULES: [Rule; 1] = [no_effect("proxy-mode", "nftables is the only mode").unless("nftables")];

/// Service proxy: programs nftables on this node to forward Service traffic to endpoints.
#[derive(Debug, Parser)]
#[command(name = "kube-proxy", disable_version_flag = true)]
struct Flags {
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
    /// CIDRs of the node addresses that accept node port traffic (default: all but loopback)
    #[arg(long, value_delimiter = ',')]
    nodeport_addresses: Vec<Prefix>,
    /// Masquerade (SNAT) all traffic to cluster IPs, including traffic from pods
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    masquerade_all: bool,
    /// Proxy mode
    #[arg(long, value_parser = ["nftables"], default_value = "nftables")]
    proxy_mode: String,
    /// Remove the nftables rules of a previous run and exit
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", default_value_t = false)]
    cleanup: bool,
    /// Log verbosity; higher levels log more
    #[arg(short, long, default_value_t = 0)]
    v: u8,
}

/// Runs the command; the first argument is its name.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let (flags, warnings) = match unenforced::parse::<Flags>(arguments, &RULES) {
        Ok(parsed) => parsed,
        Err(error) => {
            // Without a terminal there is nobody to tell.
            let _ = error.print();
            return ExitCode::from(u8::from(error.use_stderr()));
        }
    };
    process::log(flags.v);
    warnings.log();
    process::run(async |stop| {
        if flags.cleanup {
            return Ok(crate::cleanup()?);
        }
        let client = process::client(flags.kubeconfig.as_deref(), flags.master.as_deref()).await?;
        // The rules stay when this ends, so that Services go on until the next run.
        supervise(vec![Arc::new(flags.proxy())], client, stop).await;
        Ok(())
    })
}

impl Flags {
    fn proxy(&self) -> Proxy {
        Proxy {
            node: self.hostname_override.clone().unwrap_or_else(hostname),
            pods: self.cluster_cidr.clone(),
            masquerade_all: self.masquerade_all,
            node_ports_at: self.nodeport_addresses.clone(),
        }
    }
}

/// As upstream takes it: in lower case.
fn hostname() -> String {
    let name = rustix::system::uname();
    name.nodename().to_string_lossy().trim().to_lowercase()
}

//! Node address changes. The address is part of certificates, listeners and Endpoints, so when the machine loses it
//! and gets another, the process shuts down and executes itself again. Pods keep running, as with any restart.

use std::time::Duration;

use rustix::process::{Pid, WaitOptions, waitpid};

use super::node_config::NodeConfig;
use super::offline;
use crate::host::machine;
use crate::running::restart::CHILDREN;

const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Completes when the machine has lost one of the node's detected addresses and has another, or has got the one that
/// it lacked. A new default route alone, as from a VPN, changes nothing.
pub(crate) async fn changed(node_config: Option<&NodeConfig>) {
    let Some(node_config) = node_config else {
        return std::future::pending().await;
    };
    reap_inherited();
    let (families, mut warned) = (node_config.pods.ranges.families(), [false; 2]);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        if offline::has_ended() {
            return tracing::warn!("the network has returned, restarting");
        }
        for (family, warned) in families.values().zip(&mut warned) {
            let old = node_config.addresses().get(family);
            if old.is_some_and(machine::is_assigned) {
                *warned = false;
                continue;
            }
            match (old, node_config.address_flags.of(family)) {
                (None, Ok(new)) if family != families.primary => {
                    return tracing::warn!(%new, "node address added, restarting");
                }
                (Some(old), Ok(new)) if new != old => {
                    return tracing::warn!(%old, %new, "node address changed, restarting");
                }
                (Some(old), _) if !*warned => {
                    tracing::warn!(address = %old, "node address is not assigned to this machine: pods may fail to reach the API server and DNS");
                }
                _ => {}
            }
            *warned = true;
        }
    }
}

/// Shims that were started before a restart are still children, and would stay as zombies.
fn reap_inherited() {
    let list = std::env::var(CHILDREN).unwrap_or_default();
    let pids = list
        .split_whitespace()
        .filter_map(|pid| Pid::from_raw(pid.parse().ok()?));
    let mut pids: Vec<Pid> = pids.collect();
    tokio::spawn(async move {
        while !pids.is_empty() {
            pids.retain(|pid| matches!(waitpid(Some(*pid), WaitOptions::NOHANG), Ok(None)));
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    });
}

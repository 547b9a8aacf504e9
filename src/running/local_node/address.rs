//! Node address changes. The address is part of certificates, listeners and Endpoints, so when the machine loses it
//! and gets another, the process shuts down and executes itself again. Pods keep running, as with any restart.

use std::net::IpAddr;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;

use anyhow::Context;
use futures::FutureExt as _;
use rustix::process::{Pid, WaitOptions, waitpid};
use tokio::signal::unix::Signal;

use super::node_config::NodeConfig;
use super::offline;

const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// The children of the process before it executed itself again, separated by spaces.
const CHILDREN: &str = "PINTLE_INHERITED_CHILDREN";

/// What follows a shutdown.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Exit {
    Stop,
    Restart,
}

impl Exit {
    /// A signal that has arrived during the shutdown cancels a restart.
    pub(crate) fn unless_signalled(self, signals: [&mut Signal; 2]) -> Self {
        let has_arrived = |signal: &mut Signal| signal.recv().now_or_never().is_some();
        if signals.into_iter().any(has_arrived) {
            return Self::Stop;
        }
        self
    }

    /// Returns for a stop, and replaces the process for a restart.
    pub(crate) fn finish(self) -> anyhow::Result<()> {
        if matches!(self, Self::Stop) {
            return Ok(());
        }
        // By its own path the process keeps its name; after an upgrade on disk that path is gone.
        let program = std::env::current_exe().ok().filter(|path| path.exists());
        let mut arguments = std::env::args_os();
        let error = Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()))
            .arg0(arguments.next().unwrap_or_default())
            .args(arguments)
            .env(CHILDREN, children())
            .exec();
        Err(error).context("failed to restart")
    }
}

/// Whether this process has restarted itself.
pub(crate) fn is_restart() -> bool {
    std::env::var_os(CHILDREN).is_some()
}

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
            if old.is_some_and(is_assigned) {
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

/// Whether an address is one of this machine's.
pub(crate) fn is_assigned(address: IpAddr) -> bool {
    address.is_unspecified() || osutil::address::is_local(address).unwrap_or(true)
}

fn children() -> String {
    let threads = std::fs::read_dir("/proc/self/task")
        .into_iter()
        .flatten()
        .flatten();
    let lists =
        threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("children")).ok());
    lists.collect()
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

#[cfg(test)]
mod tests {
    use tokio::signal::unix::{SignalKind, signal};

    use super::Exit;

    #[tokio::test]
    async fn a_signal_cancels_a_restart() {
        let mut unsent = signal(SignalKind::user_defined1()).unwrap();
        let mut sent = signal(SignalKind::user_defined2()).unwrap();
        let mut witness = signal(SignalKind::user_defined2()).unwrap();
        let exit = Exit::Restart.unless_signalled([&mut unsent, &mut sent]);
        assert!(matches!(exit, Exit::Restart));

        signal_hook::low_level::raise(signal_hook::consts::SIGUSR2).unwrap();
        witness.recv().await;
        let exit = Exit::Restart.unless_signalled([&mut unsent, &mut sent]);
        assert!(matches!(exit, Exit::Stop));
    }
}

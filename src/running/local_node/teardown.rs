//! Node teardown: removes the pods, daemons, mounts, cgroups and network of one node from the kernel, and nothing of another's.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use kubelet::cri::Cri;
use proxy::uplink::Uplink;
use runtime::network::{self, Network};
use rustix::process::{Pid, Signal, kill_process};

use super::container_runtime::ContainerRuntime;
use super::identity::NodeId;
use super::identity::record::Record;
use super::network_lock::NetworkLock;
use super::{daemons, firewall, floating, offline, standard_paths, storage};

/// The kernel releases the cgroups and interfaces of killed processes asynchronously: how often and at what interval
/// that is checked.
const RELEASE_POLLS: u32 = 100;
const RELEASE_INTERVAL: Duration = Duration::from_millis(50);

/// Takes down the node of a data directory.
pub(crate) async fn node(
    data_dir: &Path,
    id: NodeId,
    container_runtime: &ContainerRuntime,
) -> anyhow::Result<()> {
    let record = Record::read(id);
    let holds_network = match &record {
        Some(record) => record.holds_network(),
        // Release 565fbf1 made no record: its node has started if it has left something.
        None => {
            NodeId::recorded(data_dir)?.is_none()
                && (id.state_dir().exists() || !cgroups(id).is_empty())
        }
    };
    match container_runtime {
        ContainerRuntime::Embedded => {
            if record.is_some_and(|record| record.is_moved()) {
                // The shims cannot record an exit under the old path, so an ordinary stop would time out.
                runtime::end_shims(&id.state_dir()).await;
            }
            // If it is damaged, the pods are still ended by their shims and cgroups.
            let _ = storage::attach(data_dir);
            let settings = id.runtime(data_dir);
            runtime::forget_foreign_pods(&settings, &id.cgroup_root())?;
            runtime::clear(&settings).await?;
        }
        ContainerRuntime::Other(endpoint) => {
            let (root, logs) = (data_dir.join("kubelet"), data_dir.join("logs"));
            let ended = kubelet::clear_own(&Cri::new(endpoint)?, &root, &logs).await;
            ended.with_context(|| format!("failed to end the pods at {endpoint}"))?;
        }
    }
    // Mounts elsewhere in the data directory, such as a disk for the store, are the user's.
    for directory in [
        "kubelet/pods",
        "kubelet/plugins",
        "runtime/pods",
        "runtime/containers",
        crate::state::data_dir::VOLUMES,
    ] {
        sys::mount::unmount_below(&data_dir.join(directory))?;
    }
    host(id, holds_network).await.map(drop)
}

/// Ends the pods of a node whose data directory is gone, and leaves the network to the caller. Returns their number.
pub(crate) async fn orphan(id: NodeId) -> anyhow::Result<usize> {
    host(id, false).await
}

/// Takes down what is known by the node ID alone. Returns the number of pods that were still running.
pub(crate) async fn host(id: NodeId, holds_network: bool) -> anyhow::Result<usize> {
    let ended = runtime::end_shims(&id.state_dir()).await;
    floating::clear_node(id)?;
    daemons::end(id).await?;
    for cgroup in cgroups(id) {
        remove_cgroup(&cgroup).await?;
    }
    // With no pod on record, every interface on the bridge counts as another's.
    let bridge = Network::open(network::Settings::new(id.state_dir().join("network"))).await?;
    for _ in 0..RELEASE_POLLS {
        if ended == 0 || bridge.foreign_pods().await? == 0 {
            break;
        }
        tokio::time::sleep(RELEASE_INTERVAL).await;
    }
    if holds_network
        && bridge.foreign_pods().await? == 0
        && let Some(_lock) = NetworkLock::try_take()?
    {
        bridge.clear().await?;
        proxy::cleanup().context("failed to remove the rules of Services")?;
        addons::network_policy::cleanup()
            .context("failed to remove the rules of NetworkPolicies")?;
        let wireguard = proxy::wireguard::clear().await;
        wireguard.context("failed to remove the WireGuard interface")?;
        let routes = proxy::routes::clear().await;
        routes.context("failed to remove the routes to pods")?;
        let bridges = [true, false].map(firewall::bridge);
        let uplink = Uplink::clear(&id.firewall_dir(), &[&bridges[0], &bridges[1]]).await;
        uplink.context("failed to restore IP forwarding")?;
        let released = offline::release().await;
        released.context("failed to remove the node's address from lo")?;
        let firewall = firewall::with_default_cidr(id, true).clear().await;
        firewall.context("failed to remove the rules in the host firewall")?;
    }
    standard_paths::release(id).context("failed to release the paths in /var")?;
    sys::mount::unmount_below(&id.state_dir())?;
    sys::fs::remove_tree(&id.state_dir())?;
    Ok(ended)
}

/// How many pods on the bridge are not this node's.
pub(crate) async fn foreign_pods(data_dir: &Path, id: NodeId) -> anyhow::Result<usize> {
    let network = Network::open(id.runtime(data_dir).network).await?;
    Ok(network.foreign_pods().await?)
}

/// Whether any container of the node is running.
pub(crate) fn has_processes(id: NodeId) -> bool {
    let mut all = cgroups(id).into_iter().flat_map(|root| {
        let (mut all, own) = (subtree(&root), root.join(daemons::CGROUP));
        all.retain(|cgroup| !cgroup.starts_with(&own));
        all
    });
    all.any(|cgroup| !processes(&cgroup).is_empty())
}

/// The node's root cgroup in each hierarchy that has it.
fn cgroups(id: NodeId) -> Vec<PathBuf> {
    let (top, root) = (Path::new("/sys/fs/cgroup"), id.cgroup_root());
    let hierarchies = directories(top).into_iter().chain([top.to_owned()]);
    let roots = hierarchies.map(|hierarchy| hierarchy.join(root.trim_start_matches('/')));
    roots.filter(|root| root.is_dir()).collect()
}

/// Kills what is left in a cgroup and below it, and removes them.
async fn remove_cgroup(root: &Path) -> anyhow::Result<()> {
    for cgroup in subtree(root) {
        let mut polls = 0;
        while let Err(error) = fs::remove_dir(&cgroup) {
            if !cgroup.exists() {
                break;
            }
            polls += 1;
            if polls == RELEASE_POLLS {
                return Err(error).context(format!("failed to remove cgroup {}", cgroup.display()));
            }
            for pid in processes(&cgroup) {
                // It may have exited already.
                let _ = kill_process(pid, Signal::KILL);
            }
            tokio::time::sleep(RELEASE_INTERVAL).await;
        }
    }
    Ok(())
}

/// A cgroup and its descendants, children first.
fn subtree(root: &Path) -> Vec<PathBuf> {
    let below = directories(root)
        .into_iter()
        .flat_map(|child| subtree(&child));
    below.chain([root.to_owned()]).collect()
}

fn directories(parent: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(parent).into_iter().flatten().flatten();
    let directories = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    directories.map(|entry| entry.path()).collect()
}

fn processes(cgroup: &Path) -> Vec<Pid> {
    let list = fs::read_to_string(cgroup.join("cgroup.procs")).unwrap_or_default();
    let pids = list
        .lines()
        .filter_map(|line| Pid::from_raw(line.parse().ok()?));
    pids.collect()
}

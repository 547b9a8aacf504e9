//! Starting, stopping and deleting a whole cluster.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use futures::future::try_join_all;
use rustix::process::Signal;

use super::cgroup::Cgroup;
use super::state::{Cluster, DEFAULT_DIR, Home, Name, Node, StateDir};
use super::wait::{self, Grace, Timeout};
use super::{
    api, boot_unit, environment, host, join, machine, note, private_files, program, registry,
    relay, service,
};
use crate::state::user_kubeconfig::UserKubeconfig;

#[derive(clap::Args)]
pub(crate) struct Start {
    /// Name of the cluster
    name: Name,
    /// Start only the nodes that you have not stopped, and leave the kubeconfig alone; for an init system
    #[arg(long, hide = true)]
    resume: bool,
    #[command(flatten)]
    timeout: Timeout,
}

impl Start {
    pub(crate) async fn run(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let (name, mut cluster) = (&self.name, all.lock(&self.name)?);
        let nodes = cluster.spec.nodes.iter();
        let wanted = nodes.filter(|it| !(self.resume && it.is_stopped));
        let wanted: Vec<Node> = wanted.cloned().collect();
        if wanted.is_empty() {
            return Ok(writeln!(out, "The cluster {name} stays stopped.")?);
        }
        let mut guard = self.timeout.guard()?;
        Cgroup::of(&cluster.home)?.thaw();
        if cluster.home.relay().is_none() {
            // Nodes that have outlived the relay have lost their switch.
            power_off(&cluster.home).await?;
            if !self.resume {
                environment::refresh(&mut cluster.spec);
                cluster.save()?;
            }
            registry::warn_of_obstacle(&cluster.spec);
            if let Err(error) = relay::start(&mut cluster).await {
                // The error to report is the first one.
                let _ = power_off(&cluster.home).await;
                return Err(error);
            }
        } else if !self.resume {
            environment::refresh_running(&mut cluster)?;
        }
        guard.run(start_nodes(&mut cluster, &wanted)).await?;
        if !self.resume {
            if let Err(error) = boot_unit::install(&cluster.home) {
                note(&format!("The cluster will not start at boot: {error:#}"));
            }
            // The certificate may have been renewed.
            if cluster.spec.has_context
                && let Err(error) = api::select_context(&cluster)
            {
                note(&format!("The kubectl context was not updated: {error:#}"));
            }
        }
        Ok(writeln!(
            out,
            "The cluster {name} is running at {}.",
            api::url(&cluster)
        )?)
    }
}

/// Starts and connects nodes of a running cluster. Waits for them, unless it lacks a majority of its servers.
pub(crate) async fn start_nodes(cluster: &mut Cluster, nodes: &[Node]) -> anyhow::Result<()> {
    private_files::settle(cluster).await?;
    for node in nodes {
        cluster.update(&node.name, |it| {
            (it.is_stopped, it.is_disconnected) = (false, false)
        })?;
        match cluster.home.init(node) {
            Some(init) => {
                machine::set_connected(cluster, node, true).await?;
                service::resume(&init)
                    .with_context(|| format!("failed to start Pintle on {}", node.name))?;
            }
            None => machine::boot(cluster, node).await?,
        }
    }
    if !cluster.has_quorum() {
        note(
            "The cluster is unavailable until a majority of its servers is running and connected.",
        );
        return Ok(());
    }
    let servers: Vec<Node> = nodes.iter().filter(|it| it.is_server).cloned().collect();
    machine::await_ready(cluster, &servers).await?;
    let client = api::client(cluster, cluster.serving()).await?;
    join::again(cluster, &client, nodes).await?;
    join::finish(cluster, &client, nodes).await
}

pub(crate) async fn stop(cluster: &mut Cluster, grace: Grace) -> anyhow::Result<()> {
    let nodes = cluster.spec.nodes.clone();
    stop_nodes(cluster, &nodes, grace).await?;
    power_off(&cluster.home).await
}

/// Stops nodes, also if the disk is full or read-only.
pub(crate) async fn stop_nodes(
    cluster: &mut Cluster,
    nodes: &[Node],
    grace: Grace,
) -> anyhow::Result<()> {
    for node in &mut cluster.spec.nodes {
        node.is_stopped |= nodes.iter().any(|it| it.name == node.name);
    }
    if let Err(error) = cluster.home.save_without_space(&cluster.spec) {
        note(&format!("The nodes may start again at boot: {error:#}"));
    }
    Cgroup::of(&cluster.home)?.thaw();
    let halts = nodes
        .iter()
        .map(|it| machine::halt(cluster, it, grace.grace_period));
    try_join_all(halts).await.map(drop)
}

/// Deletes a cluster in any state, and its context.
pub(crate) async fn delete(all: &StateDir, name: &Name) -> anyhow::Result<()> {
    let (home, _lock) = all.lock_home(name)?;
    delete_locked(&home).await
}

/// Deletes what an interrupted command has left under this name.
pub(crate) async fn delete_abandoned(all: &StateDir, name: &Name) -> anyhow::Result<()> {
    let is_incomplete = |home: &Home| home.spec().is_ok_and(|it| !it.is_complete);
    let found = all.find(name);
    if found.is_some_and(|home| !home.is_locked() && is_incomplete(&home)) {
        let (home, _lock) = all.lock_home(name)?;
        // Another command may have created the cluster meanwhile.
        if is_incomplete(&home) {
            delete_locked(&home).await?;
        }
    }
    Ok(())
}

async fn delete_locked(home: &Home) -> anyhow::Result<()> {
    let mut has_context = true;
    let mut url = None;
    if let Ok(mut spec) = home.spec() {
        url = Some(api::url_in(&spec));
        has_context = spec.has_context;
        // So that a half-deleted cluster never starts. If that fails, the deletion matters more.
        spec.is_complete = false;
        let _ = home.save_without_space(&spec);
    }
    destroy(home).await?;
    if has_context && let Err(error) = remove_context(home.name.as_str(), url.as_deref()) {
        note(&format!("The kubectl context was not removed: {error}"));
    }
    Ok(())
}

/// Another cluster may have been merged under the same name, so the URL must match. A damaged record has none.
fn remove_context(name: &str, url: Option<&str>) -> anyhow::Result<()> {
    let kubeconfig = UserKubeconfig::locate()?;
    anyhow::ensure!(
        !kubeconfig.leads_elsewhere(name, url),
        "it leads to another address"
    );
    Ok(kubeconfig.remove(name)?)
}

/// Removes a locked cluster from the kernel and from the disk.
pub(crate) async fn destroy(home: &Home) -> anyhow::Result<()> {
    power_off(home).await?;
    boot_unit::remove(home)?;
    home.remove()
        .with_context(|| format!("failed to remove {}", home.path.display()))?;
    if home.state_dir() == Path::new(DEFAULT_DIR) {
        let _lock = host::lock()?;
        // It stays if it has other clusters.
        let _ = std::fs::remove_dir(DEFAULT_DIR);
    }
    Ok(())
}

/// Kills a cluster's processes, and removes all that it has in the kernel.
async fn power_off(home: &Home) -> anyhow::Result<()> {
    let (cgroup, spec) = (Cgroup::of(home)?, home.spec().ok());
    cgroup.thaw();
    // By their records, since a process that has just started is not in the cgroup yet.
    let nodes = spec.iter().flat_map(|it| &it.nodes);
    let processes = Vec::from_iter(nodes.filter_map(|it| home.init(it)).chain(home.relay()));
    for process in &processes {
        process.signal(Signal::KILL);
    }
    let are_gone = || processes.iter().all(|it| !it.is_running());
    wait::within(Duration::from_secs(60), are_gone).await;
    cgroup.remove().await?;
    // It fails on a read-only disk, from which no node starts.
    let _ = program::discard(home);
    host::disconnect(home, spec.as_ref()).await
}

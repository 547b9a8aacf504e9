//! `pintle cluster edit`. Ports change at once, and a node whose files, mounts or size change is restarted. If it does not
//! come back, the whole change is undone.

#[cfg(test)]
mod tests;

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use futures::future::try_join_all;

use super::addresses::{HostPort, Published};
use super::mount_sources::MountSources;
use super::state::{Cluster, Mount, Name, Node, Size, Spec, StateDir};
use super::wait::{Grace, Timeout};
use super::{api, lifecycle, machine, note, private_files, relay, summary};

#[derive(clap::Args)]
pub(crate) struct Edit {
    /// Name of the cluster
    name: Name,
    #[command(flatten)]
    changes: Changes,
    #[command(flatten)]
    grace: Grace,
    #[command(flatten)]
    timeout: Timeout,
}

#[derive(clap::Args)]
struct Changes {
    /// Forward a port on 127.0.0.1 to a port of the nodes, or change where it leads; repeatable
    #[arg(long, short, value_name = "[ADDRESS:]HOST_PORT:NODE_PORT[/udp][@NODE]")]
    publish: Vec<Published>,
    /// Stop forwarding a port; repeatable
    #[arg(long, value_name = "[ADDRESS:]HOST_PORT[/udp]")]
    unpublish: Vec<HostPort>,
    /// Move the API to this port of the host
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    api_port: Option<u16>,
    /// Let this machine reach Services at their cluster IPs, and by name
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    route_services: Option<bool>,
    /// Hide home directories from the nodes, and keep what they write off the host; with false, pods can delete your files
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", conflicts_with = "node")]
    private_files: Option<bool>,
    /// Mount a file or directory of the host in the nodes, which restarts them; repeatable
    #[arg(long, value_name = "HOST_PATH:NODE_PATH[:ro]")]
    mount: Vec<Mount>,
    /// Remove a mount, and keep the host's files; repeatable
    #[arg(long, value_name = "NODE_PATH")]
    unmount: Vec<PathBuf>,
    #[command(flatten)]
    size: Size,
    /// Remove the nodes' limits, except those that --cpus and --memory give
    #[arg(long)]
    unlimited: bool,
    /// Change the mounts and size of only this node, and lead new ports to it [default: all nodes, also later ones]
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
}

impl Edit {
    pub(crate) async fn run(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let mut cluster = all.lock(&self.name)?;
        if let Some(name) = &self.changes.node {
            cluster.node(name)?;
        }
        let before = cluster.spec.clone();
        self.changes.apply(&mut cluster.spec)?;
        if let Some(is_private) = self.changes.private_files {
            private_files::choose(&mut cluster, is_private)?;
        }
        let outdated = outdated_nodes(&cluster, &before)?;
        let mut guard = self.timeout.guard()?;
        let sources = MountSources::prepare(self.changes.mount.iter(), cluster.home.state_dir())?;
        relay::apply(&mut cluster, &before).await?;
        if let Err(error) = guard.run(self.restart(&mut cluster, &outdated)).await {
            note("Undoing the change.");
            let changed = std::mem::replace(&mut cluster.spec, before);
            let undoing = async {
                relay::apply(&mut cluster, &changed).await?;
                self.restart(&mut cluster, &outdated).await
            };
            if let Err(error) = guard.run(undoing).await {
                note(&format!(
                    "Run `pintle cluster start {}`: {error:#}",
                    self.name
                ));
            }
            return Err(error);
        }
        sources.keep();
        for node in &outdated {
            writeln!(out, "Restarted {}.", node.name)?;
        }
        if self.changes.api_port.is_some() {
            api::renew_kubeconfig(&cluster).context("failed to update the kubectl context")?;
        }
        writeln!(
            out,
            "The cluster {} has its API at {}.",
            self.name,
            api::url(&cluster)
        )?;
        Ok(summary::write(&cluster.spec, out)?)
    }

    async fn restart(&self, cluster: &mut Cluster, nodes: &[Node]) -> anyhow::Result<()> {
        if nodes.is_empty() {
            return Ok(());
        }
        let halts = nodes
            .iter()
            .map(|it| machine::halt(cluster, it, self.grace.grace_period));
        try_join_all(halts).await?;
        let recorded = nodes.iter().map(|it| cluster.node(&it.name).cloned());
        let recorded: Vec<Node> = recorded.collect::<anyhow::Result<_>>()?;
        lifecycle::start_nodes(cluster, &recorded).await
    }
}

impl Changes {
    fn apply(&self, spec: &mut Spec) -> anyhow::Result<()> {
        self.change_ports(spec)?;
        for path in &self.unmount {
            ensure!(
                self.remove_mount(spec, path)?,
                "nothing is mounted at {}",
                path.display()
            );
        }
        for mount in &self.mount {
            self.remove_mount(spec, &mount.node_path)?;
        }
        let resize = |old: Size| {
            if self.unlimited {
                self.size
            } else {
                self.size.or(old)
            }
        };
        if self.node.is_none() {
            spec.mounts.extend_from_slice(&self.mount);
            spec.node_size = resize(spec.node_size);
        }
        for node in spec.nodes.iter_mut().filter(|it| self.selects(it)) {
            node.size = resize(node.size);
            if self.node.is_some() {
                node.mounts.extend_from_slice(&self.mount);
            }
        }
        spec.check_nodes()
    }

    fn change_ports(&self, spec: &mut Spec) -> anyhow::Result<()> {
        for port in &self.unpublish {
            let count = spec.published.len();
            spec.published.retain(|it| !it.host_port().overlaps(*port));
            ensure!(spec.published.len() < count, "{port} is not published");
        }
        let is_replaced = |old: &Published| {
            self.publish
                .iter()
                .any(|it| it.host_port() == old.host_port())
        };
        spec.published.retain(|it| !is_replaced(it));
        for mut published in self.publish.iter().cloned() {
            published.node = published.node.or_else(|| self.node.clone());
            spec.published.push(published);
        }
        spec.api_port = self.api_port.unwrap_or(spec.api_port);
        spec.routes_services = self.route_services.unwrap_or(spec.routes_services);
        Ok(())
    }

    /// Returns whether there was one at that path.
    fn remove_mount(&self, spec: &mut Spec, path: &Path) -> anyhow::Result<bool> {
        let remove =
            |mounts: &mut Vec<Mount>| mounts.extract_if(.., |it| it.node_path == path).count();
        let mut count = remove(&mut spec.mounts);
        if let (Some(kept), None) = (&mut spec.kept_paths, &self.node) {
            count += kept.extract_if(.., |it| it == path).count();
        }
        ensure!(
            count == 0 || self.node.is_none(),
            "every node mounts {}: omit --node",
            path.display()
        );
        for node in spec.nodes.iter_mut().filter(|it| self.selects(it)) {
            count += remove(&mut node.mounts);
        }
        Ok(count > 0)
    }

    fn selects(&self, node: &Node) -> bool {
        self.node.as_ref().is_none_or(|it| *it == node.name)
    }
}

/// Records a further node. A server gets the first one's mounts, which may hold files that the servers' flags name.
pub(crate) async fn add_node(
    cluster: &mut Cluster,
    is_server: bool,
    size: Size,
) -> anyhow::Result<Node> {
    let before = cluster.spec.clone();
    let mut node = before.clone().add_node(is_server)?;
    node.size = size.or(node.size);
    node.size.check(is_server)?;
    if is_server {
        node.mounts.clone_from(&cluster.first_server().mounts);
    }
    cluster.spec.nodes.push(node.clone());
    relay::apply(cluster, &before).await?;
    Ok(node)
}

/// The running nodes whose files, mounts or size have changed.
fn outdated_nodes(cluster: &Cluster, before: &Spec) -> anyhow::Result<Vec<Node>> {
    let spec = &cluster.spec;
    let has_same_files = before.has_private_files == spec.has_private_files
        && (!spec.has_private_files || before.kept_paths == spec.kept_paths);
    let mut outdated = Vec::new();
    for (old, new) in before.nodes.iter().zip(&spec.nodes) {
        let has_same_mounts = before.mounts_of(old).count() == spec.mounts_of(new).count()
            && before
                .mounts_of(old)
                .all(|mount| spec.mounts_of(new).any(|it| it == mount));
        let is_same = has_same_files && has_same_mounts && old.size == new.size;
        if is_same || cluster.home.init(new).is_none() {
            continue;
        }
        cluster.check_running()?;
        let name = &new.name;
        ensure!(
            !new.is_disconnected,
            "{name} is disconnected, and has to restart: run `pintle cluster node connect {} {name}`",
            cluster.home.name
        );
        outdated.push(new.clone());
    }
    Ok(outdated)
}

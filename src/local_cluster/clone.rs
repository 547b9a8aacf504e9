//! `pintle cluster clone`. The copy has the same node names, so that pods and local volumes stay where they are.
//!
//! ```text
//! the source's store ─▶ snapshot ─▶ the first server's store, with new keys ─▶ the other nodes rejoin
//! each node's images, volumes and files ─ copied while the source is frozen ──▶ the node of that name
//! ```

mod host_data;
mod node_data;

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;

use anyhow::Context;
use store::snapshot::{Digest, Import};

use self::host_data::Sharing;
use super::cgroup::Cgroup;
use super::create::Placement;
use super::state::{Cluster, Name, Node, Spec, StateDir};
use super::{copy, join, node_links, private_files, rekey, relay, store_snapshot};
use crate::operations::backup::install::Installer;
use crate::state::data_dir::cluster_files::ClusterFiles;

#[derive(clap::Args)]
pub(crate) struct CloneCluster {
    /// Name of the cluster to copy, running or stopped
    source: Name,
    /// Name of the copy, and of its kubectl context
    name: Name,
    #[command(flatten)]
    sharing: Sharing,
    #[command(flatten)]
    placement: Placement,
}

/// Keeps a cluster's processes suspended.
struct Frozen(Cgroup);

impl Drop for Frozen {
    fn drop(&mut self) {
        self.0.thaw();
    }
}

impl CloneCluster {
    pub(crate) async fn run(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let source = all.lock(&self.source)?;
        self.sharing.check(source.home.state_dir())?;
        let original = source.spec.clone();
        let describe = |spec: &mut Spec| {
            let nodes = original.nodes.iter().map(|node| Node {
                address: spec.subnet.address(node.address.octets()[3]),
                is_stopped: false,
                is_disconnected: false,
                ..node.clone()
            });
            spec.nodes = nodes.collect();
            spec.nodes.sort_by_key(|it| !it.is_server);
            spec.ip_family = original.ip_family;
            spec.has_wireguard = original.has_wireguard;
            spec.has_private_files = true;
            spec.kept_paths = Some(original.kept_paths.clone().unwrap_or_default());
            spec.node_size = original.node_size;
            spec.node_arguments.clone_from(&original.node_arguments);
            spec.mounts.clone_from(&original.mounts);
            spec.mirrors.clone_from(&original.mirrors);
            if let (Some(owner), Some(of_source)) = (&mut spec.owner, &original.owner) {
                owner.inherit_logins(of_source);
            }
            spec.images.clone_from(&original.images);
            spec.working_dir.clone_from(&original.working_dir);
            Ok(())
        };
        let build = async move |cluster: &mut Cluster| {
            let written = copy_store(&source, cluster).await?;
            if source.spec.has_private_files && source.spec.kept_paths.is_none() {
                private_files::keep(cluster, &written);
            }
            copy_nodes(&source, cluster, &self.sharing, &written).await?;
            drop(source);
            relay::start(cluster).await?;
            let (client, nodes) = (join::found(cluster).await?, cluster.spec.nodes.clone());
            rekey::move_nodes(&cluster.spec, &client, &nodes).await?;
            join::begin(cluster, &nodes[0], &nodes[1..]).await?;
            join::finish(cluster, &client, &nodes).await?;
            rekey::rewrite_secrets(cluster, &client).await
        };
        let (name, arguments) = (&self.name, &original.arguments);
        self.placement
            .make(all, name, arguments, describe, build, out)
            .await
    }
}

/// Returns the paths of nodes that the copied objects write to.
async fn copy_store(source: &Cluster, cluster: &Cluster) -> anyhow::Result<BTreeSet<PathBuf>> {
    let installer = Installer::begin(&cluster.home.data_dir(cluster.first_server()))?;
    let scratch = installer.scratch();
    let snapshot = store_snapshot::snapshot_of(source, &scratch).await?;
    let database =
        Import::open(&snapshot, Digest::Required).context("failed to read the snapshot")?;
    let files = ClusterFiles::read(&node_links::data_dir(source, source.first_server())?)?;
    let files = rekey::files(&files, &scratch.join("keys"))?;
    let written = store_snapshot::written_in(&database)?;
    installer.install(&database, files, &rekey::is_omitted)?;
    Ok(written)
}

/// Copies images, volumes and files as of one instant, so that they are as after a power cut.
async fn copy_nodes(
    source: &Cluster,
    cluster: &mut Cluster,
    sharing: &Sharing,
    written: &BTreeSet<PathBuf>,
) -> anyhow::Result<()> {
    if source.home.images_dir().exists() {
        copy::links(&source.home.images_dir(), &cluster.home.images_dir()).await?;
    }
    let nodes = &source.spec.nodes;
    let frozen = Frozen(Cgroup::of(&source.home)?);
    if nodes.iter().any(|it| source.home.init(it).is_some()) {
        frozen.0.freeze().await?;
    }
    for node in nodes {
        node_data::copy(source, cluster, node).await?;
    }
    sharing.copy_mounts(cluster).await?;
    if !source.spec.has_private_files {
        host_data::copy_shared(source, cluster, written).await?;
    }
    drop(frozen);
    let directory = std::fs::File::open(&cluster.home.path)?;
    rustix::fs::syncfs(directory).context("failed to write the copy to disk")
}

//! Gives private files to a cluster that has shared the host's, or that an earlier release has made, and keeps its data
//! in reach.
//!
//! | data | afterwards |
//! |---|---|
//! | `hostPath` volumes | The overlays show them, and those in home directories are kept in sight. |
//! | snapshots, and what a symlink has moved out of the data directory | They are mounted. |
//! | a node's own `/opt` | It is an inherited copy. |
//!
//! Release 0.1.3 starts such a cluster with the same data.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;

use super::mounts::{self, Homes, inherited};
use super::node_links::{self, OPT};
use super::owner::DOCKER_CONFIG;
use super::state::{Cluster, Mount, Node, Propagation};
use super::{node_flags, note, relay, store_snapshot};

/// Symlinks count from a data directory down to `volumes/<PV>` and `store/member`. Those below may be the pods'.
const LINK_DEPTH: usize = 2;

/// Completes the record of a cluster whose nodes are about to start.
pub(crate) async fn settle(cluster: &mut Cluster) -> anyhow::Result<()> {
    if cluster.spec.kept_paths.is_some() {
        return Ok(());
    }
    let (name, before) = (cluster.home.name.clone(), cluster.spec.clone());
    if before
        .nodes
        .iter()
        .any(|it| cluster.home.init(it).is_some())
    {
        note(&format!(
            "The pods of {name} get your files and registry logins until you stop and start it."
        ));
        return Ok(());
    }
    // The host follows some symlinks to a store only while it shares its files.
    let written = store_snapshot::written_paths(cluster).await;
    choose(cluster, true)?;
    notices(cluster).iter().for_each(|it| note(it));
    match written {
        Ok(written) => keep(cluster, &written),
        Err(error) => note(&format!(
            "Home directories stay readable until the next start, since pods may have data there: {error:#}"
        )),
    }
    relay::apply(cluster, &before).await
}

/// What [`settle`] will change at the next start, each with its remedy.
pub(crate) async fn pending(cluster: &Cluster) -> anyhow::Result<Vec<String>> {
    if cluster.spec.kept_paths.is_some() {
        return Ok(Vec::new());
    }
    let written = store_snapshot::written_paths(cluster).await?;
    let hidden = hidden(cluster, &written).map(|it| path_notice(cluster, it));
    Ok(notices(cluster).into_iter().chain(hidden).collect())
}

fn notices(cluster: &Cluster) -> Vec<String> {
    let name = &cluster.home.name;
    let mut notices = vec![format!(
        "The nodes of {name} get private files: what they write stays in them, and they get your home directory only \
         through --mount. `pintle cluster edit {name} --private-files=false` lets them use all your files."
    )];
    let owner = cluster.spec.owner.as_ref();
    if owner.is_some_and(|it| !it.variables.contains_key(DOCKER_CONFIG)) {
        notices.push(format!(
            "Its pods pull without your registry logins, unless you run `DOCKER_CONFIG=~/.docker pintle cluster start \
             {name}`."
        ));
    }
    notices
}

/// Turns private files on or off in a record that the caller saves.
pub(crate) fn choose(cluster: &mut Cluster, is_private: bool) -> anyhow::Result<()> {
    if !is_private {
        cluster.spec.kept_paths = Some(Vec::new());
    } else if !cluster.spec.has_private_files {
        for (index, node) in cluster.spec.nodes.clone().iter().enumerate() {
            keep_opt(&cluster.home.node_dir(node))
                .with_context(|| format!("failed to move /opt of {}", node.name))?;
            let mounts = mounts_for_data(cluster, node);
            cluster.spec.nodes[index].mounts.extend(mounts);
        }
        cluster.spec.kept_paths = None;
    }
    cluster.spec.has_private_files = is_private;
    Ok(())
}

/// Records those of the paths that pods have `written` to which would be hidden.
pub(crate) fn keep(cluster: &mut Cluster, written: &BTreeSet<PathBuf>) {
    let (homes, mut kept) = (Homes::of(cluster), Vec::new());
    for path in hidden(cluster, written) {
        note(&path_notice(cluster, path));
        if homes.locate(path).is_some() {
            kept.push(path.clone());
        }
    }
    cluster.spec.kept_paths = Some(kept);
}

fn hidden<'a>(
    cluster: &Cluster,
    written: &'a BTreeSet<PathBuf>,
) -> impl Iterator<Item = &'a PathBuf> + use<'a> {
    let nodes = cluster.spec.nodes.iter();
    let unshared = Vec::from_iter(nodes.map(|it| mounts::unshared_paths(cluster, it)));
    written.iter().filter(move |path| {
        let covers = |paths: &Vec<PathBuf>| paths.iter().any(|it| path.starts_with(it));
        path.exists() && !unshared.iter().all(covers) && mounts::check(&mount_of(path)).is_ok()
    })
}

fn path_notice(cluster: &Cluster, path: &Path) -> String {
    format!(
        "What pods write to {0} stays in their node. To use this machine's files instead, run `pintle cluster edit \
         {1} --mount {2}:{2}`.",
        path.display(),
        cluster.home.name,
        osutil::shell::word(path)
    )
}

fn keep_opt(node_dir: &Path) -> io::Result<()> {
    let (own, path) = (node_dir.join(OPT), Path::new("/opt"));
    if !own.exists() {
        return Ok(());
    }
    let copy =
        inherited::find(node_dir, path).map_or_else(|| inherited::add(node_dir, path), Ok)?;
    if copy.exists() {
        return Ok(());
    }
    fs::rename(own, copy)
}

/// Mounts of the host's paths in which Pintle itself has data of a node that shares the host's files.
fn mounts_for_data(cluster: &Cluster, node: &Node) -> Vec<Mount> {
    let snapshots = node_flags::values(cluster, node, "snapshot-dir");
    let snapshots = snapshots.iter().filter(|_| node.is_server);
    let mut paths = BTreeSet::from_iter(snapshots.map(|it| cluster.spec.working_dir.join(it)));
    add_link_targets(&cluster.home.data_dir(node), LINK_DEPTH, &mut paths);
    let mut found: Vec<Mount> = Vec::new();
    for path in paths {
        let covers = |mount: &Mount| path.starts_with(&mount.node_path);
        let is_mounted = cluster.spec.mounts_of(node).chain(&found).any(covers);
        let is_wanted = !is_mounted && node_links::is_shared(cluster, node, &path) && path.exists();
        let mount = mount_of(&path);
        if is_wanted && mounts::check(&mount).is_ok() {
            note(&format!(
                "{} mounts {mount}, which has its data.",
                node.name
            ));
            found.push(mount);
        }
    }
    found
}

fn mount_of(path: &Path) -> Mount {
    Mount {
        host_path: path.to_owned(),
        node_path: path.to_owned(),
        is_read_only: false,
        propagation: Propagation::HostToContainer,
    }
}

fn add_link_targets(path: &Path, depth: usize, targets: &mut BTreeSet<PathBuf>) {
    targets.extend(fs::read_link(path).ok().filter(|it| it.is_absolute()));
    if depth > 0 {
        for entry in fs::read_dir(path).into_iter().flatten().flatten() {
            add_link_targets(&entry.path(), depth - 1, targets);
        }
    }
}

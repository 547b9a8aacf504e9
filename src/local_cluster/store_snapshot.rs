//! A snapshot of a cluster's store, whether its servers run or not, and the paths that its objects write to.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::Context;
use apiserver::storage::{encoding, route};
use reconcile::call::text;
use store::snapshot::{Digest, Import};
use tokio::sync::watch;

use super::cgroup::Cgroup;
use super::state::Cluster;
use super::{api, copy, join, node_links};
use crate::clients::store::store_status;
use crate::host::progress::Progress;
use crate::operations::backup::save::download;
use crate::running::server_process::store::{Store, tls_flags};
use crate::running::shared_files;
use crate::state::data_dir;

/// The resources whose objects name paths of nodes, as the store's keys have them.
const RESOURCES: [&str; 9] = [
    "controllers",
    "cronjobs",
    "daemonsets",
    "deployments",
    "jobs",
    "persistentvolumes",
    "pods",
    "replicasets",
    "statefulsets",
];

/// The paths of nodes that the objects of a cluster write to.
pub(super) async fn written_paths(cluster: &Cluster) -> anyhow::Result<BTreeSet<PathBuf>> {
    let scratch = cluster.home.path.join("scratch");
    // An interrupted command may have left it.
    sys::fs::remove_tree(&scratch)?;
    std::fs::create_dir(&scratch)?;
    let snapshot = snapshot_of(cluster, &scratch).await;
    let written = snapshot.and_then(|it| written_in(&Import::open(&it, Digest::Required)?));
    sys::fs::remove_tree(&scratch)?;
    written
}

/// The paths of nodes that the objects in a snapshot write to.
pub(super) fn written_in(database: &Import) -> anyhow::Result<BTreeSet<PathBuf>> {
    let prefixes = RESOURCES.map(|it| format!("/registry/{it}/"));
    let mut latest = BTreeMap::new();
    for record in database.records() {
        let record = record?;
        let pair = record.decode()?;
        if record.tombstone {
            latest.remove(&pair.key);
        } else if prefixes
            .iter()
            .any(|it| pair.key.starts_with(it.as_bytes()))
        {
            latest.insert(pair.key, pair.value);
        }
    }
    let mut paths = BTreeSet::new();
    for object in latest.values().filter_map(|it| encoding::decode(it).ok()) {
        let written = shared_files::writable_paths(text(&object, "/kind"), &object);
        paths.extend(written.into_iter().map(Path::to_owned));
    }
    Ok(paths)
}

/// Saves one in `scratch`.
pub(super) async fn snapshot_of(source: &Cluster, scratch: &Path) -> anyhow::Result<PathBuf> {
    match source.servers().any(|it| source.home.init(it).is_some()) {
        true => snapshot_of_leader(source, scratch).await,
        false => snapshot_of_latest(source, scratch).await,
    }
}

async fn snapshot_of_leader(source: &Cluster, scratch: &Path) -> anyhow::Result<PathBuf> {
    let name = &source.home.name;
    source.check_running()?;
    anyhow::ensure!(
        source.has_quorum(),
        "a majority of {name}'s servers is down: run `pintle cluster start {name}` or `pintle cluster stop {name}`"
    );
    // An interrupted clone may have left it frozen.
    Cgroup::of(&source.home)?.thaw();
    loop {
        for server in source.reachable_servers() {
            let data_dir = node_links::data_dir(source, server)?;
            let url = api::store_url(source, server);
            let status = store_status(&data_dir, &url).await;
            if status.is_ok_and(|it| {
                it.header
                    .is_some_and(|header| header.member_id == it.leader)
            }) {
                let path = scratch.join("snapshot.db");
                download(join::store(source, server)?, &path, &Progress::shown()).await?;
                return Ok(path);
            }
        }
        tokio::time::sleep(super::wait::POLL_INTERVAL * 10).await;
    }
}

/// The snapshot of the stopped server that has come furthest. Each store is opened on a copy, as its only member.
async fn snapshot_of_latest(source: &Cluster, scratch: &Path) -> anyhow::Result<PathBuf> {
    let mut snapshots = Vec::new();
    for server in source.servers() {
        let data_dir = node_links::data_dir(source, server)?;
        let store = scratch.join(&server.name);
        let member =
            node_links::on_host(source, server, Path::new("pintle").join(data_dir::MEMBER))?;
        if !member.exists() {
            continue;
        }
        copy::tree(&member, &store.join("member")).await?;
        // Opening the copy would write through it.
        anyhow::ensure!(
            !node_links::any_below(&store)?,
            "the store of {} contains a symlink: run `pintle cluster start {}` before you clone it",
            server.name,
            source.home.name
        );
        let any = "https://127.0.0.1:0";
        let own = vec![
            format!("--name={}", server.name),
            format!("--data-dir={}", store.display()),
            "--force-new-cluster".to_owned(),
            format!("--listen-client-urls={any}"),
            format!("--advertise-client-urls={any}"),
            format!("--listen-peer-urls={any}"),
        ];
        let (stop, stopped) = watch::channel(false);
        let Store {
            serving, routes, ..
        } = Store::start(&[own, tls_flags(&data_dir)].concat(), stopped)?;
        let path = store.with_extension("db");
        let saving = async {
            let saved =
                async { download(route::to_own(routes.await?), &path, &Progress::shown()).await };
            let saved = saved.await;
            // The store may have failed already.
            let _ = stop.send(true);
            saved
        };
        let (served, saved) = tokio::join!(serving, saving);
        served
            .and(saved)
            .with_context(|| format!("failed to read the store of {}", server.name))?;
        let mut revision = 0;
        for record in Import::open(&path, Digest::Required)?.records() {
            revision = revision.max(record?.main);
        }
        snapshots.push((revision, path));
    }
    let (_, path) = snapshots
        .into_iter()
        .max()
        .context("no server has a store")?;
    Ok(path)
}

//! Restores volumes and images from their backups: one claim on request, or all after a restore of the cluster.
//!
//! The nodes of a restored cluster join one by one, so that restore leaves a list of jobs in the new store's
//! directory, and its server does each job when the node is ready. A job replaces only a copy of an
//! earlier generation than its backup.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use addons::local_volume::{Record, Volume, Volumes};
use anyhow::Context as _;
use jiff::Timestamp;
use kubelet::volume::AWAITS_RESTORE;
use reconcile::{Backoff, call};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::catalog::{self, Backup, Catalog, IMAGES};
use super::order::{Content, Existing, Order, RestoreTask, Restored};
use super::policy::Policy;
use super::rest::Access;
use super::save::counting;
use super::session::{Failed, Interrupted, Nodes};
use super::{API_TIMEOUT, NODES, VOLUMES, coverage, in_turn, is_ready};
use crate::host::progress::Progress;
use crate::operations::admin::Admin;
use crate::operations::backup::local_directory::Directory;
use crate::operations::backup::name::cluster_of;
use crate::operations::backup::succession::Contents;
use crate::operations::backup::target::Target;
use crate::operations::volumes::Cluster;
use crate::state::data_dir::HERE;
use crate::state::data_dir::MEMBER;

/// The list's name in the member's directory.
const JOBS: &str = "pintle.restores";
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// For how long a node is sought after its connection has broken.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(5 * 60);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(2);
const MAX_BACKOFF: Duration = Duration::from_secs(5 * 60);

/// One backup that has yet to be restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Job {
    pub(crate) repository: String,
    id: String,
    generation: u64,
    /// That of the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    time: Option<Timestamp>,
    /// Its claim, or the name of its repository.
    pub(crate) label: String,
    pub(crate) node: String,
    /// What it does or waits for.
    pub(crate) state: String,
    /// The settings with which the backup was found. The server may have others.
    pub(crate) source: Option<(Policy, Target)>,
    /// The directory and the settings of a volume whose PV is being replaced, and so may be missing.
    placing: Option<(String, Record)>,
}

/// The backups that belong to a snapshot.
pub(crate) struct Selection {
    pub(crate) jobs: Vec<Job>,
    /// The backups of the jobs.
    pub(crate) backups: Vec<Backup>,
    /// The claims that have none.
    pub(crate) missing: Vec<String>,
    /// Why some repositories cannot be read.
    pub(crate) unreadable: Vec<String>,
}

/// The restore of one volume.
pub(crate) struct Request<'a> {
    pub(crate) repository: &'a str,
    pub(crate) id: &'a str,
    /// The name of the volume's directory, and the settings of its PV.
    pub(crate) directory: &'a str,
    pub(crate) record: &'a Record,
    pub(crate) existing: Existing,
    /// The job that it is done for.
    pub(crate) job: Option<&'a Job>,
}

/// Chooses the backups for a snapshot of `time`. This opens each repository, so a wrong password shows here.
pub(crate) async fn select(
    catalog: &Catalog,
    contents: &Contents,
    time: Timestamp,
    renamed: &BTreeMap<String, String>,
) -> anyhow::Result<Selection> {
    anyhow::ensure!(
        !contents.has_unreadable_volumes,
        "the snapshot's PVs are encrypted with a key that it does not hold: restore it alone, and \
         then each claim with `pintle snapshot restore-volume{HERE}`"
    );
    let known = catalog.repositories().await?;
    let volumes = contents
        .volumes
        .iter()
        .filter(|it| !it.1.is_pending && !it.1.is_deletable)
        // The retained data of a deleted node is not backed up.
        .filter(|it| !it.1.is_released || contents.nodes.contains(&it.1.node));
    let volumes = volumes.map(|(name, it)| (name, Some(&it.node), &it.record.claim));
    // The node of a directory is that of its backup.
    let directories = contents
        .directories
        .iter()
        .map(|(name, claim)| (name, None, claim));
    let volumes = volumes
        .chain(directories)
        .map(|(name, node, claim)| (format!("{}{name}", catalog::VOLUMES), node, Some(claim)));
    // Images come first: a pod that waits for its volume needs them too.
    let images = contents
        .nodes
        .iter()
        .map(|node| (format!("{IMAGES}{node}"), Some(node), None));
    let mut selection = Selection {
        jobs: Vec::new(),
        backups: Vec::new(),
        missing: Vec::new(),
        unreadable: Vec::new(),
    };
    for (repository, node, claim) in Vec::from_iter(images.chain(volumes)) {
        let listed = if known.contains(&repository) {
            catalog.backups(&repository).await
        } else {
            Ok(Vec::new())
        };
        let backups = match listed {
            Ok(backups) => catalog::of_history(backups, &contents.record),
            Err(error) => {
                selection.unreadable.push(format!("{error:#}"));
                continue;
            }
        };
        let Some(backup) = catalog::for_time(&backups, time) else {
            selection
                .missing
                .extend(claim.filter(|it| !contents.excluded.contains(it)).cloned());
            continue;
        };
        let node = node.unwrap_or(&backup.node);
        selection.jobs.push(Job {
            time: Some(backup.time),
            repository,
            id: backup.id.clone(),
            generation: backup.generation,
            label: backup.label().to_owned(),
            node: renamed.get(node).unwrap_or(node).clone(),
            state: "waiting for the server".to_owned(),
            source: None,
            placing: None,
        });
        selection.backups.push(backup.clone());
    }
    Ok(selection)
}

/// The jobs of a server.
pub(crate) fn pending(data_dir: &Path) -> anyhow::Result<Vec<Job>> {
    let path = path(data_dir);
    let failed = || format!("failed to read {}", path.display());
    match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        bytes => serde_json::from_slice(&bytes.with_context(failed)?).with_context(failed),
    }
}

impl Job {
    /// Whether a pod may be waiting for it. Nothing waits for the images of a node that never returns.
    pub(crate) fn is_awaited(&self, nodes: &[&str]) -> bool {
        !self.repository.starts_with(IMAGES) || nodes.contains(&self.node.as_str())
    }
}

/// Writes the list into a member's directory.
pub(crate) fn record(member: &Path, jobs: &[Job]) -> anyhow::Result<()> {
    let path = member.join(JOBS);
    let written = match jobs {
        [] if path.exists() => fs::remove_file(&path),
        [] => Ok(()),
        jobs => osutil::fs::write_private(&path, &serde_json::to_vec(jobs)?),
    };
    written.with_context(|| format!("failed to write {}", path.display()))
}

/// Restores a volume on the node of `cluster`, and makes its PV lead there. Returns what the user has to know.
pub(crate) async fn volume(
    admin: &Admin,
    catalog: &Catalog,
    cluster: &Cluster,
    request: &Request<'_>,
    progress: &Progress,
) -> anyhow::Result<Vec<String>> {
    let Request {
        directory, record, ..
    } = *request;
    let is_in_place = cluster
        .own(directory)
        .is_some_and(|it| !it.is_released || request.existing == Existing::Keep);
    let mut generation = cluster
        .generation(directory)
        .max(cluster.reported_generation(directory).await?);
    if !is_in_place || cluster.newest_elsewhere(directory).await?.is_some() {
        // The copies on other nodes are outdated from now on.
        generation += 1;
    }
    let task = RestoreTask {
        content: Content::Volume {
            directory: directory.to_owned(),
            record: record.clone(),
            generation,
        },
        id: request.id.to_owned(),
        existing: request.existing,
        backup_generation: request.job.map_or(0, |it| it.generation),
        is_move: !is_in_place,
    };
    let restored = order(
        admin,
        catalog,
        cluster.node(),
        request.repository,
        task,
        progress,
    )
    .await?;
    let mut notes = Vec::from_iter(
        restored
            .trashed
            .map(|name| format!("The previous files are in the trash as {name}.")),
    );
    if let Some(moved) = cluster
        .find_elsewhere(directory)
        .filter(|_| request.job.is_none())
    {
        // A pod may have started on the other node meanwhile.
        let checked = cluster.check_move(moved, true).await;
        checked.with_context(|| {
            format!(
                "the claim keeps its volume: repeat this with --replace, or remove the restored copy with `pintle \
                 volume delete {directory}` on node {}",
                cluster.node()
            )
        })?;
    }
    if !is_in_place {
        let disk = Volumes::new(restored.volumes).disk(directory);
        let placing = |it: &mut Job| {
            it.placing = Some((directory.to_owned(), record.clone()));
            true
        };
        let mark = || {
            request
                .job
                .map_or(Ok(()), |job| update(&admin.data_dir, job, placing))
        };
        notes.push(
            cluster
                .place(&disk, record, restored.generation, mark)
                .await?,
        );
    }
    Ok(notes)
}

/// Restores a directory of the user's on its node, and lets its pods start. Returns what the user has to know.
pub(crate) async fn directory(
    admin: &Admin,
    catalog: &Catalog,
    directory: Directory,
    backup: (&str, &str),
    existing: Existing,
    progress: &Progress,
) -> anyhow::Result<Option<String>> {
    let (api, (repository, id)) = (admin.api().await?, backup);
    let nodes = coverage::nodes(&api).await?;
    let node = directory.node(&nodes)?;
    if existing == Existing::Replace {
        directory.check_overlaps(&api, &nodes).await?;
    }
    let name = directory.record.persistent_volume.clone();
    let task = RestoreTask {
        content: Content::Directory {
            path: directory.path,
            record: directory.record,
        },
        id: id.to_owned(),
        existing,
        backup_generation: 0,
        is_move: false,
    };
    let restored = order(admin, catalog, &node, repository, task, progress).await?;
    coverage::annotate(&api, &name, &[(AWAITS_RESTORE, None)]).await?;
    Ok(restored.trashed.map(|path| {
        format!("The previous files are in {path} on node {node}, until you delete them.")
    }))
}

/// The PV of this name, if it is a directory of the user's, and whether its pods wait for a restore.
pub(crate) async fn find_directory(
    api: &kube::Client,
    name: &str,
) -> anyhow::Result<Option<(Directory, bool)>> {
    let Some(object) = call::find(api, VOLUMES, name).await? else {
        return Ok(None);
    };
    let is_awaited = !object["metadata"]["annotations"][AWAITS_RESTORE].is_null();
    let object = serde_json::from_value(object)?;
    let directory = Directory::of(&object).ok();
    Ok(directory
        .filter(|_| Volume::of(object).is_none())
        .map(|it| (it, is_awaited)))
}

/// Does the jobs of a server, for as long as it is polled. It holds `turn` except while it waits.
pub(super) async fn finish_pending(admin: &Admin, turn: &Mutex<()>) -> Infallible {
    let mut backoff = Backoff::new(POLL_INTERVAL, MAX_BACKOFF);
    loop {
        let held = turn.lock().await;
        let attempted = attempt_all(admin).await;
        drop(held);
        match attempted {
            Ok(Progressed::Finished) => return std::future::pending().await,
            Ok(Progressed::Waiting) => backoff.reset(),
            Ok(Progressed::Failing) => backoff.increase(),
            Err(error) => {
                tracing::warn!(
                    error = format!("{error:#}"),
                    "failed to restore the volumes"
                );
                backoff.increase();
            }
        }
        tokio::time::sleep(backoff.delay()).await;
    }
}

enum Progressed {
    Finished,
    /// For nodes.
    Waiting,
    Failing,
}

async fn attempt_all(admin: &Admin) -> anyhow::Result<Progressed> {
    let jobs = pending(&admin.data_dir)?;
    if jobs.is_empty() {
        return Ok(Progressed::Finished);
    }
    let api = admin.api().await?;
    let nodes = call::within(API_TIMEOUT, call::list(&api, NODES)).await?;
    let mut progressed = Progressed::Waiting;
    for job in jobs {
        // `None` removes the job.
        let set_state = |state: Option<String>| {
            update(&admin.data_dir, &job, |it| {
                state.clone().map(|state| it.state = state).is_some()
            })
        };
        if is_obsolete(&api, &job).await? {
            set_state(None)?;
            continue;
        }
        if !nodes
            .iter()
            .any(|it| it["metadata"]["name"] == job.node && is_ready(it))
        {
            set_state(Some(format!("waiting for node {}", job.node)))?;
            continue;
        }
        set_state(Some(format!("being restored on node {}", job.node)))?;
        match attempt(admin, &api, &job).await {
            Ok(()) => {
                tracing::info!(
                    of = job.label,
                    node = job.node,
                    "finished a restore from a backup"
                );
                set_state(None)?;
            }
            Err(error) => {
                let error = format!("{error:#}");
                tracing::warn!(of = job.label, error, "failed to restore a backup");
                set_state(Some(error))?;
                progressed = Progressed::Failing;
            }
        }
    }
    Ok(progressed)
}

/// Changes a job in the list, and removes it unless `edit` returns true.
fn update(data_dir: &Path, job: &Job, edit: impl Fn(&mut Job) -> bool) -> anyhow::Result<()> {
    let before = pending(data_dir)?;
    let mut jobs = before.clone();
    jobs.retain_mut(|it| it.repository != job.repository || edit(it));
    if jobs == before {
        return Ok(());
    }
    record(&data_dir.join(MEMBER), &jobs)
}

/// Whether a job's PV is gone, or the operator has put it on another node.
async fn is_obsolete(api: &kube::Client, job: &Job) -> anyhow::Result<bool> {
    let Some(name) = job.repository.strip_prefix(catalog::VOLUMES) else {
        return Ok(false);
    };
    match Cluster::of(api.clone(), &job.node).await?.find(name) {
        Some(volume) if volume.node == job.node => Ok(false),
        Some(volume) => Ok(call::find(api, NODES, &volume.node).await?.is_some()),
        None => {
            Ok(job.placing.is_none() && !find_directory(api, name).await?.is_some_and(|it| it.1))
        }
    }
}

async fn attempt(admin: &Admin, api: &kube::Client, job: &Job) -> anyhow::Result<()> {
    let data_dir = &admin.data_dir;
    let (policy, target) = job.source.clone().context("the job names no storage")?;
    // The files of the password and the credentials may have been moved since.
    let policy = Policy::recorded(data_dir)?.unwrap_or(policy);
    let cluster_id = cluster_of(data_dir)?.unwrap_or_default();
    let open = |target: &Target| Catalog::open(&policy, target, data_dir, &cluster_id);
    let catalog = match (open(&target), Target::recorded(data_dir)?) {
        (Err(_), recorded) if recorded.has_bucket() => open(&recorded)?,
        (opened, _) => opened?,
    };
    let hidden = Progress::hidden();
    let Some(name) = job.repository.strip_prefix(catalog::VOLUMES) else {
        let task = RestoreTask {
            content: Content::Images,
            id: job.id.clone(),
            existing: Existing::Keep,
            backup_generation: 0,
            is_move: false,
        };
        return order(admin, &catalog, &job.node, &job.repository, task, &hidden)
            .await
            .map(drop);
    };
    if let Some((found, _)) = find_directory(api, name).await? {
        let backup = (&*job.repository, &*job.id);
        directory(admin, &catalog, found, backup, Existing::Keep, &hidden).await?;
    } else {
        restore_own(admin, api, &catalog, job, name).await?;
    }
    // The snapshot knows only the backups from before it.
    if let Some(time) = job.time {
        coverage::note_backup(api, name, time, &catalog.place(&job.repository)).await?;
    }
    Ok(())
}

/// Does the job for the local volume whose PV has this `name`.
async fn restore_own(
    admin: &Admin,
    api: &kube::Client,
    catalog: &Catalog,
    job: &Job,
    name: &str,
) -> anyhow::Result<()> {
    let cluster = Cluster::of(api.clone(), &job.node).await?;
    let present = cluster.find(name);
    let found = present.map(|it| (it.directory.clone(), it.record.clone()));
    let Some((directory, record)) = found.or_else(|| job.placing.clone()) else {
        return Ok(());
    };
    if let Some(node) = cluster.newest_elsewhere(&directory).await? {
        anyhow::bail!(
            "node {node} has a newer copy than the backup: run `pintle volume restore {directory} --move` there, or \
             take the backup with `pintle snapshot restore-volume {} --replace{HERE}`",
            job.label
        );
    }
    let request = Request {
        repository: &job.repository,
        id: &job.id,
        directory: &directory,
        record: &record,
        existing: Existing::Keep,
        job: Some(job),
    };
    for note in volume(admin, catalog, &cluster, &request, &Progress::hidden()).await? {
        tracing::warn!(of = job.label, "{note}");
    }
    Ok(())
}

async fn order(
    admin: &Admin,
    catalog: &Catalog,
    node: &str,
    repository: &str,
    task: RestoreTask,
    progress: &Progress,
) -> anyhow::Result<Restored> {
    let nodes = Nodes::new(admin.config().await?)?;
    let served = vec![catalog.serve(repository, Access::Read)];
    let order = Order::Restore {
        password: catalog.password.clone(),
        task: Box::new(task),
    };
    progress.step("waiting for a backup of the volumes");
    let ordering = async {
        // The node keeps what it has downloaded, so another order goes on from there.
        let mut deadline = None;
        loop {
            match nodes.order(node, &order, served.clone()).await {
                Err(error) if error.is::<Interrupted>() => {
                    deadline = Some(Instant::now() + RECONNECT_TIMEOUT)
                }
                Err(error) if !error.is::<Failed>() && deadline > Some(Instant::now()) => {}
                outcome => return outcome,
            }
            tokio::time::sleep(RECONNECT_INTERVAL).await;
        }
    };
    in_turn(&admin.api().await?, async {
        progress.counter("restoring");
        counting(progress, &served, ordering).await
    })
    .await
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join(MEMBER).join(JOBS)
}

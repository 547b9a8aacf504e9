//! One backup of all local volumes and imported images of a cluster, for one of its snapshots.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use kube::Client;
use reconcile::call::{self, text};

use super::audit::{self, Damage};
use super::catalog::{self, Backup, Catalog, IMAGES};
use super::coverage::{self, Covered};
use super::order::{Content, Inspection, Need, Order, SaveTask, Saved};
use super::rest::{Access, Served};
use super::session::{Nodes, Unsupported};
use super::{API_TIMEOUT, NODES, exclusively, is_ready};
use crate::host::progress::Progress;
use crate::operations::admin::Admin;
use crate::operations::backup::Taken;
use crate::operations::backup::name::Name;
use crate::operations::cluster_record;
use crate::state::cluster_record::ClusterRecord;

const CONCURRENT_NODES: usize = 4;
/// The remains of a failed backup are deleted at once if they are this large, and otherwise with the next expired one.
const DISCARDED_FROM_BYTES: u64 = 1 << 20;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// What has become of one volume, or of one node's images.
pub(crate) struct Report {
    /// The claim, or the name of the repository.
    pub(crate) label: String,
    /// `None` if it had a backup for this snapshot already.
    pub(crate) outcome: anyhow::Result<Option<Stored>>,
    /// What was wrong with the earlier backups.
    pub(crate) damage: Option<Damage>,
}

/// A new backup.
pub(crate) struct Stored {
    pub(crate) saved: Saved,
    pub(crate) uploaded_bytes: u64,
}

struct Round<'a> {
    api: &'a Client,
    nodes: Nodes,
    catalog: &'a Catalog,
    snapshot: &'a Name,
    record: ClusterRecord,
    /// For a scheduled snapshot: what retention goes by.
    taken: Option<&'a Taken>,
    /// The repositories that existed at the start.
    known: BTreeSet<String>,
    progress: &'a Progress,
}

/// Something to back up.
struct Item {
    repository: String,
    label: String,
    content: Content,
    /// `None` for images.
    volume: Option<Covered>,
    damage: Option<Damage>,
}

/// Backs up what has no backup for `snapshot` yet. A volume that fails does not keep the others from theirs.
pub(crate) async fn run(
    admin: &Admin,
    catalog: &Catalog,
    snapshot: &Name,
    taken: Option<&Taken>,
    progress: &Progress,
) -> anyhow::Result<Vec<Report>> {
    let api = &admin.api().await?;
    let nodes = Nodes::new(admin.config().await?)?;
    let record = cluster_record::read(admin.store()?).await?.record;
    progress.step("waiting for another backup of the volumes");
    exclusively(api, async {
        progress.counter("backing up the volumes");
        let known = catalog.repositories().await?;
        Round {
            api,
            nodes,
            catalog,
            snapshot,
            record,
            taken,
            known,
            progress,
        }
        .run()
        .await
    })
    .await
}

impl Round<'_> {
    async fn run(&self) -> anyhow::Result<Vec<Report>> {
        let nodes = call::within(API_TIMEOUT, call::list(self.api, NODES)).await?;
        let mut items: BTreeMap<String, Vec<Item>> = BTreeMap::new();
        let mut in_use = BTreeSet::new();
        for node in &nodes {
            let name = text(node, "/metadata/name");
            in_use.insert(format!("{IMAGES}{name}"));
            items.entry(name.to_owned()).or_default();
        }
        for mut volume in coverage::read(self.api, &self.record).await? {
            let repository = format!("{}{}", catalog::VOLUMES, volume.record.persistent_volume);
            // While its node is lost or its restore is pending, a volume needs its backups most.
            if volume.verdict != coverage::Verdict::LeftOut {
                in_use.insert(repository.clone());
            }
            // The retained data of a lost node is gone, and nothing waits for it.
            if let Some((node, content)) = volume.source.take()
                && (!volume.is_released || items.contains_key(&node))
            {
                items
                    .entry(node)
                    .or_default()
                    .push(Item::new(repository, content, Some(volume)));
            }
        }
        let mut work = Vec::new();
        for (name, items) in items {
            let is_ready = nodes
                .iter()
                .any(|it| it["metadata"]["name"] == name && is_ready(it));
            work.push(self.back_up_node(name, is_ready, items));
        }
        let mut reports = stream::iter(work)
            .buffer_unordered(CONCURRENT_NODES)
            .concat()
            .await;
        for repository in self.known.difference(&in_use) {
            if let Err(error) = self.prune(repository, false).await {
                reports.push(Report::failed(repository.clone(), error));
            }
        }
        Ok(reports)
    }

    async fn back_up_node(
        &self,
        node: String,
        is_ready: bool,
        mut items: Vec<Item>,
    ) -> Vec<Report> {
        let inspected = if is_ready {
            self.nodes
                .order::<Inspection>(&node, &Order::Inspect, Vec::new())
                .await
        } else {
            Err(anyhow!("node {node} is not ready"))
        };
        let mut reports = Vec::new();
        if inspected.as_ref().is_ok_and(|it| !it.knows_directories) {
            let unknown =
                items.extract_if(.., |it| matches!(it.content, Content::Directory { .. }));
            reports.extend(
                unknown.map(|it| Report::failed(it.label, Unsupported(node.clone()).into())),
            );
        }
        let repository = format!("{IMAGES}{node}");
        let (has_images, obstacle) = match inspected {
            Ok(it) => (
                it.has_images,
                it.obstacle.map(|cause| format!("node {node}: {cause}")),
            ),
            Err(error) => (
                is_ready && !error.is::<Unsupported>() && self.known.contains(&repository),
                Some(format!("{error:#}")),
            ),
        };
        if has_images {
            items.push(Item::new(repository, Content::Images, None));
        }
        let mut tasks = Vec::new();
        let mut outcomes = Vec::new();
        for item in &mut items {
            let (task, outcome) = match self.task(item, obstacle.as_deref()).await {
                Ok(task) => (task, Ok(None)),
                Err(error) => (
                    SaveTask {
                        content: item.content.clone(),
                        tags: Vec::new(),
                        parent: None,
                        need: Need::Blocked,
                    },
                    Err(error),
                ),
            };
            tasks.push(task);
            outcomes.push(outcome);
        }
        if tasks.iter().any(|it| it.need == Need::Due) {
            self.save(&node, &items, tasks, &mut outcomes).await;
        }
        for (item, outcome) in items.into_iter().zip(outcomes) {
            // Also after a failure, since that may be a full storage.
            let pruned = if self.known.contains(&item.repository) {
                self.prune(&item.repository, true).await
            } else {
                Ok(())
            };
            reports.push(Report {
                label: item.label,
                outcome: outcome.and_then(|stored| pruned.map(|()| stored)),
                damage: item.damage,
            });
        }
        reports
    }

    async fn task(&self, item: &mut Item, obstacle: Option<&str>) -> anyhow::Result<SaveTask> {
        let (repository, volume) = (&item.repository, item.volume.as_ref());
        let exists = self.known.contains(repository);
        item.damage =
            audit::examine(self.api, self.catalog, &self.known, repository, volume).await?;
        let mut backups = Vec::new();
        if exists && item.damage.is_some() {
            let repaired = async {
                let backups = self.catalog.prepare(repository, &self.known).await?;
                self.catalog.repair(repository).await.map(|()| backups)
            };
            let location = self.catalog.location(repository);
            backups = repaired.await.with_context(|| format!("failed to repair {location}; if that lasts, move it away, and the next backup starts anew"))?;
        } else if exists || obstacle.is_none() {
            backups = self.catalog.prepare(repository, &self.known).await?;
        }
        let is_sound = item.damage.is_none() && !volume.is_some_and(|it| it.verdict.needs_backup());
        let is_done = is_sound && backups.iter().any(|it| it.snapshot == *self.snapshot);
        if let Some(obstacle) = obstacle.filter(|_| !is_done) {
            anyhow::bail!("{obstacle}");
        }
        Ok(SaveTask {
            content: item.content.clone(),
            tags: catalog::tags(
                &item.repository,
                &backups,
                self.snapshot,
                self.record.epoch,
                &item.content,
            ),
            // With a parent, restic would not read the unchanged files whose data is lost.
            parent: catalog::of_history(backups, &self.record)
                .last()
                .filter(|_| item.damage.is_none())
                .map(Backup::as_parent),
            need: if is_done { Need::Done } else { Need::Due },
        })
    }

    /// Gives the order, and replaces the outcomes of the items that it concerns.
    async fn save(
        &self,
        node: &str,
        items: &[Item],
        tasks: Vec<SaveTask>,
        outcomes: &mut [anyhow::Result<Option<Stored>>],
    ) {
        let served = Vec::from_iter(
            items
                .iter()
                .map(|it| self.catalog.serve(&it.repository, Access::Append)),
        );
        let needs = Vec::from_iter(tasks.iter().map(|it| it.need));
        let order = Order::Save {
            password: self.catalog.password.clone(),
            tasks,
        };
        let began = Timestamp::now();
        let ordered =
            self.nodes
                .order::<Vec<Result<Option<Saved>, String>>>(node, &order, served.clone());
        let responses = counting(self.progress, &served, ordered).await;
        for (position, item) in items.iter().enumerate() {
            let uploaded_bytes = served[position].written.load(Ordering::Relaxed);
            outcomes[position] = match (
                needs[position],
                responses.as_ref().map(|all| all.get(position)),
            ) {
                (_, Ok(Some(Ok(Some(saved))))) => {
                    let noted = self.note(item, saved, began).await;
                    noted.map(|()| {
                        Some(Stored {
                            saved: saved.clone(),
                            uploaded_bytes,
                        })
                    })
                }
                (Need::Blocked | Need::Done, _) => continue,
                // What was stored before a connection broke stays, so that a long first backup can go on.
                (Need::Due, Err(error)) => Err(anyhow!("{error:#}")),
                (Need::Due, Ok(Some(Err(cause)))) => {
                    if uploaded_bytes > DISCARDED_FROM_BYTES {
                        // The error to report is the first one.
                        let _ = self.catalog.discard_unfinished(&item.repository).await;
                    }
                    Err(anyhow!("{cause}"))
                }
                (Need::Due, Ok(_)) => Err(anyhow!("node {node} has left it out")),
            };
        }
    }

    async fn note(&self, item: &Item, saved: &Saved, time: Timestamp) -> anyhow::Result<()> {
        self.catalog
            .accept(&item.repository, &saved.id, item.damage.is_some())
            .await?;
        if let Some(record) = item.content.record() {
            let place = self.catalog.place(&item.repository);
            coverage::note_backup(self.api, &record.persistent_volume, time, &place).await?;
        }
        Ok(())
    }

    async fn prune(&self, repository: &str, is_in_use: bool) -> anyhow::Result<()> {
        let Some(taken) = self.taken else {
            return Ok(());
        };
        let unused_since = self
            .catalog
            .note_use(repository, self.snapshot, is_in_use)
            .await?;
        if taken.names.len() <= taken.retention {
            return Ok(());
        }
        let backups = self.catalog.backups(repository).await?;
        self.catalog
            .forget(
                repository,
                &catalog::expired(&backups, taken, unused_since.as_ref()),
            )
            .await
    }
}

impl Item {
    fn new(repository: String, content: Content, volume: Option<Covered>) -> Self {
        let claim = content
            .record()
            .map(|it| &it.claim)
            .filter(|it| !it.is_empty());
        Self {
            label: claim.unwrap_or(&repository).clone(),
            repository,
            content,
            volume,
            damage: None,
        }
    }
}

impl Report {
    fn failed(label: String, error: anyhow::Error) -> Self {
        Self {
            label,
            outcome: Err(error),
            damage: None,
        }
    }
}

/// Awaits `work`, and meanwhile adds the bytes that pass through `served` to `progress`.
pub(super) async fn counting<T>(
    progress: &Progress,
    served: &[Arc<Served>],
    work: impl Future<Output = T>,
) -> T {
    let mut work = std::pin::pin!(work);
    let mut counted = 0;
    loop {
        if let Ok(done) = tokio::time::timeout(PROGRESS_INTERVAL, &mut work).await {
            return done;
        }
        let moved = served
            .iter()
            .map(|it| it.written.load(Ordering::Relaxed) + it.read.load(Ordering::Relaxed));
        let total: u64 = moved.sum();
        progress.add(total - counted);
        counted = total;
    }
}

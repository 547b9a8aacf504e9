//! The agent of one node: runs a [worker](super::worker) for each volume, reports on them, and empties the trash.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::{Api, Client};
use reconcile::{Controller, Error, FailureLog, informer, run::until};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::error::VolumeError;
use super::objects::{Volume, node_reference};
use super::oversize::{Guard, Oversized};
use super::record::{ReclaimPolicy, Record};
use super::sweeper::Sweeper;
use super::volumes::Volumes;
use super::worker::{AgentSettings, RESYNC_INTERVAL, Shared, Status};
use super::{ANNOTATION, LABEL, Report, State};
use crate::annotations::NodeAnnotations;
use crate::blocking;
use crate::informer::Changes;
use crate::warnings::Warnings;

/// How long a pod's sync waits for a new volume before it reports a failure.
const CREATION_TIMEOUT: Duration = Duration::from_secs(30);
/// Events expire after an hour, so a lasting problem is recorded again.
const WARNING_INTERVAL: Duration = Duration::from_secs(30 * 60);
/// Up to this age, in seconds, a PV that appears without the pending annotation may be new.
const MAX_LEGACY_AGE: u64 = 300;

/// The agent of one node.
pub struct VolumeAgent {
    node: String,
    annotations: NodeAnnotations,
    shared: Shared,
    guard: Guard,
    sweeper: Sweeper,
}

impl VolumeAgent {
    /// `directory` holds the volumes, and is created with the first one.
    #[must_use]
    pub fn new(
        node: String,
        directory: PathBuf,
        annotations: NodeAnnotations,
        settings: AgentSettings,
    ) -> Self {
        let shared = Shared {
            volumes: Volumes::new(directory),
            settings,
            statuses: watch::Sender::default(),
        };
        let guard = Guard::new(shared.clone());
        Self {
            sweeper: Sweeper::new(node.clone(), shared.clone(), guard.clone()),
            guard,
            node,
            annotations,
            shared,
        }
    }

    /// Mounts a volume for a pod, and returns its path. `None` for the volumes of others.
    ///
    /// # Errors
    /// If the volume cannot be used now. The text becomes the pod's Event.
    pub async fn prepare(&self, volume: &PersistentVolume) -> Result<Option<PathBuf>, VolumeError> {
        let Some(volume) = Volume::of(volume.clone()) else {
            return Ok(None);
        };
        if volume.node != self.node {
            return Err(VolumeError::Elsewhere(volume.node));
        }
        let directory = volume.directory.clone();
        if volume.is_pending {
            self.await_creation(&directory).await?;
        }
        let shared = self.shared.clone();
        let guard = self.guard.clone();
        let prepared = blocking(move || {
            shared.volumes.check_copy(&volume, &volume.node)?;
            guard.check(&volume)?;
            let disk = shared.volumes.disk(&volume.directory).lock()?;
            shared.apply_quota(&disk, &volume)?;
            disk.prepare(volume.record.size, shared.is_used(&volume))
        });
        let path = prepared.await?;
        self.shared.update(&directory, |status| status.mounts += 1);
        Ok(Some(path))
    }

    /// The used bytes and the size of a PV that is a directory, once it has been measured.
    #[must_use]
    pub fn usage(&self, name: &str) -> Option<(u64, u64)> {
        self.shared.statuses.borrow().values().find_map(|status| {
            let record = &status.volume.as_ref()?.record;
            let used = status.used.filter(|_| record.persistent_volume == name)?;
            Some((used, record.size))
        })
    }

    /// Purges the oldest volume of the trash if that is on the file system of `path`. Returns whether it has.
    pub async fn reclaim(&self, path: &Path) -> bool {
        self.sweeper.reclaim(path).await
    }

    /// The volumes that hold more than their size, if their disk is short of space. `pressure` is a path on the disk that
    /// the kubelet finds short, if it does.
    pub async fn oversized(&self, pressure: Option<&Path>) -> Vec<Oversized> {
        self.guard.find(pressure).await
    }

    /// Waits until the PV records that the volume exists. Data written earlier could be replaced by an empty volume.
    async fn await_creation(&self, directory: &str) -> Result<(), VolumeError> {
        let outcome = |all: &BTreeMap<String, Status>| {
            let status = all.get(directory)?;
            match &status.state {
                _ if !status.volume.as_ref()?.is_pending => Some(Ok(())),
                Some(State::Failed(cause)) => Some(Err(cause.clone())),
                _ => None,
            }
        };
        let mut statuses = self.shared.statuses.subscribe();
        let waiting = statuses.wait_for(|all| outcome(all).is_some());
        drop(tokio::time::timeout(CREATION_TIMEOUT, waiting).await);
        let outcome = outcome(&statuses.borrow());
        let waiting = || Err("waiting for the provisioner".to_owned());
        outcome
            .unwrap_or_else(waiting)
            .map_err(VolumeError::NotCreated)
    }

    async fn reconcile(&self, client: Client) -> Result<(), Error> {
        let (changes, config) = (Changes::default(), informer::config().labels(LABEL));
        let cache = changes.watch(Api::all(client.clone()), config, Volume::of);
        cache.synced().await;
        let own = || {
            let all = cache.all().into_iter().filter_map(|(_, it)| (*it).clone());
            all.filter(|it| it.node == self.node).collect::<Vec<_>>()
        };
        let mut workers = Workers::new(&own());
        workers.unused = super::unused::find(&client, &self.node, &self.shared, own()).await?;
        let mut statuses = self.shared.statuses.subscribe();
        let (mut warnings, mut warned) = (Warnings::new(&client, self.name()), Instant::now());
        let failures = FailureLog::default();
        loop {
            let volumes = own();
            workers.update(&volumes, &self.shared, &client);
            let current = statuses.borrow_and_update().clone();
            let all = cache.all().into_iter().map(|(_, it)| it).collect();
            let (disk, known) = (
                self.shared.volumes.clone(),
                current.keys().cloned().collect(),
            );
            let (capacity, supports_quotas, is_overcommitted, is_used) = blocking(move || {
                retain_orphans(&disk, &known);
                (
                    disk.capacity(),
                    super::has_project_quotas(disk.path()),
                    disk.is_overcommitted(),
                    disk.path().exists(),
                )
            })
            .await;
            let (current, generations) = self.review(all, current, &failures).await;
            let report = Report {
                directory: self.shared.volumes.path().to_owned(),
                capacity,
                supports_types: true,
                supports_quotas,
                volumes: volumes
                    .iter()
                    .filter_map(|it| state(it, &current))
                    .collect(),
                problems: current.values().filter_map(problem).collect(),
                generations,
            };
            self.annotations.set(ANNOTATION, Some(&report));
            if warned.elapsed() >= WARNING_INTERVAL {
                warnings.finish();
                warned = Instant::now();
            }
            super::metrics::update(&current, is_overcommitted);
            self.warn(&mut warnings, &current, is_overcommitted);
            tokio::select! {
                () = changes.wait(is_used.then_some(RESYNC_INTERVAL)) => {}
                _ = statuses.changed() => {}
            }
        }
    }

    /// Compares the disk with `all` PVs. Returns the statuses with the problems that no worker sees, and the generations
    /// to report.
    async fn review(
        &self,
        all: Vec<Arc<Option<Volume>>>,
        mut statuses: BTreeMap<String, Status>,
        failures: &FailureLog,
    ) -> (BTreeMap<String, Status>, BTreeMap<String, u64>) {
        let volumes = self.shared.volumes.clone();
        let guard = self.guard.clone();
        let node = self.node.clone();
        let (mut statuses, review) = blocking(move || {
            guard.mark(statuses.values_mut());
            let all = all.iter().filter_map(|it| it.as_ref().as_ref());
            (statuses, volumes.review(all, &node))
        })
        .await;
        failures.track("list the volumes of", &self.node, &review);
        let Ok(review) = review else {
            return (statuses, BTreeMap::new());
        };
        let recorded = review.failure.map_or(Ok(()), Err);
        failures.track("record a volume's generation on", &self.node, &recorded);
        self.sweeper.remember(review.awaited);
        for (volume, message) in review.misplaced {
            statuses.entry(volume.directory.clone()).or_insert(Status {
                problem: Some(("VolumeOutdated", message)),
                volume: Some(volume),
                ..Status::default()
            });
        }
        (statuses, review.generations)
    }

    fn warn(
        &self,
        warnings: &mut Warnings,
        statuses: &BTreeMap<String, Status>,
        is_overcommitted: bool,
    ) {
        for status in statuses.values() {
            let Some(volume) = &status.volume else {
                continue;
            };
            let claim = volume.claim.as_ref();
            let claim = claim.filter(|it| it.uid.is_some() && !volume.is_released);
            for (reason, message) in status.warnings() {
                warnings.add(claim.unwrap_or(&volume.reference), reason, message);
            }
        }
        if is_overcommitted {
            let node = node_reference(&self.node);
            let message = "Sparse volume images may grow by more than the disk has free, and lose writes if it fills \
                           up: see `pintle volume list`";
            warnings.add(&node, "VolumesOvercommitted", message.to_owned());
        }
        warnings.finish();
    }
}

#[async_trait]
impl Controller for VolumeAgent {
    fn name(&self) -> &'static str {
        "local-volumes"
    }

    /// `client` must be allowed to list and watch PersistentVolumes, and to create Events.
    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let both = async {
            tokio::try_join!(self.reconcile(client.clone()), self.sweeper.run(client)).map(drop)
        };
        until(&stop, both).await
    }
}

/// The channels to the workers, by the names of their directories. A worker ends when its channel is dropped.
pub(super) struct Workers {
    channels: BTreeMap<String, watch::Sender<Volume>>,
    /// The directories of all PVs without a type that this agent has seen.
    legacy: BTreeSet<String>,
    /// The directories that [may never have been created](super::unused).
    unused: Vec<String>,
}

impl Workers {
    pub(super) fn new(existing: &[Volume]) -> Self {
        Self {
            channels: BTreeMap::new(),
            unused: Vec::new(),
            legacy: existing.iter().map(|it| it.directory.clone()).collect(),
        }
    }

    /// Whether a server of release a2a9516 has just provisioned a PV, as the leader during an upgrade does.
    pub(super) fn is_new(&mut self, volume: &Volume, now: Timestamp) -> bool {
        volume.legacy_creation.is_some_and(|created| {
            self.legacy.insert(volume.directory.clone())
                && now.as_second().abs_diff(created) <= MAX_LEGACY_AGE
        })
    }

    fn update(&mut self, volumes: &[Volume], shared: &Shared, client: &Client) {
        // Of several PVs with one directory, the one that most needs the data comes last and wins.
        let mut sorted: Vec<&Volume> = volumes.iter().collect();
        sorted.sort_by_key(|it| (!it.is_deletable, !it.is_released));
        let wanted: BTreeMap<&String, &Volume> =
            sorted.into_iter().map(|it| (&it.directory, it)).collect();
        self.channels.retain(|name, _| wanted.contains_key(name));
        shared.statuses.send_if_modified(|all| {
            all.retain(|name, _| wanted.contains_key(name));
            for name in wanted.keys() {
                all.entry((*name).clone()).or_default();
            }
            false
        });
        for (name, volume) in wanted {
            if let Some(channel) = self.channels.get(name).filter(|it| !it.is_closed()) {
                channel.send_if_modified(|old| std::mem::replace(old, volume.clone()) != *volume);
                continue;
            }
            let (channel, desired) = watch::channel(volume.clone());
            let is_new = self.is_new(volume, Timestamp::now()) || self.unused.contains(name);
            self.unused.retain(|it| it != name);
            tokio::spawn(shared.clone().work(client.clone(), desired, is_new));
            self.channels.insert(name.clone(), channel);
        }
    }
}

/// A PV's entry in the report.
fn state(volume: &Volume, statuses: &BTreeMap<String, Status>) -> Option<(String, State)> {
    let (name, status) = (
        &volume.record.persistent_volume,
        statuses.get(&volume.directory)?,
    );
    let is_superseded = status.volume.as_ref()?.record.persistent_volume != *name;
    let state = match is_superseded && volume.is_deletable {
        true => State::Deleted,
        false => status.state.clone()?,
    };
    Some((name.clone(), state))
}

/// A volume's entry among the report's problems. Nothing needs a released one.
fn problem(status: &Status) -> Option<(String, String)> {
    let volume = status.volume.as_ref().filter(|it| !it.is_released)?;
    let (_, message) = status.problem.clone()?;
    Some((volume.record.persistent_volume.clone(), message))
}

/// Records `Retain` for the volumes without a PV. Its last edit may have been missed, and no deletion was requested.
fn retain_orphans(volumes: &Volumes, known: &BTreeSet<String>) {
    for (disk, record) in volumes.readable() {
        if record.reclaim_policy == ReclaimPolicy::Delete && !known.contains(disk.name()) {
            let retained = Record {
                reclaim_policy: ReclaimPolicy::Retain,
                ..record
            };
            // The next pass tries again.
            _ = disk.try_lock().and_then(|it| it.update(&retained));
        }
    }
}

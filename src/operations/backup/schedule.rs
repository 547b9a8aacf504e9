//! Scheduled snapshots of a server, with retention, locally and in S3.
//!
//! Each round derives what to do from the files that exist, so that neither a restart nor a failed upload shifts the
//! schedule or takes an extra snapshot. Every server of a cluster keeps snapshots of its own.

#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use apiserver::storage::Route;
use jiff::Timestamp;
use prometheus::{GaugeVec, IntCounterVec};
use reconcile::metrics::{self, NO_LABELS};
use snapshots::ledger::Ledger;
use snapshots::s3::Unavailable;
use snapshots::schedule::{self, CHECK_INTERVAL, DEFAULT_RETENTION};
use tokio::sync::watch;

use super::deputy;
use super::directory::{self, Local};
use super::history::{ARCHIVE, Archive};
use super::name::{self, Kind, Name, store_id};
use super::policy::PolicyFlags;
use super::save::{self, Destination};
use super::target::{DEFAULT_INTERVAL, Refusal, Target};
use crate::host::progress::Progress;
use crate::operations::cluster_record;
use crate::operations::health::Condition;
use crate::state::cluster_record::{ClusterRecord, LocalCopy};
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::rotation::Rotation;
use crate::state::data_dir::{CLUSTER_RECORD, SNAPSHOT_TARGET};
use crate::state::key_digests::KeyDigests;

/// The longest time between two rounds while uploads are refused, which a command or another server may end.
const REFUSED_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A bucket that was emptied gets its snapshot back as soon as its volumes' backups.
const BUCKET_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// Until a snapshot has the new keys, a restore on a new machine would bring back the withdrawn ones.
const KEYS_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// When the archive has grown by this much, a snapshot is taken early, so that retention bounds the archive's size.
const ARCHIVE_BYTES_PER_SNAPSHOT: u64 = 1 << 30;
const MEMBER_DIRECTORY: &str = "store/member";

static FAILURES: LazyLock<IntCounterVec> = LazyLock::new(|| {
    let help = "Failed attempts to take, upload or prune scheduled snapshots.";
    metrics::counter("pintle_snapshot_failures_total", help, NO_LABELS)
});
static INTERVAL: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "Time between scheduled snapshots; 0 if there are none.";
    metrics::gauge("pintle_snapshot_interval_seconds", help, NO_LABELS)
});
static LAST_SUCCESS: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "Creation time of this server's newest scheduled snapshot in each storage.";
    metrics::gauge(
        "pintle_snapshot_last_success_timestamp_seconds",
        help,
        &["storage"],
    )
});

/// The flags that configure a server's backups.
#[derive(clap::Args, Clone)]
pub(crate) struct ScheduleFlags {
    #[command(flatten)]
    policy: PolicyFlags,
}

/// The scheduled snapshots that a store has taken.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Taken {
    /// The first taken first, with those that have been deleted.
    pub(crate) names: Vec<Name>,
    /// How many are kept.
    pub(crate) retention: usize,
}

/// The state between rounds.
struct Schedule<'a> {
    flags: &'a ScheduleFlags,
    /// The settings as of this round, without the places that `refusal` concerns.
    target: Target,
    refusal: Option<Refusal>,
    retention: usize,
    data_dir: &'a Path,
    store: Route,
    /// The Raft index up to which the archive is known to have no gap since the newest snapshot.
    archived: u64,
    /// Tells the backup of volumes what to follow.
    taken: watch::Sender<Taken>,
}

impl ScheduleFlags {
    /// Checks the flags. Unreadable S3 credentials or CAs are only logged: they stop the uploads, not the server.
    pub(crate) fn check(&self, data_dir: &Path) -> anyhow::Result<()> {
        let settings = self.policy.settings(data_dir);
        let is_off = settings.interval().is_zero();
        ensure!(
            is_off || settings.interval() >= Duration::from_secs(1),
            "--snapshot-interval must be 0 or at least 1s"
        );
        ensure!(
            !(is_off && archives(&settings)),
            "--point-in-time-restore needs scheduled snapshots, and both are remembered: pass another \
             --snapshot-interval than 0, or --point-in-time-restore=false"
        );
        match settings.s3() {
            Err(error) if error.is::<Unavailable>() => {
                tracing::warn!(
                    error = format!("{error:#}"),
                    "failed to set up the S3 client"
                );
                Ok(())
            }
            checked => checked.map(drop),
        }
    }

    /// Records the settings for [`ScheduleFlags::run`], for later starts and for `pintle snapshot`.
    pub(crate) fn record(&self, data_dir: &Path, is_safe_mode: bool) -> anyhow::Result<()> {
        match self.policy.record(data_dir) {
            Err(error) if is_safe_mode => {
                tracing::warn!(
                    error = format!("{error:#}"),
                    "failed to record the backup settings"
                );
                Ok(())
            }
            recorded => recorded,
        }
    }

    /// Records the cluster's recipients as this server's, and returns its settings.
    pub(crate) fn follow(&self, record: &ClusterRecord, data_dir: &Path) -> anyhow::Result<Target> {
        let target = self.policy.in_cluster(record, data_dir)?;
        if target != Target::recorded(data_dir)? {
            tracing::info!(recipients = ?target.recipients, "encrypting snapshots as another server does");
            target.record(data_dir)?;
        }
        Ok(target)
    }

    /// The settings that differ from their defaults and that release 0.1.3 does not remember, as arguments.
    pub(crate) fn arguments(&self, data_dir: &Path) -> Vec<String> {
        let settings = self.policy.settings(data_dir);
        let interval = settings.interval.filter(|it| *it != DEFAULT_INTERVAL);
        let interval = interval.map(|it| format!("--snapshot-interval={}s", it.as_secs_f64()));
        let archive = archives(&settings).then(|| "--point-in-time-restore".to_owned());
        interval.into_iter().chain(archive).collect()
    }

    /// The store's `--archive-dir`, if it is to have one.
    pub(crate) fn archive_dir(&self, data_dir: &Path) -> Option<PathBuf> {
        archives(&self.policy.settings(data_dir)).then(|| data_dir.join(ARCHIVE))
    }

    /// Takes snapshots for as long as it is polled, and publishes the result of each round. The store must be ready.
    pub(crate) async fn run(
        &self,
        data_dir: &Path,
        store: Route,
        is_safe_mode: bool,
        condition: watch::Sender<Condition>,
        taken: watch::Sender<Taken>,
    ) -> Infallible {
        let interval = self.policy.settings(data_dir).interval();
        INTERVAL
            .with_label_values(NO_LABELS)
            .set(interval.as_secs_f64());
        // Snapshots of a cluster under repair must not displace those from before its fault.
        if interval.is_zero() || is_safe_mode {
            condition.send_replace(Condition::Healthy);
            return std::future::pending().await;
        }
        let failures = FAILURES.with_label_values(NO_LABELS);
        let mut schedule = Schedule {
            flags: self,
            target: Target::default(),
            refusal: None,
            retention: DEFAULT_RETENTION,
            data_dir,
            store,
            archived: 0,
            taken,
        };
        let mut ledger = None;
        let mut backoff = schedule::backoff(interval);
        loop {
            let changed =
                change_of(["pki", SNAPSHOT_TARGET, CLUSTER_RECORD].map(|it| data_dir.join(it)));
            let wait = match schedule.round(&mut ledger).await {
                Ok(wait) => {
                    let refusals = Vec::from_iter(schedule.refusal.map(|it| it.to_string()));
                    condition.send_replace(Condition::of(&refusals));
                    backoff.reset();
                    match schedule.refusal {
                        Some(_) => wait.min(REFUSED_CHECK_INTERVAL),
                        None if schedule.target.has_bucket() => wait.min(BUCKET_CHECK_INTERVAL),
                        None => wait,
                    }
                }
                Err(error) => {
                    let error = format!("{error:#}");
                    tracing::warn!(error, retry_in = ?backoff.delay(), "failed to back up the cluster");
                    failures.inc();
                    let message = format!("the scheduled backup failed: {error}");
                    condition.send_replace(Condition::Failing(message));
                    backoff.next_delay()
                }
            };
            let _ = tokio::time::timeout(wait.min(CHECK_INTERVAL), changed).await;
        }
    }
}

/// Completes soon after one of these, or a file in it, is replaced, from this call on.
fn change_of(paths: [PathBuf; 3]) -> impl Future<Output = ()> {
    let modified = move || {
        paths
            .each_ref()
            .map(|it| it.metadata().and_then(|it| it.modified()).ok())
    };
    let before = modified();
    async move {
        loop {
            tokio::time::sleep(KEYS_CHECK_INTERVAL).await;
            if modified() != before {
                return;
            }
        }
    }
}

impl Schedule<'_> {
    /// Does what is due, and returns the time until the next snapshot. The first round opens the ledger.
    async fn round(&mut self, ledger: &mut Option<Ledger>) -> anyhow::Result<Duration> {
        self.read_settings().await?;
        if ledger.is_none() {
            self.retention = self.target.retention.map_or(DEFAULT_RETENTION, usize::from);
        }
        let dir = self.target.dir(self.data_dir);
        let status = save::status(self.store.clone()).await?;
        let member = store_id(status.header.unwrap_or_default().member_id);
        let cluster = name::cluster_of(self.data_dir)?.unwrap_or_default();
        let mut own = directory::list(&dir)?;
        own.retain(|it| {
            let name = Name::parse(&directory::file_name(&it.path));
            name.is_some_and(|name| name.is_scheduled_by(&cluster, &member))
        });
        let ledger = match ledger {
            Some(ledger) => ledger,
            None => ledger.insert(open_ledger(self.data_dir, &own, status.raft_index)?),
        };
        own.retain(|it| ledger.contains(&it.manifest.name()));
        own.sort_by_cached_key(|it| {
            let name = it.manifest.name();
            ledger.names().iter().position(|taken| *taken == name)
        });
        self.infer_retention(own.iter().map(|it| it.manifest.name()), ledger);
        // One from the future, after the clock was set back, counts as overdue.
        let mut newest = own.len().checked_sub(1);
        let current = newest.map(|at| &own[at]);
        if let Some(current) = current {
            note_success("local", current.manifest.created);
        }
        if self.remaining(current).is_zero()
            || self.has_other_recipients(current)?
            || self.has_other_keys(current)?
            || self.archive_needs_snapshot(current).await?
        {
            let (store, to) = (self.store.clone(), Destination::Directory(dir));
            let (keys, hidden) = (self.target.recipients.clone(), Progress::hidden());
            let saved =
                save::save(self.data_dir, store, Kind::Scheduled, to, keys, &hidden).await?;
            tracing::info!(path = %saved.path.display(), "saved a snapshot");
            note_success("local", saved.manifest.created);
            ledger.add(saved.manifest.name(), self.retention);
            newest = Some(own.len());
            own.push(saved);
        }
        // A store disk that is full must not keep the snapshot from the bucket.
        let recorded = ledger.save();
        let newest = newest.map(|at| &own[at]);
        // The backups of volumes would go to the original's repositories.
        if newest.is_some() && self.refusal != Some(Refusal::Copy) {
            let taken = Taken {
                names: ledger.names().to_vec(),
                retention: self.retention,
            };
            self.taken
                .send_if_modified(|before| std::mem::replace(before, taken.clone()) != taken);
        }
        let pruned = newest.map_or(Ok(()), |newest| self.prune(newest, &own, ledger));
        self.sync_bucket(newest, ledger)
            .await
            .and(recorded)
            .and(pruned)?;
        Ok(self.remaining(newest))
    }

    async fn read_settings(&mut self) -> anyhow::Result<()> {
        let record = cluster_record::read_or_copy(self.store.clone(), self.data_dir).await;
        self.target = self.flags.policy.in_cluster(&record, self.data_dir)?;
        let member = LocalCopy::of_present_cluster(self.data_dir).map(|it| it.member);
        if let Some(limit) = member.and_then(|it| deputy::interval_of(&record, &it)) {
            self.target.interval = Some(self.target.interval().min(limit));
        }
        let refusal = self.target.restrict(&record, self.data_dir);
        if let Some(refusal) = refusal.filter(|_| refusal != self.refusal) {
            tracing::warn!("{refusal}");
        }
        self.refusal = refusal;
        Ok(())
    }

    /// Raises a retention that was never recorded, as by releases up to 0.1.2, to the number of snapshots that earlier
    /// starts left in one storage. Every listing counts, since a disk may be mounted late.
    fn infer_retention(&mut self, stored: impl Iterator<Item = Name>, ledger: &Ledger) {
        if self.target.retention.is_none() {
            let inherited = stored.filter(|name| ledger.is_inherited(name));
            self.retention = self.retention.max(inherited.count());
        }
    }

    /// Uploads the newest snapshot unless the bucket has it, so also after that was emptied.
    async fn sync_bucket(&mut self, newest: Option<&Local>, ledger: &Ledger) -> anyhow::Result<()> {
        let Some(s3) = self.target.s3()? else {
            return Ok(());
        };
        let stored: Vec<Name> = s3.list().await?.into_iter().map(|it| it.0).collect();
        self.infer_retention(stored.iter().cloned(), ledger);
        if let Some(newest) = newest {
            let name = newest.manifest.name();
            schedule::upload(&s3, &newest.path, &name, &stored, ledger).await?;
            note_success("s3", name.created);
            schedule::prune(&s3, &name, &stored, ledger, self.retention).await?;
        }
        Ok(())
    }

    fn remaining(&self, newest: Option<&Local>) -> Duration {
        let newest = newest.map(|it| it.manifest.created);
        schedule::remaining(self.target.interval(), newest, &self.data_dir.join("store"))
    }

    /// Whether the cluster's keys have been replaced since the newest snapshot, whose restore would undo that.
    fn has_other_keys(&self, newest: Option<&Local>) -> anyhow::Result<bool> {
        let Some(keys) = newest.and_then(|it| it.manifest.standing.keys.as_ref()) else {
            return Ok(false);
        };
        let present = KeyDigests::of(&ClusterFiles::read(self.data_dir)?);
        Ok(*keys != present.summary() && !Rotation::is_unfinished(self.data_dir)?)
    }

    /// Whether the newest snapshot is from before the recipients were set or changed, and so must not be uploaded.
    fn has_other_recipients(&self, newest: Option<&Local>) -> anyhow::Result<bool> {
        let keys = &self.target.recipients;
        match newest {
            Some(newest) if !keys.is_empty() => Ok(directory::recipients(&newest.path)? != *keys),
            _ => Ok(false),
        }
    }

    /// Whether the present cannot be rebuilt from the newest snapshot, or only with too much of the archive.
    async fn archive_needs_snapshot(&mut self, newest: Option<&Local>) -> anyhow::Result<bool> {
        let (true, Some(newest)) = (archives(&self.target), newest) else {
            return Ok(archives(&self.target));
        };
        let (archive, index) = (Archive::of(self.data_dir), newest.manifest.store.raft_index);
        if archive.bytes_after(index)? > ARCHIVE_BYTES_PER_SNAPSHOT {
            return Ok(true);
        }
        let (archived, path, manifest) =
            (self.archived, newest.path.clone(), newest.manifest.clone());
        let scan = move || match archived < index {
            true => archive.continues_from_snapshot(&Local { path, manifest }),
            false => archive.continues_from(archived),
        };
        // A damaged file is a gap like any other.
        let last = tokio::task::spawn_blocking(scan).await?.ok().flatten();
        self.archived = last.unwrap_or(0);
        Ok(last.is_none())
    }

    fn prune(&self, newest: &Local, own: &[Local], ledger: &Ledger) -> anyhow::Result<()> {
        let names: Vec<Name> = own.iter().map(|it| it.manifest.name()).collect();
        let is_complete = ledger.are_last_among(self.retention, &names);
        let expired = newest.manifest.name().expired(names, self.retention);
        let is_expired = |it: &&Local| expired.contains(&it.manifest.name());
        let (expired, kept): (Vec<&Local>, Vec<&Local>) = own.iter().partition(is_expired);
        for Local { path, .. } in expired {
            fs::remove_file(path)
                .with_context(|| format!("failed to remove {}", path.display()))?;
        }
        // A missing snapshot may be on a disk that is not mounted yet, and needs its part of the archive.
        if !is_complete {
            tracing::warn!("failed to find all retained snapshots, so an archive is not pruned");
            return Ok(());
        }
        let oldest = kept
            .into_iter()
            .min_by_key(|it| it.manifest.store.raft_index);
        Archive::of(self.data_dir).prune(oldest.unwrap_or(newest), archives(&self.target))
    }
}

/// A store of an earlier release has no ledger, and adopts those of `candidates` that fit its history: taken after its
/// creation, and not beyond its `raft_index`.
fn open_ledger(data_dir: &Path, candidates: &[Local], raft_index: u64) -> anyhow::Result<Ledger> {
    let directory = data_dir.join(MEMBER_DIRECTORY);
    let born = directory.metadata().and_then(|it| it.created()).ok();
    let own = candidates.iter().map(|it| &it.manifest).filter(|it| {
        born.is_some_and(|born| born <= SystemTime::from(it.created))
            && it.store.raft_index <= raft_index
    });
    Ledger::open(&directory, own.map(|it| it.name()).collect())
}

fn archives(settings: &Target) -> bool {
    settings.point_in_time_restore == Some(true)
}

fn note_success(storage: &str, created: Timestamp) {
    let gauge = LAST_SUCCESS.with_label_values(&[storage]);
    gauge.set(created.as_duration().as_secs_f64());
}

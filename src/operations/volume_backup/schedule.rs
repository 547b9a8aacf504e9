//! A server's own work on volumes: it finishes a restore of the cluster, backs them up after each scheduled snapshot and
//! whenever one lacks a sound backup, and reads the repositories back. It runs beside the snapshots, which a long backup must not delay.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use anyhow::ensure;
use prometheus::IntCounterVec;
use reconcile::metrics::{self, NO_LABELS};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout};

use super::audit::{self, Extent};
use super::catalog::{Catalog, VOLUMES};
use super::coverage::Covered;
use super::policy::Policy;
use super::{exclusively, restore, save};
use crate::host::progress::Progress;
use crate::operations::admin::Admin;
use crate::operations::backup::Taken;
use crate::operations::backup::name::cluster_of;
use crate::operations::backup::target::{Refusal, Target};
use crate::operations::cluster_record;
use crate::operations::health::Condition;

/// It grows fast, since an attempt may pause pods.
const FIRST_BACKOFF: Duration = Duration::from_secs(15);
const MAX_BACKOFF: Duration = Duration::from_secs(60 * 60);
/// The least time between two rounds, in which a waiting command or server can take the backups' Lease. Without it,
/// rounds that last longer than the snapshot interval would keep even a restore out for good.
const HANDOVER_TIME: Duration = Duration::from_secs(10);
/// How often a server looks for a volume that needs a backup.
const POLL_INTERVAL: Duration = Duration::from_secs(15);
/// The time between two listings of the repositories, for each request that one takes.
const LISTING_INTERVAL: Duration = Duration::from_secs(60);
const FILES_PER_REQUEST: usize = 1000;
/// The longest time between two parts that are read back.
const READ_INTERVAL: Duration = Duration::from_secs(12 * 60 * 60);

static FAILURES: LazyLock<IntCounterVec> = LazyLock::new(|| {
    let help = "Scheduled backups of the volumes in which at least one failed.";
    metrics::counter("pintle_volume_backup_failures_total", help, NO_LABELS)
});

/// What a server remembers between rounds, to know when the next one is needed.
#[derive(Default)]
struct Upkeep {
    /// When the next part is to be read back; `None` before the first round.
    next_read: Option<Instant>,
    /// The PVs that lacked a backup before the last round, and still do. Only its backoff tries them again.
    tried: BTreeSet<String>,
    /// The files of the repositories after the last round.
    files: BTreeMap<String, u64>,
}

/// Runs for as long as it is polled, and publishes the result of the backups.
pub(crate) async fn run(
    data_dir: &Path,
    taken: watch::Receiver<Taken>,
    condition: watch::Sender<Condition>,
) -> Infallible {
    let admin = Admin {
        data_dir: data_dir.to_owned(),
    };
    // At the first start, a snapshot or a pending restore may come before the API server's credentials.
    while !crate::state::admin_kubeconfig::path(data_dir).exists() {
        sleep(Duration::from_secs(1)).await;
    }
    // A backup between two jobs of a restore would keep the pods of the remaining ones waiting.
    let turn = Mutex::new(());
    tokio::join!(
        restore::finish_pending(&admin, &turn),
        back_up(&admin, &turn, taken, condition),
        super::metrics::export(&admin)
    )
    .0
}

/// The repositories of a server's cluster, with its own settings.
fn catalog(data_dir: &Path) -> anyhow::Result<Catalog> {
    let policy = Policy::recorded(data_dir)?;
    let policy = policy.ok_or_else(|| anyhow::anyhow!("the backup of volumes is turned off"))?;
    Catalog::open(
        &policy,
        &Target::recorded(data_dir)?,
        data_dir,
        &cluster_of(data_dir)?.unwrap_or_default(),
    )
}

async fn back_up(
    admin: &Admin,
    turn: &Mutex<()>,
    mut taken: watch::Receiver<Taken>,
    condition: watch::Sender<Condition>,
) -> Infallible {
    let failures = FAILURES.with_label_values(NO_LABELS);
    // An alert sees no increase in the first sample of a series.
    audit::DAMAGES.with_label_values(NO_LABELS);
    let (mut backoff, mut upkeep) = (FIRST_BACKOFF, Upkeep::default());
    loop {
        let held = turn.lock().await;
        let current = taken.borrow_and_update().clone();
        let mut wait = Duration::MAX;
        match upkeep.round(admin, &current).await {
            Ok(()) => {
                condition.send_replace(Condition::Healthy);
                backoff = FIRST_BACKOFF;
            }
            Err(error) => {
                let error = format!("{error:#}");
                tracing::warn!(error, retry_in = ?backoff, "failed to back up the volumes");
                // After a start, the nodes and the API server may need a moment.
                if backoff > FIRST_BACKOFF {
                    failures.inc();
                    condition.send_replace(Condition::Failing(format!(
                        "the backup of volumes failed: {error}"
                    )));
                }
                wait = backoff;
                backoff = MAX_BACKOFF.min(backoff * 4);
            }
        }
        drop(held);
        sleep(HANDOVER_TIME).await;
        let wait = wait.saturating_sub(HANDOVER_TIME);
        tokio::select! {
            Ok(()) = taken.changed() => {}
            _ = timeout(wait, upkeep.need(admin)) => {}
        }
    }
}

impl Upkeep {
    async fn round(&mut self, admin: &Admin, taken: &Taken) -> anyhow::Result<()> {
        let data_dir = &admin.data_dir;
        if Policy::recorded(data_dir)?.is_none() {
            return Ok(());
        }
        let mut target = Target::recorded(data_dir)?;
        let interval = Some(target.interval()).filter(|it| !it.is_zero());
        let next_read = Instant::now() + interval.unwrap_or(READ_INTERVAL).min(READ_INTERVAL);
        let is_due = self.next_read.is_none_or(|it| it <= Instant::now());
        if is_due {
            self.next_read = Some(next_read);
        }
        self.files.clear();
        let record = cluster_record::read(admin.store()?).await?.record;
        // The repositories are the original's.
        if target.restrict(&record, data_dir) == Some(Refusal::Copy) {
            return Ok(());
        }
        let (api, catalog) = (admin.api().await?, catalog(data_dir)?);
        let mut audited = Ok(());
        // A backup examines each repository too, but reads none back.
        if is_due || taken.names.is_empty() {
            let extent = if is_due {
                Extent::NextPart
            } else {
                Extent::Nothing
            };
            audited = exclusively(&api, audit::run(&api, &catalog, &record, extent)).await;
        }
        let saved = match taken.names.last() {
            Some(snapshot) => {
                save::run(admin, &catalog, snapshot, Some(taken), &Progress::hidden()).await
            }
            None => Ok(Vec::new()),
        };
        let listed = catalog.all_files().await.map(|files| self.files = files);
        log(saved?, &catalog).and(audited).and(listed)
    }

    /// Completes when a round is needed before the next snapshot.
    async fn need(&mut self, admin: &Admin) {
        let requests = self.files.len().div_ceil(FILES_PER_REQUEST);
        let listing_interval =
            LISTING_INTERVAL * u32::try_from(requests.max(1)).unwrap_or(u32::MAX);
        let mut listed = Instant::now();
        loop {
            sleep(POLL_INTERVAL).await;
            if matches!(Policy::recorded(&admin.data_dir), Ok(None)) {
                continue;
            }
            if self.next_read.is_none_or(|it| it <= Instant::now()) || self.has_new_gap(admin).await
            {
                return;
            }
            if listed.elapsed() >= listing_interval {
                listed = Instant::now();
                if self.has_lost_files(admin).await {
                    return;
                }
            }
        }
    }

    async fn has_new_gap(&mut self, admin: &Admin) -> bool {
        // The export of the metrics reports a failure.
        let Ok(volumes) = super::metrics::read(admin).await else {
            return false;
        };
        // Another server's backup satisfies the verdict, and may be lost with the volume.
        let has_repository = |volume: &Covered| {
            let folder = format!("{VOLUMES}{}/", volume.record.persistent_volume);
            let next = self.files.range(folder.clone()..).next();
            next.is_some_and(|it| it.0.starts_with(&folder))
        };
        let is_lacking = |it: &Covered| {
            it.verdict.needs_backup() || (it.source.is_some() && !has_repository(it))
        };
        let lacking = volumes.into_iter().filter(is_lacking);
        let lacking = lacking.map(|it| it.record.persistent_volume).collect();
        let before = std::mem::replace(&mut self.tried, lacking);
        !self.tried.is_subset(&before)
    }

    /// Also true if the storage fails, so that a round reports that.
    async fn has_lost_files(&mut self, admin: &Admin) -> bool {
        let Ok(catalog) = catalog(&admin.data_dir) else {
            return !self.files.is_empty();
        };
        let Ok(files) = catalog.all_files().await else {
            return !self.files.is_empty();
        };
        let before = std::mem::replace(&mut self.files, files);
        before
            .iter()
            .any(|(name, size)| self.files.get(name) != Some(size))
    }
}

/// Logs the new backups, and fails if any is missing.
fn log(reports: Vec<save::Report>, catalog: &Catalog) -> anyhow::Result<()> {
    let mut failures = Vec::new();
    for report in reports {
        match report.outcome {
            Ok(Some(stored)) => tracing::info!(
                of = report.label,
                to = catalog.location(""),
                uploaded_bytes = stored.uploaded_bytes,
                paused_ms = stored.saved.paused_millis,
                "saved a backup"
            ),
            Ok(None) => {}
            Err(error) => failures.push(format!("{}: {error:#}", report.label)),
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("; "));
    Ok(())
}

//! Scheduled snapshots of a server, with retention, locally and in S3.
//!
//! Each round derives what to do from the files that exist, so that neither a restart nor a failed upload shifts the
//! schedule or takes an extra snapshot. Every server of a cluster keeps snapshots of its own.

use std::convert::Infallible;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use apiserver::storage::Route;
use jiff::Timestamp;

use super::directory::{self, Local};
use super::history::{ARCHIVE, Archive};
use super::name::{self, Kind, Name, store_id};
use super::progress::Progress;
use super::s3::S3;
use super::save::{self, Destination};
use super::target::Target;

/// The longest time between two rounds. Timers stand still while the machine is suspended, and the archive grows.
const CHECK_INTERVAL: Duration = Duration::from_secs(10 * 60);
const FIRST_BACKOFF: Duration = Duration::from_secs(1);
/// When the archive has grown by this much, a snapshot is taken early, so that retention bounds the archive's size.
const ARCHIVE_BYTES_PER_SNAPSHOT: u64 = 1 << 30;

/// The flags that configure a server's backups.
#[derive(clap::Args, Clone)]
pub(crate) struct ScheduleFlags {
    /// Time between scheduled snapshots; 0 turns them off
    #[arg(long, default_value = "12h", value_parser = gocompat::duration::parse_non_negative)]
    snapshot_interval: Duration,
    /// Number of this server's scheduled snapshots to keep, locally and in S3
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    snapshot_retention: u16,
    /// Archive every write, so that `pintle snapshot restore --to` can restore any time since the oldest scheduled
    /// snapshot; writes everything to disk twice
    #[arg(long)]
    point_in_time_restore: bool,
    #[command(flatten)]
    target: Target,
}

/// The state between rounds.
struct Schedule<'a> {
    flags: &'a ScheduleFlags,
    data_dir: &'a Path,
    store: Route,
    /// The Raft index up to which the archive is known to have no gap since the newest snapshot.
    archived: u64,
    /// The snapshot that S3 is up to date with.
    uploaded: Option<Name>,
}

impl ScheduleFlags {
    /// Checks the flags, and that S3 credentials can be read.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        let is_off = self.snapshot_interval.is_zero();
        ensure!(
            is_off || self.snapshot_interval >= Duration::from_secs(1),
            "--snapshot-interval must be 0 or at least 1s"
        );
        ensure!(
            !(is_off && self.point_in_time_restore),
            "--point-in-time-restore needs scheduled snapshots: omit --snapshot-interval 0"
        );
        self.target.s3().map(drop)
    }

    /// Records where snapshots are kept, for `pintle snapshot`.
    pub(crate) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        self.target.record(data_dir)
    }

    /// The store's `--archive-dir`, if it is to have one.
    pub(crate) fn archive_dir(&self, data_dir: &Path) -> Option<PathBuf> {
        self.point_in_time_restore.then(|| data_dir.join(ARCHIVE))
    }

    /// Takes snapshots for as long as it is polled. The store must be ready.
    pub(crate) async fn run(&self, data_dir: &Path, store: Route) -> Infallible {
        if self.snapshot_interval.is_zero() {
            return std::future::pending().await;
        }
        let mut schedule = Schedule {
            flags: self,
            data_dir,
            store,
            archived: 0,
            uploaded: None,
        };
        let mut backoff = FIRST_BACKOFF;
        loop {
            let wait = match schedule.round().await {
                Ok(wait) => {
                    backoff = FIRST_BACKOFF;
                    wait
                }
                Err(error) => {
                    let error = format!("{error:#}");
                    tracing::warn!(error, retry_in = ?backoff, "failed to back up the cluster");
                    let wait = backoff;
                    backoff = (wait * 2).min(CHECK_INTERVAL).min(self.snapshot_interval);
                    wait
                }
            };
            tokio::time::sleep(wait.min(CHECK_INTERVAL)).await;
        }
    }
}

impl Schedule<'_> {
    /// Does what is due, and returns the time until the next snapshot.
    async fn round(&mut self) -> anyhow::Result<Duration> {
        let dir = self.flags.target.dir(self.data_dir);
        let member = store_id(save::identify(self.store.clone()).await?.member_id);
        let cluster = name::cluster_of(self.data_dir)?.unwrap_or_default();
        let mut own = directory::list(&dir)?;
        own.retain(|it| {
            let name = Name::parse(&directory::file_name(&it.path));
            name.is_some_and(|name| name.is_scheduled_by(&cluster, &member))
        });
        // Snapshots from the future, after the clock was set back, must not delay the next one.
        let mut newest = own
            .iter()
            .rposition(|it| it.manifest.created <= Timestamp::now());
        let current = newest.map(|at| &own[at]);
        if self.remaining(current).is_zero() || self.archive_needs_snapshot(current).await? {
            let (store, to) = (self.store.clone(), Destination::Directory(dir));
            let hidden = Progress::hidden();
            let saved = save::save(self.data_dir, store, Kind::Scheduled, to, &hidden).await?;
            tracing::info!(path = %saved.path.display(), "saved a snapshot");
            newest = Some(own.len());
            own.push(saved);
        }
        let Some(newest) = newest.map(|at| &own[at]) else {
            return Ok(self.remaining(None));
        };
        self.prune(newest, &own)?;
        let name = newest.manifest.name();
        if self.uploaded.as_ref() != Some(&name)
            && let Some(s3) = self.flags.target.s3()?
        {
            upload(&s3, newest, self.flags.snapshot_retention.into()).await?;
            self.uploaded = Some(name);
        }
        Ok(self.remaining(Some(newest)))
    }

    /// The time until the next snapshot is due. Without any, the interval counts from the creation of the store.
    fn remaining(&self, newest: Option<&Local>) -> Duration {
        let created = || self.data_dir.join("store").metadata().ok()?.modified().ok();
        let since = newest
            .map(|it| SystemTime::from(it.manifest.created))
            .or_else(created);
        let age = since.and_then(|since| since.elapsed().ok());
        age.map_or(Duration::ZERO, |age| {
            self.flags.snapshot_interval.saturating_sub(age)
        })
    }

    /// Whether the present cannot be rebuilt from the newest snapshot, or only with too much of the archive.
    async fn archive_needs_snapshot(&mut self, newest: Option<&Local>) -> anyhow::Result<bool> {
        let (true, Some(newest)) = (self.flags.point_in_time_restore, newest) else {
            return Ok(self.flags.point_in_time_restore);
        };
        let (archive, index) = (Archive::of(self.data_dir), newest.manifest.store.raft_index);
        if archive.bytes_after(index)? > ARCHIVE_BYTES_PER_SNAPSHOT {
            return Ok(true);
        }
        let from = self.archived.max(index);
        // A damaged file is a gap like any other.
        let last = tokio::task::spawn_blocking(move || archive.continues_from(from).ok()?).await?;
        self.archived = last.unwrap_or(0);
        Ok(last.is_none())
    }

    fn prune(&self, newest: &Local, own: &[Local]) -> anyhow::Result<()> {
        let names = own.iter().map(|it| it.manifest.name()).collect();
        let expired = newest
            .manifest
            .name()
            .expired(names, self.flags.snapshot_retention.into());
        let is_expired = |it: &&Local| expired.contains(&it.manifest.name());
        let (expired, kept): (Vec<&Local>, Vec<&Local>) = own.iter().partition(is_expired);
        for Local { path, .. } in expired {
            fs::remove_file(path)
                .with_context(|| format!("failed to remove {}", path.display()))?;
        }
        let oldest = kept
            .into_iter()
            .min_by_key(|it| it.manifest.store.raft_index);
        Archive::of(self.data_dir).prune(oldest.unwrap_or(newest), self.flags.point_in_time_restore)
    }
}

/// Uploads a scheduled snapshot unless the bucket has it, and only then applies the retention there.
async fn upload(s3: &S3, snapshot: &Local, keep: usize) -> anyhow::Result<()> {
    let name = snapshot.manifest.name();
    let names: Vec<Name> = s3.list().await?.into_iter().map(|it| it.0).collect();
    if !names.contains(&name) {
        let (text, hidden) = (name.to_string(), Progress::hidden());
        s3.upload(&snapshot.path, &text, &hidden).await?;
    }
    for expired in name.expired(names, keep) {
        s3.delete(&expired.to_string()).await?;
    }
    Ok(())
}

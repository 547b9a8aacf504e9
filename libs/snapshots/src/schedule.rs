//! When a scheduled snapshot is due, and how it reaches the bucket.
//!
//! Each round derives what to do from the files that exist, so that neither a restart nor a failed upload shifts the
//! schedule or takes an extra snapshot.

use std::path::Path;
use std::time::{Duration, SystemTime};

use faults::Backoff;
use indicatif::ProgressBar;
use jiff::{SignedDuration, Timestamp};

use crate::ledger::Ledger;
use crate::name::{Kind, Name};
use crate::s3::S3;

/// The longest time between two rounds. Timers stand still while the machine is suspended.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// How many snapshots are kept unless a flag says otherwise.
pub const DEFAULT_RETENTION: usize = 5;
/// A new or restored store has this long to settle before its first snapshot.
const FIRST_SNAPSHOT_AFTER: Duration = Duration::from_secs(2 * 60);
const FIRST_BACKOFF: Duration = Duration::from_secs(1);
/// An unfinished upload of a manual snapshot of this age belongs to a command that was killed.
const ABANDONED_AFTER: SignedDuration = SignedDuration::from_hours(24);

/// The delays after failed rounds.
pub fn backoff(interval: Duration) -> Backoff {
    Backoff::new(FIRST_BACKOFF, CHECK_INTERVAL.min(interval))
}

/// The time until the next snapshot is due. The first one is due soon after the directory `store` was made. One from the
/// future, after the clock was set back, counts as overdue.
pub fn remaining(interval: Duration, newest: Option<Timestamp>, store: &Path) -> Duration {
    let created = || store.metadata().ok()?.modified().ok();
    let since = newest.map(SystemTime::from).or_else(created);
    let age = since.and_then(|since| since.elapsed().ok());
    let interval = match newest {
        Some(_) => interval,
        None => interval.min(FIRST_SNAPSHOT_AFTER),
    };
    age.map_or(Duration::ZERO, |age| interval.saturating_sub(age))
}

/// Uploads a scheduled snapshot, unless it is among the `stored` ones.
pub async fn upload(
    s3: &S3,
    path: &Path,
    name: &Name,
    stored: &[Name],
    ledger: &Ledger,
) -> anyhow::Result<()> {
    let is_abandoned = |other: &Name| match other.kind {
        Kind::Scheduled => ledger.contains(other),
        Kind::Manual => {
            (&other.cluster, &other.member) == (&name.cluster, &name.member)
                && Timestamp::now().duration_since(other.created) > ABANDONED_AFTER
        }
    };
    // The credentials may not allow this.
    if let Err(error) = s3.abort_uploads(is_abandoned).await {
        tracing::info!(
            error = format!("{error:#}"),
            "failed to clean up unfinished uploads"
        );
    }
    if stored.contains(name) {
        return Ok(());
    }
    let (text, hidden) = (name.to_string(), ProgressBar::hidden());
    s3.upload(path, &text, &hidden).await
}

/// Applies the retention to the bucket, which must have the `newest` snapshot by now.
pub async fn prune(
    s3: &S3,
    newest: &Name,
    stored: &[Name],
    ledger: &Ledger,
    keep: usize,
) -> anyhow::Result<()> {
    for expired in newest.expired(ledger.order(stored), keep) {
        s3.delete(&expired.to_string()).await?;
    }
    Ok(())
}

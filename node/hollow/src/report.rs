//! How far the nodes have come in the node feed, and the file of `--feed-report`.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use feed::{Mode, Progress};
use jiff::Timestamp;
use osutil::fs::Durability;
use parking_lot::Mutex;
use reconcile::process::Failure;
use serde::Serialize;
use tokio::time::{Instant, sleep};

const SAMPLE_INTERVAL: Duration = Duration::from_millis(25);
const WRITE_INTERVAL: Duration = Duration::from_secs(2);
/// Older entries of `reached` are dropped.
const MAX_REACHED: usize = 10_000;

pub(crate) struct Report(Mutex<Content>);

#[derive(Default, Serialize)]
struct Content {
    unix_ms: i64,
    nodes: usize,
    following: usize,
    verified_batches: u64,
    mismatches: u64,
    snapshots: u64,
    reached: VecDeque<Reached>,
    /// Of each node; `None` while it does not follow the feed.
    #[serde(skip)]
    progress: Vec<Option<Progress>>,
}

/// By this time, 99 % of the nodes had all changes of EndpointSlices up to this revision.
#[derive(Serialize)]
struct Reached {
    revision: u64,
    unix_ms: i64,
}

impl Report {
    pub(crate) fn new(nodes: u32) -> Self {
        Self(Mutex::new(Content {
            nodes: nodes as usize,
            progress: vec![None; nodes as usize],
            ..Content::default()
        }))
    }

    pub(crate) fn record(&self, node: u32, mode: Mode, progress: Progress) {
        let mut content = self.0.lock();
        let before = content.progress[node as usize].replace(progress);
        content.mismatches += progress.mismatches - before.map_or(0, |it| it.mismatches);
        content.snapshots += u64::from(progress.is_snapshot);
        content.verified_batches += u64::from(matches!(mode, Mode::Verify));
    }

    /// Records that a node has lost the feed.
    pub(crate) fn leave(&self, node: u32) {
        self.0.lock().progress[node as usize] = None;
    }

    /// Keeps the file up to date, until it cannot be written.
    pub(crate) async fn publish(&self, path: &Path) -> Result<Infallible, Failure> {
        let mut write_at = Instant::now();
        loop {
            self.0.lock().sample(Timestamp::now().as_millisecond());
            if Instant::now() >= write_at {
                write_at = Instant::now() + WRITE_INTERVAL;
                let json = serde_json::to_vec(&*self.0.lock())?;
                // An fsync would delay those of the store that is being measured.
                osutil::fs::replace(path, &json, 0o644, Durability::Cached)
                    .map_err(|error| format!("failed to write {}: {error}", path.display()))?;
            }
            sleep(SAMPLE_INTERVAL).await;
        }
    }
}

impl Content {
    fn sample(&mut self, unix_ms: i64) {
        self.unix_ms = unix_ms;
        self.following = self.progress.iter().flatten().count();
        if self.following == 0 {
            return;
        }
        let mut revisions: Vec<_> = self
            .progress
            .iter()
            .map(|node| node.map(|it| it.slice_revision))
            .collect();
        let (_, slowest, _) = revisions.select_nth_unstable(self.nodes / 100);
        if let Some(revision) = *slowest
            && self.reached.back().is_none_or(|it| it.revision != revision)
        {
            if self.reached.len() == MAX_REACHED {
                self.reached.pop_front();
            }
            self.reached.push_back(Reached { revision, unix_ms });
        }
    }
}

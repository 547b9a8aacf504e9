//! How much of a container's log a client has just read.
//!
//! `kubectl run` prints the log and then attaches. The runtime continues where the log has ended, so that no line is
//! lost in between, and none appears twice.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use proto::cri::OutputPosition;
use tokio::time::Instant;

/// An attach that comes later has nothing to do with the read.
const LIFETIME: Duration = Duration::from_secs(10);
const READS_MAX: usize = 256;

/// The latest reads of whole logs, by container ID.
#[derive(Default)]
pub(super) struct Seen(Mutex<VecDeque<(String, Instant, OutputPosition)>>);

impl Seen {
    pub(super) fn record(&self, container: String, position: OutputPosition) {
        let mut reads = self.0.lock();
        reads.truncate(READS_MAX - 1);
        reads.push_front((container, Instant::now(), position));
    }

    pub(super) fn just_now(&self, container: &str) -> Option<OutputPosition> {
        let reads = self.0.lock();
        let (_, time, position) = reads.iter().find(|(id, ..)| id == container)?;
        (time.elapsed() < LIFETIME).then_some(*position)
    }
}

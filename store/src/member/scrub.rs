//! The scrub: reads all stored data now and then, so that damage is found while a peer still has a sound copy.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use faults::Backoff;
use tokio::time::sleep;

use crate::damage::{self, FoundBy};
use crate::mvcc::Revision;
use crate::rpc::Member;
use crate::wal;

/// The time between two scrubs, unless `--corrupt-check-time` is shorter, and before the first.
const INTERVAL: Duration = Duration::from_secs(6 * 3600);
const FIRST_DELAY: Duration = Duration::from_secs(600);
/// A scrub reads this much, and then pauses: 8 MiB a second.
const SLICE_BYTES: usize = 1 << 20;
const PAUSE: Duration = Duration::from_millis(125);
/// What a chunk counts as at least, since looking it up costs more than reading a small one.
const CHUNK_BYTES_MIN: usize = 8 << 10;
/// How often failed reads are looked for, and known damage is verified again.
const POLL: Duration = Duration::from_secs(1);
/// The time between the checkpoints that are to replace a damaged WAL segment grows up to this.
const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// Scrubs until it is aborted. After a failed read it does so at once and without pauses.
pub(super) async fn run(member: Arc<Member>, log: wal::Reader, corrupt_check_time: Duration) {
    let interval = if corrupt_check_time.is_zero() {
        INTERVAL
    } else {
        corrupt_check_time.min(INTERVAL)
    };
    // Damage that lasts holds up its own part only.
    tokio::join!(
        repeat(Part::Checkpoint, member.clone(), log.clone(), interval),
        repeat(Part::Wal, member, log, interval)
    );
}

async fn repeat(part: Part, member: Arc<Member>, log: wal::Reader, interval: Duration) {
    let mut scrub = Scrub {
        member,
        log,
        suspicions: damage::suspicions(),
        is_urgent: false,
    };
    let mut due = Instant::now() + interval.min(FIRST_DELAY);
    loop {
        sleep(POLL).await;
        let suspicions = damage::suspicions();
        let has_failed = std::mem::replace(&mut scrub.suspicions, suspicions) != suspicions;
        // Reads of known damage fail again and again.
        scrub.is_urgent = has_failed && scrub.member.raft.link().damage.cause().is_none();
        if !scrub.is_urgent && Instant::now() < due {
            continue;
        }
        match part {
            Part::Wal => scrub.wal().await,
            Part::Checkpoint => {
                scrub.checkpoint().await;
                scrub.member.metrics.repair.scrubs.inc();
            }
        }
        due = Instant::now() + interval;
    }
}

enum Part {
    Checkpoint,
    Wal,
}

struct Scrub {
    member: Arc<Member>,
    log: wal::Reader,
    /// The failed reads before this pass.
    suspicions: u64,
    is_urgent: bool,
}

/// Where a slice of the checkpoint has ended.
enum SliceEnd {
    Pause(Revision),
    /// The chunk after this position cannot be read.
    Failed(Revision),
    Done,
}

impl Scrub {
    /// Verifies all chunks. It stays at a damaged one until that has been replaced or compacted.
    async fn checkpoint(&self) {
        let mut position = Revision::default();
        loop {
            let member = self.member.clone();
            match tokio::task::spawn_blocking(move || verify_slice(&member, position)).await {
                Ok(SliceEnd::Pause(reached)) => {
                    position = reached;
                    self.pause().await;
                }
                Ok(SliceEnd::Failed(reached)) => {
                    position = reached;
                    sleep(POLL).await;
                }
                Ok(SliceEnd::Done) => {
                    return self.member.raft.link().damage.withdraw(FoundBy::Scrub);
                }
                // The runtime is shutting down.
                Err(_) => return,
            }
        }
    }

    async fn wal(&self) {
        for (segment, end) in self.log.segments() {
            for start in (0..end).step_by(SLICE_BYTES) {
                let log = self.log.clone();
                let bytes = start..end.min(start + SLICE_BYTES as u64);
                if let Ok(Err(error)) =
                    tokio::task::spawn_blocking(move || log.verify(segment, bytes)).await
                {
                    self.replace_segment(segment, &error).await;
                    break;
                }
                self.pause().await;
            }
        }
    }

    /// Takes checkpoints until the WAL no longer has a damaged segment. Term and vote move on from memory. A checkpoint
    /// that needs a damaged value fails, and so starts a repair from a peer.
    async fn replace_segment(&self, segment: u64, error: &wal::Error) {
        // The error's own text advises what only a stopped member needs.
        let error = match error {
            wal::Error::Corrupt { file, offset, .. } => format!(
                "WAL segment {} is damaged at offset {offset}",
                file.display()
            ),
            other => other.to_string(),
        };
        tracing::error!(error, "found damaged data");
        let raft = &self.member.raft;
        raft.link()
            .disk_space
            .first_sound_segment
            .fetch_max(segment + 1, Ordering::Relaxed);
        let mut backoff = Backoff::new(PAUSE, BACKOFF_MAX);
        while self
            .log
            .segments()
            .iter()
            .any(|(number, _)| *number == segment)
        {
            // The apply loop reports a failure.
            let _ = raft.defragment().await;
            sleep(backoff.next_delay()).await;
        }
        self.member.metrics.repair.repairs.inc();
        tracing::warn!(
            segment,
            "repaired damaged data by replacing a WAL segment with a checkpoint"
        );
    }

    async fn pause(&self) {
        if !self.is_urgent && damage::suspicions() == self.suspicions {
            sleep(PAUSE).await;
        }
    }
}

fn verify_slice(member: &Member, mut position: Revision) -> SliceEnd {
    let mut bytes = 0;
    while bytes < SLICE_BYTES {
        let Some(chunk) = member.state.read().store.chunk_after(position) else {
            return SliceEnd::Done;
        };
        let Ok(size) = chunk.verify() else {
            // Under the lock, no checkpoint reuses the slot and no snapshot replaces the state.
            let state = member.state.read();
            let again = state
                .store
                .chunk_after(position)
                .map(|chunk| chunk.verify());
            if let Some(Err(error)) = again
                && error.is_corruption()
            {
                member
                    .raft
                    .link()
                    .damage
                    .report(FoundBy::Scrub, error.to_string());
            }
            return SliceEnd::Failed(position);
        };
        bytes += size.max(CHUNK_BYTES_MIN);
        position = chunk.last();
    }
    SliceEnd::Pause(position)
}

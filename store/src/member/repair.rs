//! Self-repair: opens a member whose checkpoint is damaged, and decides when to fetch a healthy peer's state
//! (docs/adr/0033).

use std::sync::Arc;
use std::time::Duration;

use faults::FailureLog;
use proto::etcdserverpb as pb;

use super::checkpoints::DAMAGED;
use super::open::Recovery;
use super::replay::LOADED_BYTES_MAX;
use super::{Error, Opened, QueryPeer};
use crate::apply::Meta;
use crate::backend::MemoryBackend;
use crate::command::{Alarm, Command};
use crate::config::Config;
use crate::damage::{FoundBy, SALVAGE};
use crate::disk::{Disk, Real};
use crate::metrics::Metrics;
use crate::peer::Peers;
use crate::raft::Link;
use crate::rpc::Member;
use crate::snapshot_transfer::{DiskStaging, Staging as _};

/// The free space that receiving a snapshot takes beyond its data.
const MARGIN_BYTES: u64 = 32 << 20;
/// How many rounds a halted member that knows no peer waits for a leader, since its membership may be a guess.
const ROUNDS_ALONE_MAX: usize = 5;
/// How often a starting member looks whether it has been repaired.
const POLL: Duration = Duration::from_millis(50);

/// Why a member with damaged data does not start, or stops.
#[derive(Debug, thiserror::Error)]
pub(super) enum RepairError {
    #[error(transparent)]
    Open(#[from] Error),
    #[error(
        "{0}; found no other member to repair it from. If there is one, start it first; otherwise {SALVAGE}"
    )]
    Alone(String),
}

/// Why a repair has to wait.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("no healthy peer leads the cluster; if there is none to bring back, {SALVAGE}")]
    NoSource,
    #[error(
        "a second copy of the data needs {0} more bytes on its disk; free them, or remove the member and add it again"
    )]
    NoRoom(u64),
}

/// As [`super::open()`]. A damaged checkpoint is rebuilt from the WAL if that is complete. Otherwise the member gets an
/// empty state that never serves, and `link` has the damage.
pub(super) fn open(
    config: &Config,
    query_peer: QueryPeer<'_>,
    link: &Link,
    metrics: &Metrics,
) -> Result<Opened, RepairError> {
    let mut recovery =
        Recovery::begin(config, Arc::new(Real::new()), query_peer, LOADED_BYTES_MAX)?;
    let error = match recovery.load() {
        Err(error) if error.is_checkpoint_damage() => error,
        loaded => return Ok(recovery.finish(loaded?, config)?),
    };
    if recovery.tail.is_complete() {
        tracing::error!(%error, "found damaged data");
        recovery.checkpoints.set_aside()?;
        let state = recovery.load()?;
        metrics.repair.repairs.inc();
        tracing::warn!("repaired damaged data by replaying the whole WAL");
        return Ok(recovery.finish(state, config)?);
    }
    let mark = recovery.summary.snapshot.clone();
    let Some(mark) = mark.filter(|_| !config.force_new_cluster) else {
        return Err(RepairError::Alone(error.to_string()));
    };
    let empty = recovery
        .checkpoints
        .store(&config.data_dir, Arc::new(MemoryBackend::new()))?;
    let state = Meta::of_mark(&mark, &recovery.identity)
        .restore(empty)
        .map_err(Error::from)?;
    let opened = recovery.finish(state, config)?;
    link.damage.report(FoundBy::Apply, error.to_string());
    Ok(opened)
}

/// Waits until the member has a state from which it can serve.
pub(super) async fn await_state(link: &Link) {
    while link.damage.is_halted() {
        tokio::time::sleep(POLL).await;
    }
}

/// Starts and suspends repairs. Returns only if the state machine of a sole voter has halted.
pub(super) async fn run(member: Arc<Member>, peers: Arc<Peers>) -> RepairError {
    let link = member.raft.link();
    let interval = member.limits.election_timeout.min(Duration::from_secs(1));
    let failures = FailureLog::default();
    let mut rounds_alone = 0;
    loop {
        tokio::time::sleep(interval).await;
        if link.is_full() {
            discard_damaged(&member).await;
        }
        let Some(cause) = link.damage.cause() else {
            continue;
        };
        let is_alone = link.damage.is_beyond_repair() && link.leader() == 0;
        rounds_alone = if is_alone { rounds_alone + 1 } else { 0 };
        if rounds_alone == ROUNDS_ALONE_MAX {
            return RepairError::Alone(cause);
        }
        if let Err(obstacle) = check_source_and_room(&member, &peers).await {
            link.damage.set_wants_snapshot(false);
            failures.warn("repair damaged data", member.directory.display(), obstacle);
            continue;
        }
        // A snapshot's directory is named after its index, which in an idle cluster may be the damaged one's.
        let nothing = Command::Alarm(Alarm {
            request: pb::AlarmRequest::default(),
            automatic: false,
        });
        let _ = tokio::time::timeout(interval, member.proposer.propose(&nothing)).await;
        link.damage.set_wants_snapshot(true);
    }
}

async fn check_source_and_room(member: &Member, peers: &Peers) -> Result<(), Obstacle> {
    let link = member.raft.link();
    if !peers.is_healthy(link.leader()) {
        return Err(Obstacle::NoSource);
    }
    // A transfer in progress has taken some of its space already.
    if link.damage.wants_snapshot() {
        return Ok(());
    }
    discard_damaged(member).await;
    // The state of a halted member may be empty, so the files are measured. An interrupted transfer keeps its space.
    let (checkpoint, received) = DiskStaging::new(&member.directory).allocated_bytes();
    let needed = (checkpoint + MARGIN_BYTES).saturating_sub(received);
    match Real::buffered().free_bytes(&member.directory) {
        Ok(free) if free < needed => Err(Obstacle::NoRoom(needed - free)),
        _ => Ok(()),
    }
}

/// Deletes the checkpoint that an earlier repair has set aside.
async fn discard_damaged(member: &Member) {
    let staging = DiskStaging::new(&member.directory);
    let path = member.directory.join(DAMAGED);
    // It fails only if the runtime is shutting down.
    let _ = tokio::task::spawn_blocking(move || staging.discard(&path)).await;
}

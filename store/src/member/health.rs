//! Disk health monitor. It reports this member's disk to its peers and, when the disk is full, stalled or damaged
//! and they can serve without it, hands over leadership and has the clients sent away.
//!
//! A member without such a quorum beside it keeps its clients and serves what it still can.

use std::sync::Arc;
use std::time::Duration;

use proto::peer::DiskState;
use tokio::sync::watch;

use super::run::transfer_leadership;
use crate::peer::Peers;
use crate::read;
use crate::rpc::Member;

const INTERVAL: Duration = Duration::from_millis(100);
/// Election timeouts for which the disk stalls before clients are sent away. Peers learn of it after one, so members
/// that share a stalled disk keep their clients.
const STALL_TIMEOUTS: u32 = 3;

/// Why a member sends its clients away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unfit {
    #[error("no space left for the WAL; free space on its disk")]
    DiskFull,
    #[error("the WAL disk is stalled; check the disk")]
    DiskStalled,
    #[error("its data is damaged and is being repaired")]
    Damaged,
}

/// Monitors until it is aborted, and publishes whether clients are to be sent away.
pub(super) async fn run(
    member: Arc<Member>,
    peers: Arc<Peers>,
    unfit: watch::Sender<Option<Unfit>>,
) {
    let (link, election_timeout) = (member.raft.link(), member.limits.election_timeout);
    let mut logged = DiskState::Ok;
    loop {
        let stalled = link.disk_stalled_for();
        let disk = match (link.is_full(), stalled >= election_timeout) {
            (true, _) => DiskState::Full,
            (false, true) => DiskState::Stalled,
            (false, false) => DiskState::Ok,
        };
        if std::mem::replace(&mut logged, disk) != disk {
            log_disk(disk, stalled);
        }
        let is_damaged = link.damage.cause().is_some();
        // Peers of every release do not count on a member that reports a stall.
        peers.set_disk(if is_damaged && disk == DiskState::Ok {
            DiskState::Stalled
        } else {
            disk
        });
        link.disk_space
            .are_peers_full
            .set(are_peers_full(&member, &peers));
        let has_quorum = has_healthy_quorum(&member, &peers);
        link.set_healthy_quorum(has_quorum);
        let was_unfit = *unfit.borrow();
        let is_unfit = match disk {
            _ if link.damage.is_halted() || link.damage.wants_snapshot() => Some(Unfit::Damaged),
            _ if !has_quorum => None,
            _ if is_damaged => Some(Unfit::Damaged),
            DiskState::Full => Some(Unfit::DiskFull),
            DiskState::Stalled if stalled >= election_timeout * STALL_TIMEOUTS => {
                Some(Unfit::DiskStalled)
            }
            // Clients return once the member has caught up.
            _ if was_unfit.is_some() => {
                let read = read::linearizable(&member.raft, election_timeout).await;
                was_unfit.filter(|_| read.is_err())
            }
            _ => None,
        };
        unfit.send_if_modified(|known| std::mem::replace(known, is_unfit) != is_unfit);
        // One healthy peer is enough for a repair, but it has to lead.
        let has_source = is_damaged && voters(&member).into_iter().any(|id| peers.is_healthy(id));
        if is_unfit.is_some() || has_source {
            transfer_leadership(&member, election_timeout, |id| peers.is_healthy(id)).await;
        }
        // A single member has no peers to notify, and should not wake up for nothing.
        let is_alone = member.members.borrow().iter().len() == 1;
        tokio::time::sleep(if is_alone { election_timeout } else { INTERVAL }).await;
    }
}

fn voters(member: &Member) -> Vec<u64> {
    member
        .members
        .borrow()
        .voters()
        .map(|voter| voter.id)
        .collect()
}

/// Whether so many peers have full disks that the other voters are no quorum.
fn are_peers_full(member: &Member, peers: &Peers) -> bool {
    let voters = voters(member);
    let full = voters.iter().filter(|id| peers.is_full(**id)).count();
    full > 0 && voters.len() - full <= voters.len() / 2
}

fn has_healthy_quorum(member: &Member, peers: &Peers) -> bool {
    let voters = voters(member);
    let healthy = voters.iter().filter(|id| peers.is_healthy(**id));
    healthy.count() > voters.len() / 2
}

fn log_disk(disk: DiskState, stalled: Duration) {
    match disk {
        DiskState::Full => {
            tracing::warn!("failed to reserve a WAL segment: no space left on device")
        }
        DiskState::Stalled => {
            tracing::warn!("stalled-for" = ?stalled, "failed to sync the WAL: the disk is stalled");
        }
        DiskState::Ok => tracing::info!("WAL disk has recovered"),
    }
}

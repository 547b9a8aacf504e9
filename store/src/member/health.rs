//! Disk health monitor. It reports this member's disk to its peers and, when the disk is full or stalled and they can
//! serve without it, hands over leadership and has the clients sent away.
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
}

/// Monitors until it is aborted, and publishes whether clients are to be sent away.
pub(super) async fn run(
    member: Arc<Member>,
    peers: Arc<Peers>,
    unfit: watch::Sender<Option<Unfit>>,
) {
    let (link, election_timeout) = (member.raft.link(), member.limits.election_timeout);
    loop {
        let stalled = link.disk_stalled_for();
        let disk = match (link.is_full(), stalled >= election_timeout) {
            (true, _) => DiskState::Full,
            (false, true) => DiskState::Stalled,
            (false, false) => DiskState::Ok,
        };
        if peers.set_disk(disk) {
            log_disk(disk, stalled);
        }
        let has_quorum = has_healthy_quorum(&member, &peers);
        link.set_healthy_quorum(has_quorum);
        let was_unfit = *unfit.borrow();
        let is_unfit = match disk {
            _ if !has_quorum => None,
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
        if is_unfit.is_some() {
            transfer_leadership(&member, election_timeout, |id| peers.is_healthy(id)).await;
        }
        // A single member has no peers to notify, and should not wake up for nothing.
        let is_alone = member.members.borrow().iter().len() == 1;
        tokio::time::sleep(if is_alone { election_timeout } else { INTERVAL }).await;
    }
}

fn has_healthy_quorum(member: &Member, peers: &Peers) -> bool {
    let voters: Vec<u64> = member.members.borrow().voters().map(|v| v.id).collect();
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

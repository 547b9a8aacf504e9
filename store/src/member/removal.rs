//! Decides whether to believe a peer which reports that this member was removed.
//!
//! A member that was made a cluster of its own with `--force-new-cluster` has removed all others, and says so once it
//! reaches them. A majority that still has a leader must not stop for that.

use std::collections::BTreeSet;

use tokio::sync::watch;

use crate::rpc::Member;

/// For how many election timeouts a leader must be present, or absent, to settle a report.
const CHECKS: u32 = 10;

/// The IDs of the peers whose reports are not settled.
pub(super) type Reports = watch::Sender<BTreeSet<u64>>;

/// Completes when the reports leave no quorum for this member, or when it stays without a leader after one.
pub(super) async fn confirmed(member: &Member, reports: &Reports) {
    let mut changes = reports.subscribe();
    loop {
        drop(changes.wait_for(|peers| !peers.is_empty()).await);
        let is_outvoted = |peers: &BTreeSet<u64>| {
            let voters = Vec::from_iter(member.members.borrow().voters().map(|it| it.id));
            leaves_no_quorum(&voters, peers)
        };
        let has_leader = tokio::select! {
            () = async { drop(changes.wait_for(is_outvoted).await) } => return,
            has_leader = settled_leadership(member) => has_leader,
        };
        if !has_leader {
            return;
        }
        for peer in reports.send_replace(BTreeSet::new()) {
            tracing::warn!(
                "remote-peer-id" = %format_args!("{peer:x}"),
                "a peer has removed this member, but a majority has not; the peer is a cluster of its own"
            );
        }
    }
}

/// Whether the member knows a leader, once that has been the same for [`CHECKS`] checks.
async fn settled_leadership(member: &Member) -> bool {
    let mut last = false;
    let mut count = 0;
    while count < CHECKS {
        tokio::time::sleep(member.limits.election_timeout).await;
        let has_leader = member.raft.link().leader() != 0;
        count = if has_leader == last { count + 1 } else { 1 };
        last = has_leader;
    }
    last
}

fn leaves_no_quorum(voters: &[u64], reporting: &BTreeSet<u64>) -> bool {
    let others = voters.iter().filter(|id| !reporting.contains(id));
    others.count() <= voters.len() / 2
}

#[test]
fn only_reports_that_leave_no_majority_count_at_once() {
    assert!(!leaves_no_quorum(&[1, 2, 3], &[3].into()));
    assert!(!leaves_no_quorum(&[1, 2, 3], &[3, 4].into()));
    assert!(leaves_no_quorum(&[1, 2, 3], &[2, 3].into()));
    assert!(leaves_no_quorum(&[1, 2], &[2].into()));
    assert!(!leaves_no_quorum(&[1, 2, 3, 4, 5], &[4, 5].into()));
}

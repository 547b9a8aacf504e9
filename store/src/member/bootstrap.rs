//! Member bootstrap: start a new cluster, join an existing one, or force a single-member cluster
//! (`--force-new-cluster`).

use std::ops::ControlFlow;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use proto::etcdserverpb as pb;
use tokio::runtime::Handle;

use super::Error;
use crate::apply::{Identity, Meta};
use crate::cluster::{self, Conf, Initial, JoinError, Member, MemberChange, Members, Remote};
use crate::command::{Command, Membership};
use crate::config::{ClusterState, Config, Url};
use crate::raft::{self, Kind};
use crate::{peer, wal};

/// The per-peer timeout for checking that a member of a new cluster is not already bootstrapped.
const NEW_TIMEOUT: Duration = Duration::from_secs(1);
/// The per-peer timeout for joining an existing cluster. Both values are etcd's.
pub(super) const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
const JOIN_RETRIES: usize = 5;
const JOIN_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The request ID of a command without a waiter.
const NO_REQUEST_ID: u64 = 0;

/// Queries the peers at these URLs for their cluster, with a timeout. Each response is passed to the callback as it
/// arrives, until one is accepted. May block.
pub(crate) type QueryPeer<'a> =
    &'a dyn Fn(&[String], Duration, &mut dyn FnMut(Remote) -> ControlFlow<()>);

/// Determines the identity of a member without data.
///
/// # Errors
/// The flags are inconsistent, or contradict the peers' responses.
pub(super) fn identity(config: &Config, query_peer: QueryPeer<'_>) -> Result<Identity, Error> {
    let initial = Initial::of(config)?;
    match config.initial_cluster_state {
        ClusterState::New => {
            let mut outcome = Ok(());
            query_peer(&initial.others(), NEW_TIMEOUT, &mut |remote| {
                outcome = cluster::check_new(&initial, &remote);
                ControlFlow::Break(())
            });
            outcome?;
            Ok(Identity {
                cluster_id: initial.cluster_id,
                member_id: initial.member_id,
                members: initial.members.iter().map(pb::Member::from).collect(),
            })
        }
        ClusterState::Existing => {
            let mut outcome = Err(JoinError::NoAnswer);
            query_peer(&initial.others(), JOIN_TIMEOUT, &mut |remote| {
                outcome = cluster::join(&initial, &remote, config.max_learners);
                // A lagging peer may not know the new member yet, so try the others.
                match outcome.is_ok() {
                    true => ControlFlow::Break(()),
                    false => ControlFlow::Continue(()),
                }
            });
            let joined = outcome?;
            confirm_unstarted(joined.member_id, &initial, query_peer)?;
            Ok(Identity {
                cluster_id: joined.cluster_id,
                member_id: joined.member_id,
                members: joined.founders.iter().map(pb::Member::from).collect(),
            })
        }
    }
}

/// Asks all peers whether the member has run as a voter before, which one that lags may not know.
fn confirm_unstarted(
    id: u64,
    initial: &Initial,
    query_peer: QueryPeer<'_>,
) -> Result<(), JoinError> {
    let mut outcome = Ok(());
    query_peer(&initial.others(), NEW_TIMEOUT, &mut |remote| {
        outcome = cluster::check_unstarted(id, &remote);
        if outcome.is_ok() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    });
    outcome
}

/// Repeats a query a few times until a response is accepted, as long as it `may_retry`.
pub(super) fn until_response(
    mut query: impl FnMut(&mut dyn FnMut(Remote) -> ControlFlow<()>),
    may_retry: impl Fn() -> bool,
    responded: &mut dyn FnMut(Remote) -> ControlFlow<()>,
) {
    for retries in 0.. {
        let mut is_accepted = false;
        query(&mut |remote| {
            let flow = responded(remote);
            is_accepted = flow.is_break();
            flow
        });
        if is_accepted || retries == JOIN_RETRIES || !may_retry() {
            return;
        }
        std::thread::sleep(JOIN_RETRY_DELAY);
    }
}

/// Implements [`QueryPeer`] over the peer transport. Must not be called on a runtime thread.
pub(super) fn query_peer(
    runtime: &Handle,
    dialer: &peer::Dialer,
    urls: &[String],
    timeout: Duration,
    responded: &mut dyn FnMut(Remote) -> ControlFlow<()>,
) {
    let querying = urls.iter().filter_map(|url| {
        let parsed = Url::parse(url).ok()?;
        Some(async move { (url, peer::members(dialer, &parsed, timeout).await) })
    });
    let mut querying: FuturesUnordered<_> = querying.collect();
    let mut failures = Vec::new();
    runtime.block_on(async {
        while let Some((url, response)) = querying.next().await {
            match response {
                Ok(response) => {
                    if responded(Remote::from(response)).is_break() {
                        return;
                    }
                }
                Err(error) => failures.push((url, error)),
            }
        }
        for (address, error) in failures {
            match &error {
                // The members of a new cluster are not up yet; the transport reports those that stay away.
                _ if timeout == NEW_TIMEOUT => {
                    tracing::debug!(address, %error, "failed to get cluster response");
                }
                peer::RemoteClusterError::Dial(dial) => {
                    tracing::warn!(address, %error, remedy = dial.remedy(), "failed to get cluster response");
                }
                _ => tracing::warn!(address, %error, "failed to get cluster response"),
            }
        }
    });
}

/// The changes that `--force-new-cluster` makes to a WAL.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Forced {
    /// The last index that is kept.
    pub(super) kept: u64,
    /// The entries to append, which remove all other members.
    pub(super) entries: Vec<wal::Entry>,
    /// The hard state, which commits all entries.
    pub(super) hard_state: wal::HardState,
}

/// Implements `--force-new-cluster`: the member continues alone with its cluster ID and data. As in etcd, the other
/// members are removed by ordinary log entries, so a member that joins later reaches the same state by replaying them.
///
/// etcd drops entries that are not known to be committed; here the whole log is kept. A follower learns of a commit
/// late and records it only with the next entry, so the log's tail may have been acknowledged. An unacknowledged entry
/// has an unknown outcome for its client and may take effect. Only a removal of this member that is not known to be
/// committed is dropped, with all later entries.
///
/// `meta` is the checkpoint's metadata, and `tail` the WAL entries after it.
///
/// # Errors
/// The member itself was removed.
pub(super) fn force<'a>(
    own: u64,
    meta: &Meta,
    tail: impl IntoIterator<Item = &'a wal::Entry>,
    hard_state: wal::HardState,
) -> Result<Forced, Error> {
    let members = meta.members.iter().cloned().map(Member::from);
    let mut cluster = Cluster {
        members: Members::new(members, meta.removed.iter().copied()),
        conf: meta.conf(),
    };
    let mut kept = meta.applied_index;
    for entry in tail {
        let before = (entry.index > hard_state.commit).then(|| cluster.clone());
        cluster.replay(entry)?;
        match before {
            Some(before) if cluster.members.get(own).is_none() => {
                cluster = before;
                break;
            }
            _ => kept = entry.index,
        }
    }
    let mut entries = Vec::new();
    let mut append = |changes: &[MemberChange]| {
        let raft: Vec<raft::Change> = changes.iter().filter_map(MemberChange::for_raft).collect();
        let command = match changes {
            [] => bytes::Bytes::new(),
            changes => {
                Command::Membership(Membership::new(changes, i64::MAX)).encode(NO_REQUEST_ID)
            }
        };
        let index = kept + 1 + entries.len() as u64;
        entries.push(raft::change_entry(index, hard_state.term, &raft, command));
    };
    if cluster.conf.is_joint() {
        append(&[]);
    }
    match cluster.members.get(own) {
        None => return Err(Error::Removed(own)),
        Some(member) if member.is_learner => append(&[MemberChange::Promote(own)]),
        Some(_) => {}
    }
    for other in cluster.members.iter().filter(|member| member.id != own) {
        append(&[MemberChange::Remove(other.id)]);
    }
    Ok(Forced {
        kept,
        hard_state: wal::HardState {
            commit: kept + entries.len() as u64,
            ..hard_state
        },
        entries,
    })
}

#[derive(Clone)]
struct Cluster {
    members: Members,
    conf: Conf,
}

impl Cluster {
    /// Applies an entry's membership change, if it has one.
    fn replay(&mut self, entry: &wal::Entry) -> Result<(), Error> {
        let (kind, data) = raft::read_entry(entry);
        if kind == Kind::Leave {
            // The state machine also ignores a leave outside a joint configuration.
            self.conf = self.conf.leave().unwrap_or_else(|_| self.conf.clone());
        }
        if data.is_empty() {
            return Ok(());
        }
        let (_, command) = Command::decode(&data).map_err(|source| Error::Entry {
            index: entry.index,
            source,
        })?;
        let Command::Membership(change) = command else {
            return Ok(());
        };
        let (changes, max) = (change.changes(), change.learners_max);
        // A change that was rejected originally is rejected again.
        if let Ok(changed) = cluster::change(&self.members, &self.conf, &changes, max) {
            self.members = changed.members;
            self.conf = changed.conf;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;

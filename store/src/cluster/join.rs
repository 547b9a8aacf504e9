//! Bootstrap checks for a member without data: one that joins an existing cluster takes its ID from that cluster, and
//! one that starts a new cluster must not have been bootstrapped before.
//!
//! There is no I/O here: the peers' responses are passed in. The error texts are etcd's
//! (server/etcdserver/bootstrap.go).

use std::fmt;

use proto::etcdserverpb as pb;
use proto::peer::MembersResponse;

use super::initial::difference;
use super::{Initial, Member, Members, check_learners};
use crate::config::{Url, quote};

/// A running cluster, as one of its members describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Remote {
    /// The cluster's ID.
    pub cluster_id: u64,
    /// The remote cluster's members.
    pub members: Vec<Member>,
    /// The initial members, from which a new member's log starts too.
    pub founders: Vec<Member>,
}

/// Identity of a member that joins an existing cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Joined {
    /// The cluster's ID.
    pub cluster_id: u64,
    /// The member's ID.
    pub member_id: u64,
    /// The cluster's initial members.
    pub founders: Vec<Member>,
}

/// Why a member cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// No known peer responds.
    #[error(
        "cannot fetch cluster info from peer urls: \
         could not retrieve cluster information from the given URLs"
    )]
    NoAnswer,
    /// The responding peer lists no members.
    #[error(
        "cannot fetch cluster info from peer urls: \
         failed to get raft cluster member(s) from the given URLs"
    )]
    NoMembers,
    /// The cluster is not the one that the flags describe.
    #[error("error validating peerURLs {cluster}: {why}")]
    Other {
        /// Description of the remote cluster.
        cluster: String,
        /// How it differs from the local flags.
        why: String,
    },
    /// The cluster has more learners than `--max-learners` allows.
    #[error("membership: too many learner members in cluster")]
    TooManyLearners,
    /// The member was in the cluster before, and its data is gone.
    #[error("member {0:x} has already been bootstrapped")]
    Bootstrapped(u64),
}

impl From<MembersResponse> for Remote {
    fn from(response: MembersResponse) -> Self {
        let members = |members: Vec<pb::Member>| members.into_iter().map(Member::from).collect();
        Self {
            cluster_id: response.cluster_id,
            members: members(response.members),
            founders: members(response.founders),
        }
    }
}

/// Checks that a member may bootstrap a new cluster. `remote` is another initial member's view of it.
///
/// # Errors
/// The cluster runs already, and has seen this member start.
pub(crate) fn check_new(initial: &Initial, remote: &Remote) -> Result<(), JoinError> {
    let own = |member: &&Member| member.id == initial.member_id;
    let known = remote.members.iter().find(own);
    match known.is_some_and(|member| !member.client_urls.is_empty()) {
        true => Err(JoinError::Bootstrapped(initial.member_id)),
        false => Ok(()),
    }
}

/// Finds the member in the cluster it was added to, by the URLs of all members.
///
/// # Errors
/// The cluster does not match the flags, or has seen this voter start.
pub fn join(initial: &Initial, remote: &Remote, learners_max: i64) -> Result<Joined, JoinError> {
    if remote.members.is_empty() {
        return Err(JoinError::NoMembers);
    }
    let members = Members::new(remote.members.iter().cloned(), []);
    let other = |why: String| JoinError::Other {
        cluster: Described(remote.cluster_id, &members).to_string(),
        why,
    };
    if members.iter().len() != initial.members.len() {
        return Err(other("member count is unequal".into()));
    }
    let mut own = None;
    for existing in members.iter() {
        let named = find(existing, &initial.members).map_err(|why| {
            let (id, urls) = (existing.id, existing.peer_urls.join(" "));
            let text = "PeerURLs: no match found for existing member";
            other(format!(
                "{text} ({id:x}, [{urls}]), last resolver error ({why})"
            ))
        })?;
        if named.id == initial.member_id {
            own = Some(existing.id);
        }
    }
    let Some(member_id) = own else {
        return Err(other("the cluster does not contain this member".into()));
    };
    check_unstarted(member_id, remote)?;
    check_learners(&members, learners_max, 0).map_err(|_| JoinError::TooManyLearners)?;
    Ok(Joined {
        cluster_id: remote.cluster_id,
        member_id,
        founders: remote.founders.clone(),
    })
}

/// Checks that a voter without data has never run. With an empty log it could elect a leader that lacks what it has
/// acknowledged; etcd lets it in.
pub(crate) fn check_unstarted(id: u64, remote: &Remote) -> Result<(), JoinError> {
    let has_run = |own: &Member| own.id == id && !own.client_urls.is_empty() && !own.is_learner;
    if !remote.members.iter().any(has_run) {
        return Ok(());
    }
    let members = Members::new(remote.members.iter().cloned(), []);
    Err(JoinError::Other {
        cluster: Described(remote.cluster_id, &members).to_string(),
        why: format!(
            "the Raft log of member {id:x} was lost: it has run before, and its data directory is empty. Put the \
             original back, or run `etcdctl member remove {id:x}` and `etcdctl member add`"
        ),
    })
}

/// Finds the configured member with the peer URLs of `existing`, or returns the last mismatch.
fn find<'a>(existing: &Member, named: &'a [Member]) -> Result<&'a Member, String> {
    let mut last = String::new();
    for member in named {
        match same_urls(&existing.peer_urls, &member.peer_urls) {
            Ok(()) => return Ok(member),
            Err(why) => last = why,
        }
    }
    Err(last)
}

fn same_urls(a: &[String], b: &[String]) -> Result<(), String> {
    let parse = |urls: &[String]| {
        let urls = urls.iter().map(|url| {
            Url::parse(url).map_err(|_| format!("failed to parse string to URL: {}", quote(url)))
        });
        let mut urls = urls.collect::<Result<Vec<Url>, String>>()?;
        urls.sort_by(|a, b| a.as_str().cmp(b.as_str()));
        Ok::<_, String>(urls)
    };
    difference(&parse(a)?, &parse(b)?).map_or(Ok(()), Err)
}

/// A cluster as etcd prints it.
struct Described<'a>(u64, &'a Members);

impl fmt::Display for Described<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let members = self.1.iter().map(|m| {
            let (id, name, is_learner) = (m.id, &m.name, m.is_learner);
            let (peers, clients) = (m.peer_urls.join(" "), m.client_urls.join(" "));
            let raft = format!("RaftAttributes:{{PeerURLs:[{peers}] IsLearner:{is_learner}}}");
            let other = format!("Attributes:{{Name:{name} ClientURLs:[{clients}]}}");
            format!("&{{ID:{id:x} {raft} {other}}}")
        });
        let members = members.collect::<Vec<_>>().join(" ");
        let id = self.0;
        write!(
            f,
            "{{ClusterID:{id:x} Members:[{members}] RemovedMemberIDs:[]}}"
        )
    }
}

#[cfg(test)]
mod tests;

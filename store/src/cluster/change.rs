//! Validates membership changes by etcd's rules (`ValidateConfigurationChange` in server/etcdserver/api/membership),
//! and computes the resulting members and Raft configuration.
//!
//! Everything here is pure and runs when a change is applied, so every member reaches the same result. Checks that only
//! the proposer can make (which peers are connected, a learner's progress) are in [`super::strict`].

use super::conf_change::Change;
use super::{Conf, ConfError, Error, Member, Members};

/// A single membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Adds a voter or a learner.
    Add(Member),
    /// Removes a member permanently.
    Remove(u64),
    /// Changes a member's peer URLs.
    UpdatePeerUrls {
        /// ID of the member to update.
        id: u64,
        /// The new peer URLs.
        peer_urls: Vec<String>,
    },
    /// Promotes a learner to a voter.
    Promote(u64),
}

impl MemberChange {
    /// Returns the Raft configuration change, or `None` for a URL update, which does not concern Raft.
    pub fn for_raft(&self) -> Option<Change> {
        match self {
            Self::Add(member) if member.is_learner => Some(Change::AddLearner(member.id)),
            Self::Add(member) => Some(Change::AddVoter(member.id)),
            Self::Remove(id) => Some(Change::Remove(*id)),
            Self::UpdatePeerUrls { .. } => None,
            Self::Promote(id) => Some(Change::AddVoter(*id)),
        }
    }
}

/// The cluster after an accepted change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changed {
    /// The members after the change.
    pub members: Members,
    /// The Raft configuration after the change.
    pub conf: Conf,
    /// The changes to pass to Raft; empty when only URLs changed.
    pub raft: Vec<Change>,
}

/// Applies `changes` in order and atomically. `learners_max` is the proposer's `--max-learners`.
///
/// # Errors
/// The error of the first rejected change.
pub(crate) fn change(
    members: &Members,
    conf: &Conf,
    changes: &[MemberChange],
    learners_max: i64,
) -> Result<Changed, Error> {
    let mut next = members.clone();
    for change in changes {
        check(&next, change, learners_max)?;
        match change.clone() {
            MemberChange::Add(member) => next.insert(member),
            MemberChange::Remove(id) => next.remove(id),
            MemberChange::UpdatePeerUrls { id, peer_urls } => next.set_peer_urls(id, peer_urls),
            MemberChange::Promote(id) => next.promote(id),
        }
    }
    let raft: Vec<Change> = changes.iter().filter_map(MemberChange::for_raft).collect();
    let conf = match raft.is_empty() {
        true => conf.clone(),
        false => conf.change(&raft).map_err(|error| match error {
            ConfError::Joint | ConfError::NotJoint => Error::Pending,
            // etcd's strict check returns this error; without that check, etcd crashes.
            ConfError::NoVoters => Error::NotEnoughStarted,
        })?,
    };
    Ok(Changed {
        members: next,
        conf,
        raft,
    })
}

/// Validates one change, in the order of etcd's checks.
fn check(members: &Members, change: &MemberChange, learners_max: i64) -> Result<(), Error> {
    let id = match change {
        MemberChange::Add(member) => member.id,
        MemberChange::Remove(id)
        | MemberChange::Promote(id)
        | MemberChange::UpdatePeerUrls { id, .. } => *id,
    };
    if members.is_removed(id) {
        return Err(Error::NotFound);
    }
    let known = members.get(id);
    match change {
        MemberChange::Add(member) => {
            if known.is_some() {
                return Err(Error::Exists);
            }
            check_urls(members, id, &member.peer_urls)?;
            if member.is_learner {
                check_learners(members, learners_max, 1)?;
            }
            Ok(())
        }
        MemberChange::Remove(_) => known.map(|_| ()).ok_or(Error::NotFound),
        MemberChange::UpdatePeerUrls { peer_urls, .. } => {
            known.ok_or(Error::NotFound)?;
            check_urls(members, id, peer_urls)
        }
        MemberChange::Promote(_) => match known {
            None => Err(Error::NotFound),
            Some(member) if !member.is_learner => Err(Error::NotLearner),
            Some(_) => Ok(()),
        },
    }
}

/// Checks that no other member has one of the peer URLs.
fn check_urls(members: &Members, id: u64, urls: &[String]) -> Result<(), Error> {
    let others = members.iter().filter(|member| member.id != id);
    let mut taken = others.flat_map(|member| &member.peer_urls);
    match taken.any(|url| urls.contains(url)) {
        true => Err(Error::PeerUrlExists),
        false => Ok(()),
    }
}

/// Checks that there are at most `max` learners after adding `more`.
///
/// # Errors
/// There would be too many learners.
pub(crate) fn check_learners(members: &Members, max: i64, more: usize) -> Result<(), Error> {
    let learners = members.iter().filter(|member| member.is_learner).count() + more;
    match i64::try_from(learners).is_ok_and(|learners| learners <= max) {
        true => Ok(()),
        false => Err(Error::TooManyLearners),
    }
}

#[cfg(test)]
mod tests;

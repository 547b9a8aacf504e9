//! Selects the voters that confirm a ReadIndex request: a minimal quorum of the nearest ones.
//!
//! The first request after each tick goes to all members, and the order of their responses ranks them until the next
//! tick. If a selected voter fails, the next regular heartbeat, which goes to all, confirms the request.

use bytes::Bytes;

use crate::cluster::Conf;

/// The members that responded to this tick's first ReadIndex request.
#[derive(Default)]
pub(super) struct Quorum {
    /// The context of that request.
    context: Option<Bytes>,
    /// In the order of their responses.
    ranking: Vec<u64>,
}

impl Quorum {
    /// Starts a new ranking.
    pub(super) fn reset(&mut self) {
        self.context = None;
        self.ranking.clear();
    }

    /// A request with this context was sent to all members.
    pub(super) fn broadcast(&mut self, context: &Bytes) {
        self.context.get_or_insert_with(|| context.clone());
    }

    /// A member responded to a heartbeat with this context.
    pub(super) fn responded(&mut self, id: u64, context: &Bytes) {
        if self.context.as_ref() == Some(context) && !self.ranking.contains(&id) {
            self.ranking.push(id);
        }
    }

    pub(super) fn is_ranked(&self, id: u64) -> bool {
        self.ranking.contains(&id)
    }

    /// The members to send a request to; `None` for all. `requester` is the follower whose read it is. It is always
    /// included, because the heartbeat carries the commit index, and unless it is far away it counts for the quorum.
    pub(super) fn select(&self, conf: &Conf, own: u64, requester: Option<u64>) -> Option<Vec<u64>> {
        if conf.is_joint() {
            return None;
        }
        let needed = conf.voters.len() / 2;
        let near_requester = requester.filter(|id| self.is_ranked(*id));
        let others = self.ranking.iter().copied();
        let mut selected: Vec<u64> = near_requester
            .into_iter()
            .chain(others.filter(|id| requester != Some(*id)))
            .filter(|id| *id != own && conf.voters.contains(id))
            .take(needed)
            .collect();
        if selected.len() < needed {
            return None;
        }
        selected.extend(requester.filter(|id| !selected.contains(id)));
        Some(selected)
    }
}

#[cfg(test)]
mod tests;

//! Membership changes of a run: requests them, and starts and stops members as the cluster decides.

use proto::etcdserverpb as pb;
use store::apply::Identity;
use store::cluster::{MemberChange, Members};
use store::disk::memory::Loss;

use super::World;
use crate::environment::Scheduled;
use crate::fault::FaultEvent;
use crate::member::{ANY_INCARNATION, Input, Member as Node};
use crate::timeline::MS;

impl World {
    /// Requests a membership change from the leader, half of the time while the followers' disks are slow.
    pub(super) fn change_members(&mut self) {
        let Some((members, is_joint)) = self.membership() else {
            return;
        };
        let leader = self.members.values().find(|member| member.is_leader());
        let Some(leader) = leader.map(|member| member.id) else {
            return;
        };
        if is_joint {
            return;
        }
        let voters: Vec<u64> = members.voters().map(|member| member.id).collect();
        let learners: Vec<u64> = members
            .iter()
            .filter(|member| member.is_learner)
            .map(|member| member.id)
            .collect();
        let victim = self.random.pick(&voters).copied().unwrap_or(leader);
        let changes = match self.random.below(10) {
            _ if self.shrinks() && voters.len() > 1 => {
                let is_leader = voters.contains(&leader) && self.random.chance(700);
                vec![MemberChange::Remove(if is_leader {
                    leader
                } else {
                    victim
                })]
            }
            0..=2 if learners.len() < 2 && voters.len() < 6 => vec![self.added(true)],
            3..=5 if !learners.is_empty() => vec![MemberChange::Promote(learners[0])],
            6 if voters.len() < 5 => vec![self.added(false)],
            7 if voters.len() > 3 => vec![MemberChange::Remove(victim)],
            8 if !learners.is_empty() => vec![MemberChange::Remove(learners[0])],
            8 if !learners.is_empty() && voters.len() > 1 => vec![
                MemberChange::Promote(learners[0]),
                MemberChange::Remove(victim),
            ],
            _ if voters.len() > 1 => vec![self.added(false), MemberChange::Remove(victim)],
            _ => vec![self.added(false)],
        };
        if self.random.chance(500) {
            for id in voters.into_iter().filter(|id| *id != leader) {
                let sync = self.random.between(100, 900) * MS;
                self.slow_disk_for(id, sync, 4 * sync);
            }
        }
        self.env
            .trace(|| format!("requested of {leader:x}: {changes:?}"));
        let what = Scheduled::Member(leader, ANY_INCARNATION, Input::Change(changes));
        self.env.agenda.after(MS, what);
    }

    /// Whether this run removes voters until one is left.
    fn shrinks(&self) -> bool {
        self.env.seed.is_multiple_of(4)
    }

    fn added(&mut self, is_learner: bool) -> MemberChange {
        self.newest += 1;
        let mut member = member(self.newest);
        member.is_learner = is_learner;
        MemberChange::Add(store::cluster::Member::from(member))
    }

    /// The membership on the member with the highest applied index, and whether it is a joint configuration.
    pub(super) fn membership(&self) -> Option<(Members, bool)> {
        let running = self.members.values().filter_map(|m| m.running.as_ref());
        let furthest = running.max_by_key(|running| running.applied)?;
        let state = furthest.state.read();
        Some((state.members.clone(), state.conf.is_joint()))
    }

    /// Starts added members and stops removed ones.
    pub(super) fn follow_membership(&mut self) {
        let every = Scheduled::Trouble(FaultEvent::Membership);
        self.env.agenda.after(200 * MS, every);
        let Some((members, _)) = self.membership() else {
            return;
        };
        for added in members.iter() {
            if self.members.contains_key(&added.id) {
                continue;
            }
            let identity = Identity {
                cluster_id: 0xc1,
                member_id: added.id,
                members: self.initial_members.clone(),
            };
            let sync = self.env.plan.sync;
            let member = Node::new(identity, sync, self.random.fork());
            self.members.insert(added.id, member);
            let what = Scheduled::Member(added.id, ANY_INCARNATION, Input::Boot);
            let delay = self.random.with_mean(300 * MS);
            self.env.agenda.after(delay, what);
        }
        for id in members.removed() {
            let is_known = self.is_known_to_be_removed(id, &members);
            if let Some(member) = self.members.get_mut(&id)
                && !member.is_removed
                && is_known
                && self.random.chance(500)
            {
                member.is_removed = true;
                member.crash(Loss::Nothing, &mut self.env);
                self.env.trace(|| format!("{id:x} is removed"));
            }
        }
    }

    /// A removed member keeps running until a majority of the remaining voters know of its removal, since they may need
    /// its vote to learn of it.
    fn is_known_to_be_removed(&self, id: u64, members: &Members) -> bool {
        let voters: Vec<u64> = members.voters().map(|voter| voter.id).collect();
        let knows = |voter: &&u64| {
            let voter = self.members.get(voter);
            voter.is_some_and(|voter| voter.knows_non_voter(id))
        };
        voters.iter().filter(knows).count() > voters.len() / 2
    }
}

pub(super) fn member(id: u64) -> pb::Member {
    pb::Member {
        id,
        name: format!("m{id}"),
        peer_ur_ls: vec![format!("http://m{id}:2380")],
        ..Default::default()
    }
}

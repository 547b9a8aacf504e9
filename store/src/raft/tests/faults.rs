//! Drivers with slow disks and slow links, whose messages and writes the test releases one by one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use proto::etcdserverpb as pb;
use raft::eraftpb::{Message, MessageType};
use tokio::sync::oneshot;

use super::{driver_of, persisted, proposal};
use crate::cluster::Conf;
use crate::command::Command;
use crate::raft::driver::{Driver, Event};
use crate::raft::log::Boot;
use crate::raft::{Change, Kind, convert};

#[derive(Default)]
struct Cluster {
    nodes: BTreeMap<u64, Driver>,
    leader: u64,
    /// The members whose disks are stalled, with the confirmations that wait for them.
    stalled: BTreeMap<u64, Vec<Event>>,
    /// The members to which appends are delayed, as on a slow link.
    congested: BTreeSet<u64>,
    delayed: Vec<Message>,
    /// The configuration that a committed change leads to.
    next_conf: Option<Conf>,
    applied: BTreeMap<u64, u64>,
    /// Bytes of entries that each member has given to its disk.
    written: BTreeMap<u64, usize>,
    /// The members whose reads were confirmed.
    reads: Vec<u64>,
}

fn boot(size: u64) -> Boot {
    Boot {
        conf: Conf::of_voters(1..=size),
        ..Default::default()
    }
}

impl Cluster {
    fn led_by_1(size: u64) -> Self {
        let mut cluster = Self {
            nodes: (1..=size)
                .map(|id| (id, driver_of(id, &boot(size))))
                .collect(),
            ..Self::default()
        };
        cluster.send(1, Event::Campaign);
        assert_eq!(cluster.leader, 1);
        cluster
    }

    /// Delivers an event and all that follows from it.
    fn send(&mut self, to: u64, event: Event) {
        let mut queue = VecDeque::from([(to, event)]);
        while let Some((id, event)) = queue.pop_front() {
            let Some(driver) = self.nodes.get_mut(&id) else {
                continue;
            };
            let actions = driver.handle([event]);
            for (to, bytes) in actions.messages {
                let message = convert::message_from_bytes(&bytes).unwrap();
                match message.msg_type == MessageType::MsgAppend && self.congested.contains(&to) {
                    true => self.delayed.push(message),
                    false => queue.push_back((to, Event::Message(bytes))),
                }
            }
            for job in &actions.persist {
                let bytes: usize = job.entries.iter().map(|entry| entry.data.len()).sum();
                *self.written.entry(id).or_default() += bytes;
                match self.stalled.get_mut(&id) {
                    Some(waiting) => waiting.push(persisted(job)),
                    None => queue.push_back((id, persisted(job))),
                }
            }
            for entry in actions.apply {
                if entry.kind == Kind::Change {
                    let (index, conf) = (entry.index, self.next_conf.clone());
                    queue.push_back((id, Event::Changed { index, conf }));
                }
                queue.push_back((id, Event::Applied(entry.index)));
                self.applied.insert(id, entry.index);
            }
            self.reads.extend(actions.reads.iter().map(|_| id));
            if actions.standing.is_some_and(|standing| standing.is_leader) {
                self.leader = id;
            }
        }
    }

    fn propose(&mut self, to: u64, request: u64) {
        let (event, _outcome) = proposal(request);
        self.send(to, event);
    }

    fn tick(&mut self, ticks: usize) {
        for _ in 0..ticks {
            for id in self.nodes.keys().copied().collect::<Vec<_>>() {
                self.send(id, Event::Tick);
            }
        }
    }

    fn stall(&mut self, id: u64) {
        self.stalled.insert(id, Vec::new());
    }

    /// Confirms the writes of a stalled disk, and ends the stall.
    fn recover(&mut self, id: u64) {
        for event in self.stalled.remove(&id).unwrap() {
            self.send(id, event);
        }
    }

    fn deliver_delayed(&mut self) {
        self.congested.clear();
        for message in std::mem::take(&mut self.delayed) {
            let bytes = convert::message_to_bytes(&message);
            self.send(message.to, Event::Message(bytes));
        }
    }
}

#[test]
fn the_last_voter_campaigns_only_once_its_log_is_persisted() {
    let mut cluster = Cluster::led_by_1(2);
    cluster.next_conf = Some(Conf::of_voters([2]));
    cluster.stall(2);
    let (waiter, _outcome) = oneshot::channel();
    let (changes, data) = (vec![Change::Remove(1)], Bytes::new());
    cluster.send(
        1,
        Event::Change {
            changes,
            data,
            waiter,
        },
    );
    cluster.propose(1, 10);
    // The removal is persisted and committed, the entry after it is not.
    let removal = cluster.stalled.get_mut(&2).unwrap().remove(0);
    cluster.send(2, removal);
    cluster.nodes.remove(&1);
    cluster.tick(30);
    assert_eq!(cluster.leader, 1);
    cluster.recover(2);
    cluster.tick(1);
    assert_eq!(cluster.leader, 2);
}

#[test]
fn a_removed_leader_is_replaced_at_once_even_without_a_handover() {
    let mut cluster = Cluster::led_by_1(3);
    cluster.next_conf = Some(Conf::of_voters([2, 3]));
    // With a stalled disk the leader commits its removal, but does not apply it.
    cluster.stall(1);
    let (waiter, _outcome) = oneshot::channel();
    let (changes, data) = (vec![Change::Remove(1)], Bytes::new());
    cluster.send(
        1,
        Event::Change {
            changes,
            data,
            waiter,
        },
    );
    cluster.nodes.remove(&1);
    cluster.tick(1);
    assert_eq!(cluster.leader, 2);
}

#[test]
fn the_survivor_with_the_newer_log_does_not_wait_for_its_turn() {
    let mut cluster = Cluster::led_by_1(3);
    cluster.congested.insert(2);
    cluster.propose(1, 10);
    cluster.nodes.remove(&1);
    cluster.congested.clear();
    for survivor in [2, 3] {
        cluster.send(survivor, Event::Vanished(1));
    }
    cluster.tick(1);
    assert_eq!(cluster.leader, 3);
}

#[test]
fn a_read_that_reaches_a_new_leader_before_its_first_commit_needs_no_retry() {
    let mut cluster = Cluster::led_by_1(3);
    cluster.congested.extend([1, 3]);
    cluster.send(1, Event::Transfer(2));
    cluster.send(2, Event::Tick);
    let (waiter, _ready) = oneshot::channel();
    cluster.send(3, Event::Read(waiter));
    assert_eq!((cluster.leader, cluster.reads.len()), (2, 0));
    cluster.deliver_delayed();
    assert_eq!(cluster.reads, [3]);
}

#[test]
fn entries_for_a_slow_follower_are_not_sent_again_at_each_heartbeat() {
    let mut cluster = Cluster::led_by_1(3);
    cluster.congested.insert(3);
    cluster.send(1, Event::Unreachable(3));
    cluster.propose(1, 10);
    cluster.tick(20);
    let with_entries = cluster.delayed.iter().filter(|m| !m.entries.is_empty());
    assert_eq!(with_entries.count(), 1);
    // If that one is lost, the empty appends bring the follower up to date.
    cluster.delayed.retain(|message| message.entries.is_empty());
    cluster.deliver_delayed();
    cluster.tick(1);
    assert_eq!(cluster.applied[&3], cluster.applied[&1]);
}

#[test]
fn a_follower_with_a_stalled_disk_holds_a_bounded_backlog() {
    const MIB: usize = 1024 * 1024;
    let mut cluster = Cluster::led_by_1(3);
    cluster.stall(3);
    let put = Command::Put(pb::PutRequest {
        value: vec![0; MIB].into(),
        ..Default::default()
    });
    for request in 1..=80 {
        let (waiter, _outcome) = oneshot::channel();
        let data = put.encode(request);
        cluster.send(1, Event::Propose { data, waiter });
    }
    assert!((64 * MIB..66 * MIB).contains(&cluster.written[&3]));
    assert_eq!(cluster.applied[&1], 81);
}

#[test]
fn a_leader_with_a_stalled_disk_hands_over_only_if_the_others_commit() {
    let mut cluster = Cluster::led_by_1(3);
    (1..=3).for_each(|id| cluster.stall(id));
    cluster.propose(1, 10);
    cluster.tick(30);
    assert_eq!(cluster.leader, 1);
    cluster.recover(2);
    cluster.recover(3);
    cluster.tick(2);
    assert_eq!(cluster.leader, 2);
}

#[test]
fn a_member_that_lost_its_log_reports_it_and_stops_voting() {
    let mut cluster = Cluster::led_by_1(3);
    cluster.propose(1, 10);
    cluster.nodes.insert(3, driver_of(3, &boot(3)));
    cluster.tick(1);
    let lost = cluster.nodes[&3].lost_log().unwrap();
    assert_eq!((lost.last, lost.acknowledged), (0, 2));
    cluster.nodes.remove(&1);
    cluster.tick(50);
    assert_eq!(cluster.leader, 1);
}
